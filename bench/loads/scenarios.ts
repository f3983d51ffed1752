/**
 * All scenarios and their targets. If a scenario runs with several connection counts, its targets
 * apply only to 16 connections.
 */

import type { ObjectSet } from "../harness/objects.ts";
import type { Bench } from "./bench.ts";
import { copyObject } from "./copy.ts";
import { copiedFile, emptyProgram } from "./gauges.ts";
import { DEEP, FLAT, FOLDERS, listPages, type Shape, SMALL } from "./listings.ts";
import { idleMemory, startEmpty, startLarge } from "./processes.ts";
import { loadOf } from "./request_loads.ts";
import { type Gauge, type Scenario, type Target } from "./scenario.ts";
import { duringScrub } from "./scrub.ts";

const KIB = 1024;
const MIB = 1024 * KIB;
const SMALL_OBJECTS: ObjectSet = { folder: "1k", count: 2000, sizeBytes: KIB };
const MIDDLE_OBJECTS: ObjectSet = { folder: "1m", count: 16, sizeBytes: MIB };
const LARGE_OBJECTS: ObjectSet = { folder: "100m", count: 2, sizeBytes: 100 * MIB };
/** A set large enough that a load does not upload the same bytes twice. */
const NEW_MIDDLE_OBJECTS: ObjectSet = { ...MIDDLE_OBJECTS, folder: "new-1m", count: 512 };

const EMPTY_PROGRAM: Gauge = { name: "deno eval", measure: emptyProgram };

/**
 * Configurations that are compared with a single server without TLS. All requests to the cluster go
 * to one node.
 */
const VARIANTS = {
  tls: { title: "over TLS", targets: [] },
  unverified: { title: "--verify-reads=false", targets: [] },
  cluster: { title: "cluster of 3", targets: [ratio(0.7)] },
} as const;

const OF_SERVERS = { judged: "zs3", basis: "ceiling", isForPeers: true } as const;
const OF_PROCESS = { judged: "zs3", isForPeers: false, connections: 1 } as const;

export const SCENARIOS: readonly Scenario[] = [
  ...[1, 16].map((connections) => small("GET", connections, [ratio(0.5)])),
  ...[1, 16].map((connections) => small("PUT", connections, [{ of: "p99Ms", atMost: 25 }])),
  {
    ...OF_SERVERS,
    name: "get-1m-c16",
    title: "GET 1 MiB",
    connections: 16,
    unit: "MB/s",
    measure: loadOf({ method: "GET", objects: MIDDLE_OBJECTS, connections: 16, counts: "bytes" }),
    targets: [ratioTo("versitygw", 1.2)],
  },
  ...[1, 16].map((connections) => list("list-10k", "LIST 1000 of 10k keys", SMALL, connections)),
  ...[1, 16].map((connections) => list("list-flat", "LIST, 1M keys", FLAT, connections)),
  ...[1, 16].map((connections) => list("list-deep", "LIST, 1M in 1000 folders", DEEP, connections)),
  ...[1, 16].map((connections) => list("list-folders", "  with delimiter", FOLDERS, connections)),
  {
    judged: "zs3",
    isForPeers: true,
    name: "copy-100m",
    title: "CopyObject 100 MiB",
    connections: 1,
    unit: "ms",
    basis: { name: "copyFile", measure: copiedFile(LARGE_OBJECTS.sizeBytes) },
    measure: copyObject(LARGE_OBJECTS),
    targets: [ratio(0.67)],
  },
  {
    ...OF_PROCESS,
    name: "start-empty",
    title: "start to first reply",
    unit: "ms",
    basis: EMPTY_PROGRAM,
    measure: startEmpty,
    targets: [{ of: "value", atMost: 400 }],
  },
  {
    ...OF_PROCESS,
    name: "start-large",
    title: "  with the 2M keys of the lists",
    unit: "ms",
    isLarge: true,
    basis: EMPTY_PROGRAM,
    measure: startLarge,
    targets: [{ of: "value", atMost: 1000 }],
  },
  {
    ...OF_PROCESS,
    isForPeers: true,
    name: "memory-idle",
    title: "memory, idle",
    unit: "MB",
    basis: undefined,
    measure: idleMemory,
    targets: [{ of: "value", atMost: 70 + 15 * (navigator.hardwareConcurrency - 1) }],
  },
  ...(["tls", "cluster"] as const).flatMap((judged) => [
    variant(judged, "put-1k", "PUT 1 KiB", "PUT", SMALL_OBJECTS, 16),
    variant(judged, "get-1k", "GET 1 KiB", "GET", SMALL_OBJECTS, 16),
    variant(judged, "put-1m", "PUT 1 MiB", "PUT", NEW_MIDDLE_OBJECTS, 8),
    variant(judged, "get-1m", "GET 1 MiB", "GET", MIDDLE_OBJECTS, 16),
  ]),
  variant("unverified", "get-1m", "GET 1 MiB", "GET", MIDDLE_OBJECTS, 16),
  variant("unverified", "get-100m", "GET 100 MiB", "GET", LARGE_OBJECTS, 4),
  ...[1, 16].map((connections) => served(small("PUT", connections, []))),
  ...[1, 16].map((connections) => served(list("list-10k", "LIST 1000 of 10k", SMALL, connections))),
  scrubbed("get-1k", "GET 1 KiB", SMALL_OBJECTS),
  scrubbed("get-1m", "GET 1 MiB", MIDDLE_OBJECTS),
  ...scale("PUT", 2000),
  ...scale("GET", 5000),
];

