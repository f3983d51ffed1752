/** Measures single-object operations under load from many connections. */

import { Connection } from "../harness/connection.ts";
import { syncDisks } from "../harness/disk.ts";
import { type LoadResult, runLoad } from "../harness/load.ts";
import { draftsOf, type ObjectSet, putObjects } from "../harness/objects.ts";
import { type Draft, type Endpoint, signWhole } from "../harness/requests.ts";
import type { Bench, Figure, Measure } from "./bench.ts";

export interface RequestLoad {
  readonly method: "GET" | "PUT";
  readonly objects: ObjectSet;
  readonly connections: number;
  /** The quantity to report. "queries" is the number of database queries per request. */
  readonly counts: "requests" | "bytes" | "queries";
}

const MB = 1e6;
const WARM_LOADS = 3;

/** Measures a load that cycles through a set of existing objects. */
export function loadOf({ method, objects, connections, counts }: RequestLoad): Measure {
  // Each scenario warms up separately, because the previous one may have replaced the objects.
  const warmed = new WeakSet<Endpoint>();
  return async (bench, name) => {
    const subject = await bench.use(name);
    await bench.once(`objects ${objects.folder} in ${name}`, () => putObjects(objects, subject));
    const drafts = draftsOf(method, objects);
    if (!warmed.has(subject)) await warm(bench, drafts, connections, subject);
    warmed.add(subject);
    if (method === "PUT") await syncDisks();
    const before = counts === "queries" ? await countQueries(subject) : 0;
    const { credentials, caCertificate, port, otherPorts } = subject;
    // The scenarios of a cluster of peers measure one coordinator.
    const ports = name === "cluster" ? [port] : [port, ...otherPorts];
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

    /**
     * Returns the throughput in MB/s. For downloads, wrk's byte count includes unfinished
     * responses.
     */
    function mbOf({ requests, bytes, seconds }: LoadResult): number {
      return (method === "PUT" ? requests * objects.sizeBytes : bytes) / seconds / MB;
    }
  };
}

/** Merges the results of concurrent loads. */
function joinResults(results: readonly LoadResult[]): LoadResult {
  return results.reduce((a, b) => ({
    requests: a.requests + b.requests,
    bytes: a.bytes + b.bytes,
    seconds: Math.max(a.seconds, b.seconds),
    p50Ms: Math.max(a.p50Ms, b.p50Ms),
    p99Ms: Math.max(a.p99Ms, b.p99Ms),
  }));
}

async function countQueries(subject: Endpoint): Promise<number> {
  using connection = await Connection.open(subject);
  const page = await connection.ask({ method: "GET", path: "/_zs3/metrics" });
  return Number(/\{event="database_queries"\} (\d+)/.exec(page)?.[1]);
}

export async function runTimed(
  bench: Bench,
  drafts: readonly Draft[],
  connections: number,
  addressee: Endpoint,
): Promise<LoadResult> {
  return await runLoad({
    port: addressee.port,
    isTls: addressee.caCertificate !== undefined,
    connections,
    requests: drafts.map((draft) => signWhole(draft, addressee)),
    pace: { kind: "timed", seconds: bench.options.seconds },
  });
}

export function rateOf({ requests, seconds, p50Ms, p99Ms }: LoadResult): Figure {
  return { value: requests / seconds, p50Ms, p99Ms };
}

/** Warms up the JIT compiler, which takes several seconds in each thread. */
async function warm(
  bench: Bench,
  drafts: readonly Draft[],
  connections: number,
  addressee: Endpoint,
): Promise<void> {
  for (let load = 1; load <= WARM_LOADS; load++) {
    await runTimed(bench, drafts, connections, addressee);
  }
}
