/** A server with one kind of replication target, which the tests drive as an operator does. */

import { S3Client } from "@aws-sdk/client-s3";
import { assertEquals } from "@std/assert";
import { Buffer } from "node:buffer";
import { describeServer } from "../support/releases/describe_server.ts";
import { rejectsChecksumMode, splitsEncodedWords } from "../support/copies/dialects.ts";
import { listBelow } from "../support/disks/list_below.ts";
import { startProviderMock } from "../support/copies/provider_mock.ts";
import { createRemoteBucket, remoteCredentials } from "../support/copies/remote_targets.ts";
import { runInProcess } from "../support/programs/run_in_process.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";
import { untilCopied } from "../support/copies/until_copied.ts";
import { ADMIN, startSource } from "../support/copies/whole_server.ts";
import { openFirstChunk, RECOVERY_KEY, watchTraffic } from "../support/copies/sealed_copies.ts";
import { HomeLine, type LineConditions, POOR_LINE } from "../support/copies/home_line.ts";
import { IS_EXHAUSTIVE } from "../support/exhaustive.ts";

export const TARGET_KINDS = [
  { name: "one bucket on S3", isDirectory: false, isWhole: false, holdsVersions: false },
  { name: "the whole server on S3", isDirectory: false, isWhole: true, holdsVersions: true },
  { name: "one bucket in a directory", isDirectory: true, isWhole: false, holdsVersions: true },
  {
    name: "the whole server in a directory",
    isDirectory: true,
    isWhole: true,
    holdsVersions: true,
  },
];

export const SEALED_KIND = {
  name: "the whole server on S3, encrypted",
  isDirectory: false,
  isWhole: true,
  holdsVersions: true,
  isSealed: true,
};

export type TargetKind = (typeof TARGET_KINDS)[number] & {
  readonly isSealed?: boolean;
  readonly line?: Partial<LineConditions>;
};

/** The kinds on S3 behind a poor line. CI runs one of them, with a shorter delay. */
export const LINE_KINDS: TargetKind[] = [...IS_EXHAUSTIVE ? TARGET_KINDS : [], SEALED_KIND]
  .filter(({ isDirectory }) => !isDirectory).map((kind) => ({
    ...kind,
    name: `${kind.name}, over a poor line`,
    line: { ...POOR_LINE, ...(!IS_EXHAUSTIVE && { delayMs: 2 }) },
  }));

/** Parts of the names, content and metadata in targets.test.ts. */
const SECRET_WORDS = ["photos", "described", "replaced", "by hand", "........", "public-read"];

/** Starts a server with the bucket `photos`. Nothing is copied until `add` is called. */
export async function openTargetWorld({ isDirectory, isWhole, isSealed, line }: TargetKind) {
  const stack = new AsyncDisposableStack();
  const root = stack.use(await TempDir.make()).path;
  const dataDir = `${root}/source`;
  const remote = isDirectory ? undefined : stack.use(await startProviderMock());
  remote?.faults.add(rejectsChecksumMode).add(splitsEncodedWords);
  if (remote !== undefined) await createRemoteBucket(remote.direct, "copy");
  if (isSealed) stack.use(watchTraffic(remote, SECRET_WORDS));
  const copyDir = remote?.direct.dataDir ?? `${root}/copy`;
  const front = line ? stack.use(new HomeLine(remote.url, line)) : remote;
  const url = front === undefined ? copyDir : `${front.url}/copy`;
  const running = stack.use(new AsyncDisposableStack());
  const source = running.use(await startSource({ dataDir, buckets: ["photos"] }));
  const scope = isWhole ? "--all" : "photos";
  const environment = {
    ...(remote && remoteCredentials(remote)),
    ZS3_ACCESS_KEY: ADMIN.accessKeyId,
    ZS3_SECRET_KEY: ADMIN.secretAccessKey,
    ZS3_DURABILITY: "relaxed",
    ...(isSealed && { ZS3_RECOVERY_KEY: RECOVERY_KEY }),
  };
  const run = (...words: string[]) =>
    runInProcess(["replication", ...words, `--port=${new URL(source.url).port}`], environment);
  return {
    source,
    remote,
    dataDir,
    copyDir,
    /** Waits for the file of the copy that holds this content. */
    findCopy: (content: string) =>
      findFile(copyDir, content, isSealed ? (bytes) => openFirstChunk(bytes) : undefined),
    async add(flags: string[], bucket = "photos"): Promise<void> {
      const { code, output } = await run("add", isWhole ? scope : bucket, `--to=${url}`, ...flags);
      assertEquals(code, 0, output);
    },
    async settle(): Promise<void> {
      await untilCopied(source);
    },
    /** Runs `verify`, and adds the keys that it names to the result. */
    async verify(...flags: string[]) {
      const { code, output } = await run("verify", scope, ...flags);
      return { code, output, keys: [...output.matchAll(/^\w+: (\S+): /gm)].map(([, key]) => key) };
    },
    /** Stops the server, restores the copy to a new one, and describes that server. */
    async restore() {
      await running.disposeAsync();
      const restored = `${root}/restored`;
      const command = scope === "--all"
        ? ["restore", "--all", "--detached"]
        : ["replication", "restore", scope];
      const words = [...command, `--from=${url}`, `--data-dir=${restored}`];
      await Deno.mkdir(restored);
      // An encrypted copy holds the master keys.
      if (!isSealed) {
        await Deno.copyFile(`${dataDir}/.encryption-keys`, `${restored}/.encryption-keys`);
      }
      const { code, output } = await runInProcess(words, environment);
      assertEquals(code, 0, output);
      await using server = await startSource({ dataDir: restored });
      return await describePhotos(server.url);
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

export async function describePhotos(endpoint: string) {
  const options = { endpoint, region: "us-east-1", forcePathStyle: true, maxAttempts: 1 };
  const client = new S3Client({ ...options, credentials: { ...ADMIN } });
  try {
    return (await describeServer(client)).photos;
  } finally {
    client.destroy();
  }
}

/** Waits for the file that has this content, so that no test depends on a target's layout. */
export async function findFile(
  directory: string,
  content: string,
  decode = (bytes: Uint8Array): Uint8Array => bytes,
): Promise<string> {
  const hasContent = (path: string) =>
    Deno.readFile(path).then((bytes) => Buffer.from(content).equals(decode(bytes)), () => false);
  let found = "";
  await until(async () => {
    for (const name of listBelow(directory)) {
      if (/^\.(index|tmp|damaged|past)/.test(name)) continue;
      if (await hasContent(found = `${directory}/${name}`)) return true;
    }
    return false;
  }, `a file in ${directory} that starts with ${content.slice(0, 20)}`);
  return found;
}