function small(
  method: "GET" | "PUT",
  connections: number,
  targets: readonly Target[],
): Scenario {
  return {
    ...OF_SERVERS,
    name: `${method.toLowerCase()}-1k-c${connections}`,
    title: `${method} 1 KiB`,
    connections,
    unit: "req/s",
    measure: loadOf({ method, objects: SMALL_OBJECTS, connections, counts: "requests" }),
    targets: connections === 16 ? targets : [],
  };
}

/** Moves a scenario into a served folder on the disk of the data directory. */
function served(scenario: Scenario): Scenario {
  return {
    ...scenario,
    name: `folder-${scenario.name}`,
    title: `${scenario.title}, served folder`,
    basis: undefined,
    isForPeers: false,
    measure: (bench, name) => scenario.measure(bench, `folder-${name}`),
    targets: [ratioTo("zs3-before", 0.95)],
  };
}

/** Returns a list scenario. Large buckets use the small bucket as their baseline. */
function list(name: string, title: string, shape: Shape, connections: number): Scenario {
  const isSmall = shape === SMALL;
  const pages = listPages(SMALL, connections);
  const atLeast: Target = { of: "value", atLeast: 300 };
  const targets: Target[] = isSmall ? [atLeast] : [atLeast, ratio(1 / 1.5)];
  return {
    judged: "zs3",
    isForPeers: isSmall,
    name: `${name}-c${connections}`,
    title,
    connections,
    unit: "pages/s",
    ...(isSmall ? {} : { isLarge: true }),
    basis: isSmall
      ? "ceiling"
      : { name: "10k keys", measure: (bench: Bench) => pages(bench, "zs3") },
    measure: listPages(shape, connections),
    targets: connections === 16 ? targets : [],
  };
}

function variant(
  judged: keyof typeof VARIANTS,
  name: string,
  title: string,
  method: "GET" | "PUT",
  objects: ObjectSet,
  connections: number,
): Scenario {
  const isSmall = objects === SMALL_OBJECTS;
  return {
    judged,
    basis: "zs3",
    isForPeers: false,
    name: `${judged}-${name}-c${connections}`,
    title: `${VARIANTS[judged].title}: ${title}`,
    connections,
    unit: isSmall ? "req/s" : "MB/s",
    measure: loadOf({ method, objects, connections, counts: isSmall ? "requests" : "bytes" }),
    targets: VARIANTS[judged].targets,
  };
}

/** Returns a scenario that compares GETs during a scrub with GETs on the same idle server. */
function scrubbed(name: string, title: string, objects: ObjectSet): Scenario {
  const isSmall = objects === SMALL_OBJECTS;
  const counts = isSmall ? "requests" : "bytes";
  const measure = loadOf({ method: "GET", objects, connections: 16, counts });
  return {
    judged: "zs3",
    basis: { name: "no scrub", measure: (bench) => measure(bench, "zs3") },
    isForPeers: false,
    name: `scrub-${name}-c16`,
    title: `during a scrub: ${title}`,
    connections: 16,
    unit: isSmall ? "req/s" : "MB/s",
    measure: duringScrub(measure),
    targets: [ratio(0.9)],
  };
}

/** Returns the PostgreSQL scenarios. The servers, the database and the client share one machine. */
function scale(method: "GET" | "PUT", atLeast: number): Scenario[] {
  const load = { method, objects: SMALL_OBJECTS, connections: 16 } as const;
  const name = `${method.toLowerCase()}-1k-c16`;
  const common = { isForPeers: false, connections: 16 } as const;
  const measure = loadOf({ ...load, counts: "requests" });
  return [
    {
      ...common,
      judged: "scale",
      basis: "zs3",
      name: `scale-${name}`,
      title: `PostgreSQL: ${method} 1 KiB`,
      unit: "req/s",
      measure,
      targets: [{ of: "value", atLeast }],
    },
    {
      ...common,
      judged: "scale",
      basis: undefined,
      name: `scale-queries-${name}`,
      title: `  queries for each ${method}`,
      unit: "queries",
      measure: loadOf({ ...load, counts: "queries" }),
      targets: [{ of: "value", atMost: 1 }],
    },
    {
      ...common,
      judged: "scale-2",
      basis: "scale",
      name: `scale-2-${name}`,
      title: `  2 servers: ${method} 1 KiB`,
      unit: "req/s",
      measure,
      targets: [],
    },
  ];
}

function ratio(atLeast: number): Target {
  return { of: "ratio", atLeast };
}

function ratioTo(name: string, atLeast: number): Target {
  return { of: "ratio", name, atLeast };
}
