/** Assigns each test file to tiers, by its folder and by the line `// Tags: …` at its top. */

/** tests/README.md describes the tags. */
const TAGS = ["slow", "soak", "soak-only", "own-process"] as const;
type Tag = typeof TAGS[number];

/** The folders that mirror the layers of the source. */
const LAYERS = [
  "api/",
  "base/",
  "cli/",
  "cluster/",
  "copies/",
  "jobs/",
  "server/",
  "standalone/",
  "store/",
];
/** The paths of the quick tier, which needs no other program. */
const QUICK = [
  ...LAYERS,
  "console/",
  "scripts/",
  "breaks/list.test.ts",
  "contract/file_store.test.ts",
  "contract/program_model.test.ts",
  "e2e/cluster/cluster_smoke.test.ts",
  "e2e/commands/smoke.test.ts",
  "sim/quick.test.ts",
];

/**
 * Below these paths, the files of one folder run in one process, except the slow ones. Loading and
 * compiling the modules takes longer than the tests of most of these files.
 */
const SHARED_PROCESS = [...LAYERS, "clients/aws_sdk/", "sim/self/"];

/** Below these paths, a few neighboring files share a process, unless they need their own. */
const BATCHED = [...LAYERS, "clients/", "e2e/", "faults/", "network/", "sim/"];

/** A batch ends at this CPU time, so that no process runs alone at the end of a tier. */
const BATCH_SECONDS_MAX = 60;
/** The assumed CPU time of a file that has no recorded one. */
const UNRECORDED_SECONDS = 10;

export interface Tier {
  /** Decides by the path of a test file, relative to this folder. */
  includes(file: string): boolean;
  readonly environment: Readonly<Record<string, string>>;
  /** The section of cpu_times.json that has the times of the tier's files. */
  readonly timesSection: "all" | "soak";
  /** The number of files in `BATCHED` that share a process. The default is one. */
  readonly batchFilesMax?: number;
  /** The time after which one test process counts as hung. */
  readonly processTimeoutMinutes: number;
}

const isIn = (paths: readonly string[], file: string): boolean =>
  paths.some((path) => file.startsWith(path));

const isSlow = (file: string): boolean =>
  file.startsWith("cluster/postgres/") || hasTag(file, "slow", "soak-only");

const isQuick = (file: string): boolean => isIn(QUICK, file) && !isSlow(file);

/** Returns whether the file has any of `wanted`. Throws if it has an unknown tag. */
function hasTag(file: string, ...wanted: Tag[]): boolean {
  const text = Deno.readTextFileSync(new URL(file, import.meta.url));
  const tags = /^\/\/ Tags: (.*)/m.exec(text)?.[1]?.split(", ") ?? [];
  const unknown = tags.find((tag) => !TAGS.some((known) => known === tag));
  if (unknown !== undefined) throw new Error(`tests/${file} has the unknown tag ${unknown}`);
  return wanted.some((tag) => tags.includes(tag));
}

/** Returns the files of each process. The processes with the most CPU time start first. */
export function planProcesses(
  files: readonly string[],
  { batchFilesMax = 1 }: Tier,
  times: Readonly<Record<string, number>>,
): string[][] {
  const secondsOf = (batch: readonly string[]): number =>
    batch.reduce((sum, file) => sum + (times[file] ?? UNRECORDED_SECONDS), 0);
  const batchesByName = new Map<string, string[][]>();
  for (const file of files) {
    const mayShare = !hasTag(file, "own-process");
    const isShared = mayShare && isIn(SHARED_PROCESS, file) && !isSlow(file);
    const isBatched = mayShare && !isShared && isIn(BATCHED, file);
    const folder = file.replace(/[^/]+$/, "");
    const name = isShared ? `shared ${folder}` : isBatched ? folder : file;
    const batches = batchesByName.get(name) ?? [];
    const last = batches.at(-1) ?? [];
    const hasRoom = last.length < batchFilesMax && secondsOf([...last, file]) <= BATCH_SECONDS_MAX;
    if (last.length > 0 && (isShared || hasRoom)) last.push(file);
    else batchesByName.set(name, [...batches, [file]]);
  }
  return [...batchesByName.values()].flat().sort((a, b) => secondsOf(b) - secondsOf(a));
}

export const TIERS: Readonly<Record<string, Tier>> = {
  quick: { includes: isQuick, environment: {}, timesSection: "all", processTimeoutMinutes: 15 },
  all: {
    includes: (file) => !hasTag(file, "soak-only"),
    environment: {},
    timesSection: "all",
    batchFilesMax: 8,
    processTimeoutMinutes: 40,
  },
  soak: {
    includes: (file) => hasTag(file, "soak", "soak-only"),
    environment: { ZS3_TEST_EXHAUSTIVE: "1", ZS3_TEST_SECONDS: "120" },
    timesSection: "soak",
    // The 40 nights take over 20 minutes of CPU time, and share the cores with three other files.
    processTimeoutMinutes: 120,
  },
};
