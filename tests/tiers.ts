/** Assigns each test file to tiers, by its folder and by the line `// Tags: …` at its top. */

/** tests/README.md describes the tags. */
const TAGS = [
  "quick",
  "slow",
  "soak",
  "soak-only",
  "node",
  "platform",
  "platform-only",
  "own-process",
] as const;
type Tag = typeof TAGS[number];

/** The folders that mirror the layers of the source. */
const LAYERS = ["api/", "base/", "cli/", "cluster/", "jobs/", "server/", "standalone/", "store/"];
/** The folders of the quick tier, which must run in two minutes with no other program. */
const QUICK = [...LAYERS, "console/", "scripts/"];

/**
 * Below these paths, the files of one folder run in one process, except the slow ones. Loading and
 * compiling the modules takes longer than the tests of most of these files.
 */
const SHARED_PROCESS = [...LAYERS, "clients/aws_sdk/", "sim/self/"];

/** Below these paths, a few neighboring files share a process, unless they need their own. */
const BATCHED = ["clients/", "cluster/postgres/", "e2e/", "faults/", "network/", "sim/"];

/**
 * The starting order, which keeps the cores busy until the end: the longest files and those that
 * mostly wait come first, and those that only compute come last.
 */
const ORDER = [
  "e2e/packaging/package.test.ts",
  "e2e/packaging/python.test.ts",
  "console/",
  "server/",
  "contract/",
  "faults/fault_loop.test.ts",
  "e2e/http/object_store_http.test.ts",
  "network/",
  "standalone/",
  "cluster/peers/",
  "api/s3/",
  "clients/",
  "cli/",
  "cluster/",
  "faults/",
  "e2e/",
  "sim/mutations.test.ts",
  "sim/scenarios.test.ts",
  "sim/",
  "api/",
];

/** The starting order of the soak tier, longest first. The remaining files are short. */
const SOAK_ORDER = [
  "contract/random_programs",
  "e2e/packaging/appliance.test.ts",
  "faults/backup.test.ts",
  "faults/postgres.test.ts",
  "faults/fault_loop.test.ts",
  "sim/scenarios.test.ts",
  "sim/cluster_sim.test.ts",
  "clients/minio_differential.test.ts",
  "faults/replication",
  "faults/kill.test.ts",
  "e2e/packaging/package.test.ts",
  "faults/fuzz.test.ts",
  "network/",
  "e2e/",
  "contract/",
  "clients/",
];

export interface Tier {
  /** Decides by the path of a test file, relative to this folder. */
  includes(file: string): boolean;
  readonly environment: Readonly<Record<string, string>>;
  /** The path prefixes in their starting order, if it differs from `ORDER`. */
  readonly order?: readonly string[];
  /** The number of files in `BATCHED` that share a process. The default is one. */
  readonly batchFilesMax?: number;
  /** The most concurrent processes for each core. The default is four. */
  readonly jobsPerCoreMax?: number;
  /** The time after which one test process counts as hung. */
  readonly processTimeoutMinutes: number;
}

const isIn = (paths: readonly string[], file: string): boolean =>
  paths.some((path) => file.startsWith(path));

const isSlow = (file: string): boolean =>
  file.startsWith("cluster/postgres/") || hasTag(file, "slow");

const isQuick = (file: string): boolean =>
  hasTag(file, "quick") || (isIn(QUICK, file) && !isSlow(file));

/** Returns whether the file has any of `wanted`. Throws if it has an unknown tag. */
function hasTag(file: string, ...wanted: Tag[]): boolean {
  const text = Deno.readTextFileSync(new URL(file, import.meta.url));
  const tags = /^\/\/ Tags: (.*)/m.exec(text)?.[1]?.split(", ") ?? [];
  const unknown = tags.find((tag) => !TAGS.some((known) => known === tag));
  if (unknown !== undefined) throw new Error(`tests/${file} has the unknown tag ${unknown}`);
  return wanted.some((tag) => tags.includes(tag));
}

/** Returns the files of each process, in the order in which the processes start. */
export function groupFiles(files: readonly string[], tier: Tier): string[][] {
  const groups = new Map<string, string[][]>();
  for (const file of files.toSorted((a, b) => rankOf(a, tier) - rankOf(b, tier))) {
    const isShared = isIn(SHARED_PROCESS, file) && !isSlow(file);
    const isBatched = !isShared && isIn(BATCHED, file) && !hasTag(file, "own-process");
    const folder = file.replace(/[^/]+$/, "");
    const name = isShared ? folder : isBatched ? `${folder} ${rankOf(file, tier)}` : file;
    const batches = groups.get(name) ?? [];
    const last = batches.at(-1);
    if (last !== undefined && (isShared || last.length < (tier.batchFilesMax ?? 1))) {
      last.push(file);
    } else groups.set(name, [...batches, [file]]);
  }
  return [...groups.values()].flat();
}

/** Returns the position of a file in the tier's starting order. */
function rankOf(path: string, { order = ORDER }: Tier): number {
  const index = order.findIndex((prefix) => path.startsWith(prefix));
  return index === -1 ? order.length : index;
}

export const TIERS: Readonly<Record<string, Tier>> = {
  quick: { includes: isQuick, environment: {}, processTimeoutMinutes: 15 },
  all: {
    includes: (file) => !isQuick(file) && !hasTag(file, "soak-only", "platform-only"),
    environment: {},
    batchFilesMax: 8,
    processTimeoutMinutes: 40,
  },
  node: {
    includes: (file) => hasTag(file, "node"),
    environment: { ZS3_TEST_HTTP: "node" },
    batchFilesMax: 8,
    processTimeoutMinutes: 40,
  },
  platform: {
    includes: (file) => hasTag(file, "platform", "platform-only"),
    environment: {},
    processTimeoutMinutes: 10,
  },
  soak: {
    includes: (file) => hasTag(file, "soak", "soak-only"),
    order: SOAK_ORDER,
    environment: {
      ZS3_TEST_EXHAUSTIVE: "1",
      ZS3_TEST_FUZZ_CASES: "20000",
      ZS3_TEST_KILLS: "50",
      ZS3_TEST_NEW_SEEDS: "200",
      ZS3_TEST_SEEDS_FACTOR: "20",
      ZS3_TEST_STEPS: "400",
    },
    // A long test that starts in a quiet moment would starve the others' clusters for many minutes.
    jobsPerCoreMax: 2,
    processTimeoutMinutes: 180,
  },
};
