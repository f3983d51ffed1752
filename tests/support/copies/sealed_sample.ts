/** A small server whose encrypted copy has every kind of record. */

import { hash } from "node:crypto";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { assertEquals, assertMatch } from "@std/assert";
import { patternBytes } from "../bytes.ts";
import { type Tool, tryTool } from "../clients/tools.ts";
import { listBelow } from "../disks/list_below.ts";
import { readAnswers } from "../releases/same_answers.ts";
import { runInProcess } from "../programs/run_in_process.ts";
import type { OtherServer } from "../services/other_servers.ts";
import { TempDir } from "../temp_dir.ts";
import type { ProviderMock } from "./provider_mock.ts";
import { createRemoteBucket, openRemote, remoteCredentials } from "./remote_targets.ts";
import { watchTraffic } from "./sealed_copies.ts";
import { ADMIN, startSource } from "./whole_server.ts";

const SCRIPT = new URL("../../../scripts/recover_encrypted_copy.py", import.meta.url);
const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
const SSE = { "x-amz-server-side-encryption": "AES256" };
const DESCRIBED = { "x-amz-meta-author": "grandmother", "x-amz-tagging": "subject=birthday" };
const PART = "a part of a movie";

/** The final content of the sample's objects. */
export const SAMPLE: Readonly<Record<string, string | Uint8Array>> = {
  "family/holiday/beach é.txt": "seashells",
  "family/holiday/empty": "",
  "family/holiday/medium": patternBytes(70_000, 1),
  "family/replaced": "replacement",
  "family/encrypted": patternBytes(70_000, 2),
  "family/in parts": PART,
  [`family/${"d/".repeat(14)}deeply nested`]: "seashells",
  [`family/${"long é name ".repeat(12)}/below`]: "seashells",
  [`family/${"abcdefghijk/".repeat(9)}longest name`]: "seashells",
  "letters/versioned": "second draft",
};

export const SAMPLE_WORDS = [
  ...["family", "letters", "holiday", "seashells", "grandmother", "birthday", "second draft"],
  ...["md5", "sha256"].flatMap((name) => [hash(name, "seashells"), hash(name, "replaced")])
    .map((digest) => digest.slice(0, 12)),
];

/**
 * Adds an encrypted copy, and writes the sample. Returns the key, and a time between two rounds.
 */
export async function writeSample(source, target: OtherServer, url: string) {
  for (const path of ["/family", "/letters"]) await source.send("PUT", path);
  await source.must("PUT", "/letters?versioning", VERSIONING);
  for (const name of ["family/replaced", "family/deleted", "letters/versioned", "letters/gone"]) {
    await source.must("PUT", `/${name}`, "earlier");
  }
  const added = await source.replication(target, "add", "--all", `--to=${url}`, "--encrypt");
  assertEquals(added.code, 0, added.output);
  await source.settle();
  const at = new Date().toISOString();
  await source.settle();
  for (const [name, content] of Object.entries(SAMPLE)) {
    const headers = { ...DESCRIBED, ...(name.endsWith("encrypted") && SSE) };
    if (content !== PART) await source.must("PUT", encodeURI(`/${name}`), content, headers);
  }
  const path = "/family/in%20parts";
  const [, id] = /<UploadId>(.*?)</.exec(
    (await source.must("POST", `${path}?uploads`, "", SSE)).text,
  );
  const { headers } = await source.must("PUT", `${path}?uploadId=${id}&partNumber=3`, PART);
  const part = `<Part><PartNumber>3</PartNumber><ETag>${headers.get("etag")}</ETag></Part>`;
  const list = `<CompleteMultipartUpload>${part}</CompleteMultipartUpload>`;
  await source.must("POST", `${path}?uploadId=${id}`, list);
  for (const name of ["family/deleted", "letters/gone"]) await source.must("DELETE", `/${name}`);
  await source.settle();
  return { key: /^recovery key {2}(\S+)$/m.exec(added.output)[1], at, output: added.output };
}

/** Copies the sample to a new bucket, and restores it with only the recovery key. */
export async function testSealedCopy(target: ProviderMock, bucket: string, hasLock = false) {
  await using temp = await TempDir.make();
  await createRemoteBucket(target.direct, bucket, hasLock);
  using _watch = watchTraffic(target, SAMPLE_WORDS);
  const url = `${target.url}/${bucket}/my copy`;
  await using source = await startSource({ dataDir: `${temp.path}/old` });
  const { key, at } = await writeSample(source, target, url);
  assertMatch(
    (await source.replication(target, "verify", "--all", "--read")).output,
    /: no problems/,
  );
  const expected = await readAnswers(source.url, ADMIN);
  await source.close();
  const restore = async (...words: string[]) => {
    const { code, output } = await runInProcess(["restore", ...words, `--from=${url}`], {
      ...remoteCredentials(target),
      ZS3_RECOVERY_KEY: key,
      ZS3_DURABILITY: "relaxed",
    });
    assertEquals(code, 0, output);
  };
  await restore("family", `--at=${at}`, `--to=${temp.path}/earlier`);
  assertEquals(
    readFiles(`${temp.path}/earlier`),
    digestsOf({ deleted: "earlier", replaced: "earlier" }),
  );
  await restore("--all", "--detached", `--data-dir=${temp.path}/new`);
  await using restored = await startSource({ dataDir: `${temp.path}/new` });
  assertEquals(await readAnswers(restored.url, ADMIN), expected);
  return key;
}

/** Downloads a copy as `rclone copy` would. */
export async function download(server: OtherServer, path: string, to: string): Promise<void> {
  using remote = openRemote(server, path);
  for await (const { key } of remote.list("")) {
    await Deno.mkdir(dirname(`${to}/${key}`), { recursive: true });
    const request = { method: "GET", ...remote.locate(key) } as const;
    const chunks = await remote.client.read(request, ({ body }) => Array.fromAsync(body));
    await Deno.writeFile(`${to}/${key}`, await new Blob(chunks).bytes());
  }
}

export function runRecoveryScript(python: Tool, key: string, copy: string, output: string) {
  const options = { environment: { ZS3_RECOVERY_KEY: key } };
  return tryTool(python, [fileURLToPath(SCRIPT), copy, output], options);
}

export function digestsOf(files: typeof SAMPLE): Record<string, string> {
  return Object.fromEntries(Object.entries(files).map(([name, it]) => [name, hash("md5", it)]));
}

/** Returns the digest of each file below a directory. */
export function readFiles(root: string): Record<string, string> {
  const names = listBelow(root).filter((name) => Deno.statSync(`${root}/${name}`).isFile);
  return digestsOf(Object.fromEntries(names.map((it) => [it, Deno.readFileSync(`${root}/${it}`)])));
}
