/**
 * Tests `zs3 import --from=URL` against real servers whose ETags, listings or permissions differ.
 */

import { assertEquals, assertMatch } from "@std/assert";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { patternBytes } from "../support/bytes.ts";
import { ChildOutput, killChild } from "../support/programs/child.ts";
import { flipByte } from "../support/disks/flip_byte.ts";
import { findFreePorts } from "../support/programs/free_ports.ts";
import { findMc, Mc } from "../support/clients/mc.ts";
import { findMinio, type OtherServer, startMinio } from "../support/services/other_servers.ts";
import {
  createRemoteBucket,
  openRemote,
  remoteCredentials,
  startZs3,
} from "../support/copies/remote_targets.ts";
import { runInProcess } from "../support/programs/run_in_process.ts";
import { TempDir } from "../support/temp_dir.ts";
import { findTool } from "../support/clients/tools.ts";

const minio = findMinio();
const mc = findMc();
// `serve s3` exists since rclone 1.65.
const rclone = findTool("rclone", ["version"], /^rclone v1\.(?:6[5-9]|[7-9]\d)/);
const BYTES = patternBytes(100_000);

type Server = Pick<OtherServer, "url" | "accessKey" | "secretKey">;

function importFrom(server: Server, dataDir: string, ...flags: string[]) {
  return runInProcess(
    ["import", `--from=${server.url}/bkt`, `--data-dir=${dataDir}`, ...flags],
    { ...remoteCredentials(server), ZS3_DURABILITY: "relaxed" },
  );
}

Deno.test("objects of MinIO with --no-compat are imported", { ignore: !minio }, async () => {
  const environment = { MINIO_KMS_SECRET_KEY: `test:${new Uint8Array(32).toBase64()}` };
  await using temp = await TempDir.make();
  await using drive = await TempDir.make();
  await using server = await startMinio(minio, {
    drives: ["--no-compat", drive.path],
    environment,
  });
  await createRemoteBucket(server, "bkt");
  using remote = openRemote(server, "bkt");
  const sse = (kind: string) => ({ "x-amz-server-side-encryption": kind });
  const sha256 = new Uint8Array(await crypto.subtle.digest("SHA-256", BYTES)).toBase64();
  const objects = {
    random: {},
    checksum: { "x-amz-checksum-sha256": sha256 },
    s3: sse("AES256"),
    kms: sse("aws:kms"),
  };
  for (const [key, headers] of Object.entries(objects)) {
    await remote.call(key, { method: "PUT", headers, body: BYTES });
  }
  await remote.call("md5", { method: "PUT", body: "sent with Content-MD5" });
  for (const imported of [5, 0]) {
    const [remark, json] = (await importFrom(server, temp.path, "--json")).output.split("\n");
    assertMatch(remark, /MinIO does not list a key a\/b/);
    const report = JSON.parse(json);
    assertEquals(
      [
        report.imported,
        report.account.items.map((item) => `${item.subject} ${item.outcome}`).sort(),
      ],
      [imported, ["bkt/kms notVerified", "bkt/random notVerified", "bkt/s3 notVerified"]],
    );
  }
  await using store = await openFileStore({ dataDir: temp.path, durability: "relaxed" });
  for (const key of Object.keys(objects)) {
    using object = await store.open({ bucket: "bkt", key });
    assertEquals(object.info.etag, (await remote.head(key))?.etag);
    assertEquals(await new Response(object.body()).bytes(), BYTES);
  }
});

