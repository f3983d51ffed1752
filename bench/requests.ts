/** Measures the server's CPU time per request, including the work that it defers. */

import { KiB, MiB } from "../src/base/limits.ts";
import { createCache, tokenRequest } from "./build_cache/servers.ts";
import { BASELINES, BUILD_FLAGS } from "./harness/builds.ts";
import { addUser } from "./harness/client.ts";
import { runLoad } from "./harness/load.ts";
import { draftsOf, makeBody } from "./harness/objects.ts";
import { requireProgram } from "./harness/peers.ts";
import { signWhole } from "./harness/requests.ts";
import { divideRounds, medianOf, type Results, valuesOf } from "./harness/results.ts";
import type { Benchmark, Run } from "./harness/run.ts";
import { findServers, startAll } from "./harness/servers.ts";
import { BUCKET, type Subject } from "./harness/subject.ts";
import { formatNumber, formatRatios, markdownTable, titleOf } from "./harness/tables.ts";
import { SHARED_REST_MS_MAX, takeTurns } from "./harness/turns.ts";

interface Kind {
  readonly name: string;
  readonly title: string;
  readonly method: "GET" | "PUT";
  readonly caller: "administrator" | "user" | "token";
  /** The size of the objects. The default is 1 KiB. */
  readonly sizeBytes?: number;
}

/** Returns one request for each key in a folder. */
type Caller = (method: Kind["method"], folder: string) => Uint8Array[];

const SIZES = [
  ["64k", "64 KiB", 64 * KiB],
  ["128k", "128 KiB", 128 * KiB],
  ["1m", "1 MiB", MiB],
  ["10m", "10 MiB", 10 * MiB],
] as const;
const KINDS: readonly Kind[] = [
  { name: "get", title: "GET", method: "GET", caller: "administrator" },
  { name: "get-user", title: "GET, IAM user", method: "GET", caller: "user" },
  { name: "hit", title: "Cache hit", method: "GET", caller: "token" },
  { name: "put", title: "PUT", method: "PUT", caller: "administrator" },
  { name: "put-user", title: "PUT, IAM user", method: "PUT", caller: "user" },
  ...(["GET", "PUT"] as const).flatMap((method) =>
    SIZES.map(([name, title, sizeBytes]): Kind => ({
      name: `sized-${method.toLowerCase()}-${name}`,
      title: `${method} ${title}`,
      method,
      caller: "administrator",
      sizeBytes,
    }))
  ),
];
const SERVER_TITLES: Readonly<Record<string, string>> = {
  bare: "Bare `Deno.serve`",
  quiet: "zs3, `--log=off`",
  zs3: "zs3",
  peers: "zs3, three peers",
  "garage-cluster": "Garage, three nodes",
};
/** Matches the single zs3 servers. The others receive only GETs. */
const SINGLE_ZS3 = /^(zs3|before|quiet|relaxed|two|four|node|small|source)/;
const CLUSTER_ZS3 = /^(peers|postgres)/;
/** A cache stores the last use of its entries every five seconds. */
const LAST_USE_REST_MS = 5500;
const CONNECTIONS = 16;
const CACHE = "cache";
/** The reads of each key in a turn. The keys exceed zs3's cache, so each read opens its file. */
const READS_PER_KEY = 2;
/** A write costs about four times as much as a read, so this makes all turns similarly long. */
const WRITES_PER_KEY = 0.5;
/** The bare server needs more requests, because CPU time is counted in steps of 10 ms. */
const BARE_READS_PER_KEY = 10;
/** The bytes that a turn with larger objects writes for each of `--keys`. */
const SIZED_BYTES_PER_KEY = 40 * KiB;
/** The reads of each larger object in a turn. */
const SIZED_READS = 10;
/** The share of `--keys` that a cluster stores, because writing them would take most of the run. */
const CLUSTER_KEY_SHARE = 1 / 8;

export const benchmark: Benchmark = {
  flags: {
    ...BUILD_FLAGS,
    only: "",
    servers: Object.keys(SERVER_TITLES).join(),
    rounds: 4,
    keys: 4000,
  },
  async measure(run): Promise<string> {
    const kinds = run.flags.select(KINDS);
    const keys = run.flags.count("keys");
    await requireProgram("wrk");
    await using stack = new AsyncDisposableStack();
    const subjects = [...(await startAll(run, await findServers(run), stack)).keys()];
    const callers = new Map(
      await Promise.all(
        subjects.map(async (subject) =>
          [subject, await prepare(run, subject, kinds, keys)] as const
        ),
      ),
    );
    await run.rounds(subjects, async (ordered) => {
      for (const kind of kinds) {
        const turns = await takeTurns(
          ordered.filter((subject) => callers.get(subject)?.has(kind)),
          {
            isWrite: kind.method === "PUT" || kind.caller === "token",
            restMs: kind.caller === "token" ? LAST_USE_REST_MS : undefined,
            work: (subject) => send(subject, callers.get(subject)?.get(kind)?.() ?? []),
          },
        );
        for (const { subject, result: count, usage } of turns) {
          const cpuUs = 1e6 * usage.cpuSeconds / count;
          const mainUs = 1e6 * usage.mainSeconds / count;
          run.report(subject.name, kind.name, { cpuUs, mainUs });
        }
      }
    });
    return requestsTable(run.results);
  },
};

