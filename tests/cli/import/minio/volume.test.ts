/** Tests the automatic import's refusals. tests/clients/minio_volume.test.ts uses a real MinIO. */

import { encode } from "@msgpack/msgpack";
import { assertArrayIncludes, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { AwsClient } from "aws4fetch";
import { flipByte } from "../../../support/disks/flip_byte.ts";
import { silentLog } from "../../../../src/base/log.ts";
import { StartError } from "../../../../src/base/start_error.ts";
import { removeMinioFiles } from "../../../../src/cli/import/minio/volume_removal.ts";
import { importData } from "../../../../src/cli/import/transfer.ts";
import { openVolume, withVolumeFolder } from "../../../../src/cli/open_volume.ts";
import { loadConfig } from "../../../../src/server/config/load.ts";
import { exists } from "../../../../src/server/deployments/data_dir.ts";
import { startServer } from "../../../../src/server/start_server.ts";
import { POSIX_ONLY } from "../../../support/platform.ts";
import { TempDir } from "../../../support/temp_dir.ts";
import { run, writeFiles } from "./support.ts";

const MD5_OF_A = "0cc175b9c0f1b6a831c399e269772661";

/** Writes a volume in the "fs" format with one object. */
function writeVolume(root: string): Promise<void> {
  return writeFiles(root, {
    ".minio.sys/format.json": btoa('{"format":"fs"}'),
    "bkt/a": btoa("a"),
  });
}

async function open(volume: string, environment = {}, log = silentLog) {
  const { config } = await loadConfig(["minio", "server", "--port=0", volume], environment);
  return await openVolume(config, log);
}

/** Runs `zs3 rm-minio`, and appends its output to `lines`. */
async function remove(volume: string, lines: string[], ...flags: string[]): Promise<number> {
  const { config } = await loadConfig(["rm-minio", `--data-dir=${volume}`, ...flags], {});
  const print = (line: string) => void lines.push(line);
  return await removeMinioFiles({ config: await withVolumeFolder(config), log: silentLog, print });
}

Deno.test("nothing is copied if the volume is too small", async () => {
  await using temp = await TempDir.make();
  await writeVolume(temp.path);
  const parts = [{ number: 1, size: 9e15 }];
  const meta = btoa(JSON.stringify({ meta: { etag: "0-1" }, parts }));
  await writeFiles(temp.path, { ".minio.sys/buckets/bkt/a/fs.json": meta });
  await assertRejects(() => open(temp.path), StartError, "needs 9.0 PB, but only");
  assertEquals(await exists(`${temp.path}/.zs3-data/bkt`), false);
});

Deno.test("an incomplete import is served only on request, and is then never repeated", async () => {
  await using temp = await TempDir.make();
  await writeVolume(temp.path);
  await Deno.mkdir(`${temp.path}/Not_A_Bucket`);
  await assertRejects(() => open(temp.path), StartError, "has 1 problem (the first: Not_A_Bucket");
  const { dataDir } = await open(temp.path, { ZS3_ACCEPT_INCOMPLETE_IMPORT: "true" });
  assertEquals(await Deno.readTextFile(`${dataDir}/bkt/a`), "a");

  // A second import would undo this change, even if the record of the first one has been lost.
  await Deno.rename(`${dataDir}/bkt/a`, `${dataDir}/bkt/b`);
  await open(temp.path);
  await Deno.remove(`${dataDir}/.minio-import`);
  await open(temp.path);
  assertEquals([...Deno.readDirSync(`${dataDir}/bkt`)].map(({ name }) => name), ["b"]);
});

Deno.test("rm-minio names a policy that the import has missed, and deletes nothing", async () => {
  await using temp = await TempDir.make();
  await writeVolume(temp.path);
  await open(temp.path);
  const Statement = [{ Effect: "Deny", Action: ["s3:*"], Resource: ["arn:aws:s3:::bkt/*"] }];
  const policy = btoa(JSON.stringify({ Version: "2012-10-17", Statement }));
  await writeFiles(temp.path, {
    ".minio.sys/config/iam/policies/staff/external/policy.json": policy,
  });
  const lines = [];
  await assertRejects(() => remove(temp.path, lines), StartError, "only MinIO has 1 item");
  assertEquals(lines[0], "policy staff/external: zs3 does not have it");
  assertEquals(await exists(`${temp.path}/bkt/a`), true);
});

Deno.test(
  "rm-minio names all that --force destroys, and keeps the folders in use",
  POSIX_ONLY,
  async () => {
    await using temp = await TempDir.make();
    const volume = temp.path;
    await writeVolume(volume);
    const { dataDir } = await open(volume);
    const added = [
      "family/photos/a",
      "linked/a",
      "other/.index/catalog.db",
      "stray/a",
      "stray/b/c",
    ];
    await writeFiles(volume, Object.fromEntries(added.map((path) => [path, btoa("new")])));
    await Deno.symlink(`${volume}/linked`, `${dataDir}/big`);
    const flags = [`--data-dir=${dataDir}`, `--buckets=photos:dir=${volume}/family/photos`];
    const { config } = await loadConfig(["--port=0", "--console-port=off", ...flags], {});
    await (await startServer(config)).close();
    await Deno.mkdir(`${volume}/.minio.sys/tmp`); // MinIO has started again.

    const lines = [];
    const refusal = "may still be running, and only MinIO has 1 item";
    await assertRejects(() => remove(volume, lines), StartError, refusal);
    assertEquals(lines[0], "stray: zs3 does not have this bucket, whose folder has 2 files");
    assertEquals(await remove(volume, lines, "--force"), 0);
    assertArrayIncludes(lines, [`kept ${volume}/family, because it holds the bucket photos`]);
    const left = await Promise.all([...added, "bkt"].map((path) => exists(`${volume}/${path}`)));
    assertEquals(left, [true, true, true, false, false, false]);
  },
);

Deno.test("a resumed rm-minio keeps a folder that it has not compared", async () => {
  await using temp = await TempDir.make();
  await writeVolume(temp.path);
  const { dataDir } = await open(temp.path);
  await Deno.writeTextFile(`${dataDir}/.minio-import`, "removing");
  await writeFiles(temp.path, { "later/a": btoa("a") });
  assertEquals(await remove(temp.path, []), 0);
  assertEquals([await exists(`${temp.path}/later/a`), await exists(`${temp.path}/bkt`)], [
    true,
    false,
  ]);
});

Deno.test("a volume whose format cannot be read is not served as an empty one", async () => {
  await using temp = await TempDir.make();
  await writeFiles(temp.path, { ".minio.sys/format.json": btoa("damaged") });
  for (const _attempt of [1, 2]) {
    await assertRejects(() => open(temp.path), StartError, "format.json is missing, damaged");
  }
});

Deno.test("rm-minio names the tags and settings that differ, and deletes nothing", async () => {
  await using temp = await TempDir.make();
  await writeVolume(temp.path);
  const describe = (meta: object) =>
    writeFiles(temp.path, {
      ".minio.sys/buckets/bkt/a/fs.json": btoa(
        JSON.stringify({ meta: { etag: MD5_OF_A, ...meta } }),
      ),
    });
  await describe({});
  await open(temp.path);
  await describe({ "X-Amz-Tagging": "keep=yes" });
  const grant = { Effect: "Allow", Principal: "*", Action: "s3:GetObject" };
  const policy = { Statement: [{ ...grant, Resource: "arn:aws:s3:::bkt/*" }] };
  const fields = encode({ PolicyConfigJSON: new TextEncoder().encode(JSON.stringify(policy)) });
  await writeFiles(temp.path, {
    ".minio.sys/buckets/bkt/.metadata.bin": Uint8Array.of(1, 0, 1, 0, ...fields).toBase64(),
  });
  const lines = [];
  await assertRejects(() => remove(temp.path, lines), StartError, "only MinIO has");
  assertArrayIncludes(lines, [
    "bkt: its policy setting differs in zs3",
    "bkt/a: its metadata, tags or lock differ in zs3",
  ]);
});

Deno.test("rm-minio accepts a default encryption that was set again, but not another", async () => {
  await using temp = await TempDir.make();
  const documentOf = (key) =>
    "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>" +
    `<SSEAlgorithm>aws:kms</SSEAlgorithm><KMSMasterKeyID>${key}</KMSMasterKeyID>` +
    "</ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>";
  const fields = encode({ EncryptionConfigXML: new TextEncoder().encode(documentOf("key-1")) });
  await writeVolume(temp.path);
  await writeFiles(temp.path, {
    ".minio.sys/buckets/bkt/.metadata.bin": Uint8Array.of(1, 0, 1, 0, ...fields).toBase64(),
  });
  const { dataDir } = await open(temp.path);
  const setKey = async (key) => {
    const flags = ["--port=0", "--console-port=off", `--data-dir=${dataDir}`];
    const server = await startServer((await loadConfig(flags, {})).config);
    try {
      const aws = new AwsClient({ accessKeyId: "minioadmin", secretAccessKey: "minioadmin" });
      const request = { method: "PUT", body: documentOf(key), aws: { service: "s3" } };
      const response = await aws.fetch(`${server.url}/bkt?encryption`, request);
      assertEquals([response.status, await response.text()], [200, ""]);
    } finally {
      await server.close();
    }
  };
  const lines = [];
  await setKey("key-2");
  await assertRejects(() => remove(temp.path, lines), StartError, "only MinIO has 1 item");
  assertArrayIncludes(lines, ["bkt: its encryption setting differs in zs3"]);
  await setKey("key-1");
  assertEquals(await remove(temp.path, []), 0);
});

Deno.test("an incomplete upload is in the account of every command", async () => {
  await using temp = await TempDir.make();
  const volume = `${temp.path}/volume`;
  await writeVolume(volume);
  await writeFiles(volume, {
    ".minio.sys/buckets/bkt/a/fs.json": btoa(JSON.stringify({ meta: { etag: MD5_OF_A } })),
    ".minio.sys/multipart/hash/upload/fs.json": btoa("{}"),
  });
  const lines = [];
  const print = (line) => void lines.push(line);
  const words = ["import", `--from=${volume}`, `--data-dir=${temp.path}/copy`];
  const { config } = await loadConfig(words, {});
  assertEquals(await importData({ config, log: silentLog, print }), 1);
  await open(volume, {}, { ...silentLog, notice: print });
  assertEquals(await remove(volume, lines), 0);
  assertEquals(lines.flatMap((line) => /\d+ not verified, \d+ left out/.exec(line) ?? []), [
    "0 not verified, 1 left out",
    "1 not verified, 0 left out",
    "1 not verified, 0 left out",
  ]);
});

Deno.test("data files that have lost their xl.meta are left out", async () => {
  await using temp = await TempDir.make();
  await writeFiles(temp.path, { [`bkt/video/${crypto.randomUUID()}/part.1`]: btoa("data") });
  const { code, lines } = await run(temp.path, "xl");
  assertEquals([code, lines[0]], [1, "bkt/video: it has data files, but no xl.meta"]);
});

Deno.test("rm-minio deletes nothing if the copy is damaged, even with --force", async () => {
  await using temp = await TempDir.make();
  await writeVolume(temp.path);
  await flipByte(`${(await open(temp.path)).dataDir}/bkt/a`, 0);
  await assertRejects(() => remove(temp.path, [], "--force"), StartError, "is damaged");
  assertEquals(await exists(`${temp.path}/bkt/a`), true);
});

Deno.test("rm-minio records its verification before the first deletion", async () => {
  await using temp = await TempDir.make();
  await writeVolume(temp.path);
  const { dataDir } = await open(temp.path);
  const original = Deno.remove;
  Deno.remove = (path, options) =>
    path === `${temp.path}/bkt` ? Promise.reject(new Error("stopped")) : original(path, options);
  await assertRejects(
    () => remove(temp.path, []).finally(() => Deno.remove = original),
    Error,
    "stopped",
  );
  assertMatch(Deno.readTextFileSync(`${dataDir}/.minio-import`), /^removing/);
});