Deno.test(
  "locks that MinIO hides from the key are reported",
  { ignore: !minio || !mc },
  async () => {
    await using server = await startMinio(minio);
    await using temp = await TempDir.make();
    await createRemoteBucket(server, "bkt", true);
    using remote = openRemote(server, "bkt");
    const headers = {
      "x-amz-object-lock-legal-hold": "ON",
      "x-amz-object-lock-mode": "GOVERNANCE",
      "x-amz-object-lock-retain-until-date": "2099-01-01T00:00:00Z",
    };
    await remote.call("locked", { method: "PUT", headers, body: "locked" });
    await remote.call("free", { method: "PUT", body: "free" });
    const Resource = "arn:aws:s3:::*";
    const Statement = [
      { Effect: "Allow", Action: "s3:*", Resource },
      { Effect: "Deny", Action: ["s3:GetObjectRetention", "s3:GetObjectLegalHold"], Resource },
    ];
    await Deno.writeTextFile(
      `${temp.path}/p.json`,
      JSON.stringify({ Version: "2012-10-17", Statement }),
    );
    const admin = new Mc(mc, temp.path, { m: server });
    const reader = { url: server.url, accessKey: "reader", secretKey: "reader-secret" };
    await admin.run(
      ..."admin user svcacct add m minioadmin --policy=p.json".split(" "),
      `--access-key=${reader.accessKey}`,
      `--secret-key=${reader.secretKey}`,
    );
    const dataDir = `${temp.path}/data`;
    for (const [keys, expected] of [[reader, 1], [server, 0], [reader, 1]] as const) {
      const { code, output } = await importFrom(keys, dataDir);
      assertEquals([code, output.match(/needs s3:GetObject/g)?.length ?? 0], [
        expected,
        2 * expected,
      ], output);
    }
    await using store = await openFileStore({ dataDir, durability: "relaxed" });
    const { lock } = (await store.head({ bucket: "bkt", key: "locked" })).meta;
    assertEquals([lock?.isHeld, lock?.retention?.mode], [true, "GOVERNANCE"]);
  },
);

Deno.test("zs3 sends the hash of an object whose ETag is not one", async () => {
  await using temp = await TempDir.make();
  const dataDir = `${temp.path}/source`;
  await (await startZs3({ dataDir, buckets: ["bkt"] })).close();
  {
    await using store = await openFileStore({ dataDir, durability: "relaxed" });
    const meta = { headers: {}, user: {}, tags: {}, acl: "private" };
    const info = {
      bucket: "bkt",
      size: BYTES.length,
      etag: "0".repeat(32),
      modifiedMs: 1000,
      meta,
    };
    for (const key of ["intact", "damaged"]) {
      await store.restore({ ...info, key }, undefined, ReadableStream.from([BYTES]));
    }
  }
  await flipByte(`${dataDir}/bkt/damaged`, 10);
  await using server = await startZs3({ dataDir });
  const { output } = await importFrom(server, `${temp.path}/copy`);
  assertMatch(
    output,
    /^bkt\/damaged: .*\nimported 1 object .* 0 not verified, 0 left out, 1 failed/,
  );
});

Deno.test("--delete keeps what rclone lists out of order", { ignore: !rclone }, async () => {
  await using temp = await TempDir.make();
  await Deno.mkdir(`${temp.path}/files/bkt/a`, { recursive: true });
  const keys = ["b", "a/x", "a.txt", "a-b", "c", "gone"];
  for (const key of keys) await Deno.writeTextFile(`${temp.path}/files/bkt/${key}`, key);
  const address = `127.0.0.1:${findFreePorts(1)}`;
  const server = { url: `http://${address}`, accessKey: "access", secretKey: "secret-key" };
  const process = new Deno.Command(rclone.path, {
    args: [
      "serve",
      "s3",
      `${temp.path}/files`,
      `--addr=${address}`,
      "--auth-key=access,secret-key",
      "--config=",
    ],
    stdout: "piped",
    stderr: "piped",
  }).spawn();
  const output = new ChildOutput(process, /Starting s3 server/);
  await using stack = new AsyncDisposableStack();
  stack.defer(async () => {
    killChild(process);
    await Promise.all([process.status, output.ended]);
  });
  await output.ready;
  const run = async () => (await importFrom(server, `${temp.path}/data`, "--delete")).output;
  assertMatch(await run(), /^imported 6 objects .* 1 bucket: no problems/);
  using remote = openRemote(server, "bkt");
  await remote.call("gone", { method: "DELETE" });
  assertMatch(await run(), /5 objects already present, 1 object deleted: no problems/);
});