/**
 * Stores the objects and warms up the server. Returns a function for each kind that applies to the
 * server, which creates the requests of one turn.
 */
async function prepare(
  run: Run,
  subject: Subject,
  kinds: readonly Kind[],
  keys: number,
): Promise<Map<Kind, () => Uint8Array[]>> {
  const count = subject.pids.length > 1 ? Math.ceil(keys * CLUSTER_KEY_SHARE) : keys;
  const passes = (subject.name === "bare" ? BARE_READS_PER_KEY : READS_PER_KEY) * keys / count;
  const administrator = signedCaller(subject, subject.credentials, count);
  await send(subject, administrator("PUT", "read"));
  const turns = new Map<Kind, () => Uint8Array[]>();
  const applies = ({ name }: Kind) =>
    name === "get" || SINGLE_ZS3.test(subject.name) ||
    (name === "get-user" && CLUSTER_ZS3.test(subject.name));
  for (const kind of kinds.filter(applies)) {
    if (kind.sizeBytes !== undefined) {
      turns.set(kind, await prepareSized(subject, kind, kind.sizeBytes, keys));
      continue;
    }
    let caller = administrator;
    if (kind.caller === "user") {
      caller = signedCaller(subject, await addUser(subject, kind.name, BUCKET), count);
    } else if (kind.caller === "token") {
      caller = tokenCaller(subject, await createCache(run, subject, CACHE), count);
      await send(subject, caller("PUT", "read"));
    }
    // Every PUT has a new key, because zs3 never materializes an object that is soon overwritten.
    const requests = (): Uint8Array[] =>
      kind.method === "PUT"
        ? caller("PUT", crypto.randomUUID()).slice(0, Math.ceil(count * WRITES_PER_KEY))
        : Array(Math.ceil(passes)).fill(caller("GET", "read")).flat();
    if (kind.method === "GET") await send(subject, requests());
    turns.set(kind, requests);
  }
  await subject.rest(undefined, SHARED_REST_MS_MAX);
  return turns;
}

async function prepareSized(
  subject: Subject,
  { name, method }: Kind,
  sizeBytes: number,
  keys: number,
): Promise<() => Uint8Array[]> {
  const count = Math.ceil(keys * SIZED_BYTES_PER_KEY / sizeBytes);
  const caller = signedCaller(subject, subject.credentials, count, sizeBytes);
  await send(subject, caller("PUT", name));
  if (method === "PUT") return () => caller("PUT", crypto.randomUUID());
  const reads = (): Uint8Array[] => Array(SIZED_READS).fill(caller("GET", name)).flat();
  await send(subject, reads());
  return reads;
}

function signedCaller(
  { port }: Subject,
  credentials: Subject["credentials"],
  count: number,
  sizeBytes = KiB,
): Caller {
  return (method, folder) =>
    draftsOf(method, { folder, count, sizeBytes }).map((draft) =>
      signWhole(draft, { port, credentials })
    );
}

function tokenCaller({ port }: Subject, token: string, count: number): Caller {
  return (method, folder) =>
    Array.from(
      { length: count },
      (_, n) =>
        tokenRequest(
          { port, token },
          `/${CACHE}/${folder}/${n}`,
          method === "PUT" ? makeBody(KiB) : undefined,
        ),
    );
}

/** Sends each request once, and returns their number. Throws if one of them fails. */
async function send({ port }: Subject, requests: readonly Uint8Array[]): Promise<number> {
  return (await runLoad({ port, connections: CONNECTIONS, requests, pace: { kind: "once" } }))
    .requests;
}

function requestsTable(results: Results): string {
  const baselines = Object.values(BASELINES);
  const rows = Object.keys(results.rounds).filter((server) => !baselines.includes(server)).flatMap((
    server,
  ) =>
    KINDS.flatMap(({ name, title }) => {
      const baseline = BASELINES[server] ?? "";
      const own = valuesOf(results, server, name, "cpuUs");
      const medians = [server, baseline].map((side) =>
        formatNumber(medianOf(results, side, name, "cpuUs"))
      );
      const ratio = formatRatios(divideRounds(own, valuesOf(results, baseline, name, "cpuUs")));
      return own.length === 0 ? [] : [[SERVER_TITLES[server] ?? server, title, ...medians, ratio]];
    })
  );
  const table = [["Server", "Request", "CPU µs", titleOf(results, "before"), "Ratio"], ...rows];
  return markdownTable("before" in results.versions ? table : table.map((row) => row.slice(0, -2)));
}
