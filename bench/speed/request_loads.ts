/** Measures of many requests over many connections: of an operation on single objects. */

import type { Bench, Figure, Measure } from "./bench.ts";
import { Connection } from "./connection.ts";
import { syncDisks } from "./disk.ts";
import { type LoadResult, runLoad } from "./load.ts";
import { draftsOf, type ObjectSet, putObjects } from "./objects.ts";
import { type Addressee, type Draft, signWhole } from "./requests.ts";

export interface RequestLoad {
  readonly method: "GET" | "HEAD" | "PUT";
  readonly objects: ObjectSet;
  readonly connections: number;
  /** queries: of the database, for each request. */
  readonly counts: "requests" | "bytes" | "queries";
}

const MB = 1e6;
const WARM_LOADS = 3;
/** About as many as a fast server deletes in that time. */
const DELETES_PER_SECOND = 3000;

/** Over objects that are there, in turn, round and round. */
export function loadOf({ method, objects, connections, counts }: RequestLoad): Measure {
  // For each scenario anew: the one before may have replaced the objects.
  const warmed = new WeakSet<Addressee>();
  return async (bench, name) => {
    const subject = await bench.use(name);
    await bench.once(`objects ${objects.folder} in ${name}`, () => putObjects(objects, subject));
    const drafts = draftsOf(method, objects);
    if (!warmed.has(subject)) await warm(bench, drafts, connections, subject);
    warmed.add(subject);
    if (method === "PUT") await syncDisks();
    const before = counts === "queries" ? await countQueries(subject) : 0;
    const { credentials, caCertificate, port, otherPorts } = subject;
    const ports = [port, ...otherPorts];
    const share = connections / ports.length;
    const result = joinResults(
      await Promise.all(
        ports.map((port) => runTimed(bench, drafts, share, { port, credentials, caCertificate })),
      ),
    );
    if (counts === "queries") {
      return { value: (await countQueries(subject) - before) / result.requests };
    }
    return counts === "requests" ? rateOf(result) : { ...rateOf(result), value: mbOf(result) };

    /** wrk counts what it receives, in replies that haven't ended too. */
    function mbOf({ requests, bytes, seconds }: LoadResult): number {
      return (method === "PUT" ? requests * objects.sizeBytes : bytes) / seconds / MB;
    }
  };
}

/** Of loads that ran at the same time. */
function joinResults(results: readonly LoadResult[]): LoadResult {
  return results.reduce((a, b) => ({
    requests: a.requests + b.requests,
    bytes: a.bytes + b.bytes,
    seconds: Math.max(a.seconds, b.seconds),
    p50Ms: Math.max(a.p50Ms, b.p50Ms),
    p99Ms: Math.max(a.p99Ms, b.p99Ms),
  }));
}

async function countQueries(subject: Addressee): Promise<number> {
  using connection = await Connection.open(subject);
  const page = await connection.ask({ method: "GET", path: "/_zs3/metrics" });
  return Number(/\{event="database_queries"\} (\d+)/.exec(page)?.[1]);
}

/** Each of objects that are there, once. */
export function deletesOf(connections: number): Measure {
  return async (bench, name) => {
    const subject = await bench.use(name);
    const count = DELETES_PER_SECOND * bench.options.seconds;
    const objects = { folder: "deleted", count, sizeBytes: 1024 };
    await putObjects(objects, subject);
    await subject.rest();
    await syncDisks();
    const requests = draftsOf("DELETE", objects).map((draft) => signWhole(draft, subject));
    const { port } = subject;
    return rateOf(
      await runLoad({ port, connections, requests, pace: { kind: "once" }, program: "wrk" }),
    );
  };
}

export async function runTimed(
  bench: Bench,
  drafts: readonly Draft[],
  connections: number,
  addressee: Addressee,
): Promise<LoadResult> {
  return await runLoad({
    port: addressee.port,
    isTls: addressee.caCertificate !== undefined,
    connections,
    requests: drafts.map((draft) => signWhole(draft, addressee)),
    pace: { kind: "timed", seconds: bench.options.seconds },
    program: drafts[0]?.method === "HEAD" ? "loader" : "wrk",
  });
}

export function rateOf({ requests, seconds, p50Ms, p99Ms }: LoadResult): Figure {
  return { value: requests / seconds, p50Ms, p99Ms };
}

/** What isn't compiled yet is slower than it will be: that takes seconds, in each thread. */
async function warm(
  bench: Bench,
  drafts: readonly Draft[],
  connections: number,
  addressee: Addressee,
): Promise<void> {
  for (let load = 1; load <= WARM_LOADS; load++) {
    await runTimed(bench, drafts, connections, addressee);
  }
}
