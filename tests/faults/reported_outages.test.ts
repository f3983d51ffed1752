/** Tests that the health check and the status report outages of a standalone server's disks. */

import { assertEquals, equal } from "@std/assert";
import { AwsClient } from "aws4fetch";
import { diskFiles } from "../../src/base/disk/files.ts";
import { JOURNAL } from "../../src/standalone/journal/materializer.ts";
import { parseConfig } from "../../src/server/config/config.ts";
import { startServer } from "../../src/server/start_server.ts";
import { mayMount, Mount } from "../support/disks/mount.ts";
import { assertStatusAgrees } from "../support/status_agrees.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";
import { expectFaults } from "../support/internal_errors.ts";

const keys = { accessKeyId: "minioadmin", secretAccessKey: "minioadmin" };
const client = new AwsClient({ ...keys, service: "s3", retries: 0 });

const REMEDY = "Remove that cause. The server's log has the details";

function start(dataDir) {
  const flags = [`--data-dir=${dataDir}`, "--buckets=own,other", "--port=0", "--threads=1"];
  return startServer(parseConfig(flags, { ZS3_DISK_ALERT: "100" }));
}

async function send({ url }, method, path, body = null) {
  const headers = { connection: "close" };
  const response = await client.fetch(url + path, { method, headers, body });
  return [response.status, await response.text()];
}

/** Polls, because the health check caches its result briefly. */
async function assertReported(server, health, problems) {
  let found;
  await until(async () => {
    const [, status] = await send(server, "GET", "/_zs3/status");
    found = [await send(server, "GET", "/_zs3/health"), JSON.parse(status).problems];
    return equal(found, [health, problems]);
  }, () => `${JSON.stringify([health, problems])}, not ${JSON.stringify(found)}`);
}

const ignore = !await mayMount();

// Without a free inode, even the probe that recognizes a mount point fails.
for (const limit of ["size=1m", "nr_inodes=1"]) {
  Deno.test({
    name: `a bucket's own full disk is reported until it has space again, ${limit}`,
    ignore,
    async fn() {
      await using temp = await TempDir.make();
      const folder = `${temp.path}/own`;
      await Deno.mkdir(folder);
      await using mount = await Mount.at(folder, ["-t", "tmpfs", "-o", limit, "zs3-test"]);
      await using server = await start(temp.path);
      assertEquals((await send(server, "PUT", "/own/a", "text"))[0], 507);
      assertEquals((await send(server, "PUT", "/other/a", "text"))[0], 200);
      const [, status] = await send(server, "GET", "/_zs3/status");
      const problems = [
        "the disk of the bucket own is full. Free some space",
      ];
      assertEquals(JSON.parse(status).problems, problems);
      await assertReported(server, [200, "OK, but the disk of a bucket is full\n"], problems);
      await mount.remount("size=256m,nr_inodes=10000");
      await assertReported(server, [200, "OK\n"], []);
      assertEquals((await send(server, "PUT", "/own/a", "text"))[0], 200);
    },
  });
}

Deno.test("a full journal that cannot be synced is an outage of writes", async () => {
  expectFaults(/syncing files to disk/);
  await using temp = await TempDir.make();
  const { sync } = diskFiles;
  const { entriesMax, admitRoundsMax } = JOURNAL;
  using restore = new DisposableStack();
  restore.defer(() => Object.assign(JOURNAL, { entriesMax, admitRoundsMax }));
  restore.defer(() => diskFiles.sync = sync);
  Object.assign(JOURNAL, { entriesMax: 8, admitRoundsMax: 3 });
  let isFailing = false;
  diskFiles.sync = (path) =>
    isFailing && path.includes("/own/") ? Promise.reject(new Error("EIO")) : sync(path);
  await using server = await start(temp.path);
  const reason = "files cannot be synced to disk: EIO";

  isFailing = true;
  await send(server, "PUT", "/own/0", "text");
  await assertReported(server, [200, `OK, but ${reason}\n`], [`${reason}. ${REMEDY}`]);
  const codes = [];
  for (let n = 1; n <= 8; n++) codes.push((await send(server, "PUT", `/own/${n}`, "text"))[0]);
  assertEquals(codes, [200, 200, 200, 200, 200, 200, 200, 503]);
  await assertReported(server, [503, `${reason}\n`], [`${reason}. ${REMEDY}`]);
  assertEquals(await send(server, "GET", "/minio/health/cluster/read"), [200, "OK\n"]);
  assertEquals(await send(server, "GET", "/own/7"), [200, "text"]);

  isFailing = false;
  await assertReported(server, [200, "OK\n"], []);
  assertEquals((await send(server, "PUT", "/own/8", "text"))[0], 200);
});

Deno.test("a missing bucket is reported until an administrator deletes it", async () => {
  await using temp = await TempDir.make();
  const flags = [`--data-dir=${temp.path}`, "--port=0", "--threads=1"];
  const acl = "--acl=admin:minioadmin:minioadmin,user:alice:alice-secret";
  await using server = await startServer(parseConfig([...flags, acl], { ZS3_DISK_ALERT: "100" }));
  const alice = new AwsClient({
    accessKeyId: "alice",
    secretAccessKey: "alice-secret",
    service: "s3",
    retries: 0,
  });
  const sendAsOwner = async (method) => {
    const response = await alice.fetch(`${server.url}/own`, {
      method,
      headers: { connection: "close" },
    });
    await response.body?.cancel();
    return response.status;
  };
  assertEquals(await sendAsOwner("PUT"), 200);
  await Deno.remove(`${temp.path}/own`);
  await assertReported(server, [200, "OK\n"], [
    "the directory of the bucket own is missing: its requests get 503 until it is back. " +
    `Put the directory back at ${temp.path}/own. If it is gone for good, delete the bucket`,
  ]);
  assertEquals(await sendAsOwner("DELETE"), 503);
  assertEquals((await send(server, "DELETE", "/own"))[0], 204);
  await assertReported(server, [200, "OK\n"], []);
});

Deno.test({
  name: "lifecycle and replication do not take an unplugged disk for deletions",
  ignore,
  async fn() {
    await using temp = await TempDir.make();
    await using target = await start(`${temp.path}/target`);
    const copy = target.url.replace("//", "//minioadmin:minioadmin@");
    const flags = [`--data-dir=${temp.path}/data`, "--buckets=own", "--port=0", "--testing"];
    await using server = await startServer(
      parseConfig([...flags, `--replicate=own=${copy}/own;deletions`], { ZS3_DISK_ALERT: "100" }),
    );
    await Deno.mkdir(`${temp.path}/disk`);
    await using mount = await Mount.at(`${temp.path}/data/own`, ["--bind", `${temp.path}/disk`]);
    const settings = {
      versioning: "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>",
      lifecycle: "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/>" +
        "<NoncurrentVersionExpiration><NoncurrentDays>365</NoncurrentDays></NoncurrentVersionExpiration>" +
        "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>" +
        "</Rule></LifecycleConfiguration>",
    };
    for (const [name, body] of Object.entries(settings)) {
      assertEquals((await send(server, "PUT", `/own?${name}`, body))[0], 200);
    }
    for (const body of ["old", "new"]) await send(server, "PUT", "/own/a", body);
    const isCopied = async () => equal(await send(target, "GET", "/own/a"), [200, "new"]);
    await until(isCopied, "the copy");
    const versions = await send(server, "GET", "/own?versions");
    await until(() => mount.unmount().then(() => true, () => false), "the disk to be idle");
    const advance = '{"duration": "90d"}';
    assertEquals((await send(server, "POST", "/_zs3/testing/advance-clock", advance))[0], 200);
    assertEquals((await send(server, "GET", "/own/a"))[0], 503);
    await assertStatusAgrees(server, "directory-outage");
    await mount.again();
    assertEquals(await send(server, "GET", "/own?versions"), versions);
    assertEquals(await isCopied(), true);
    // The failure of the lifecycle job is reported until its next run.
    await send(server, "POST", "/_zs3/testing/advance-clock", '{"duration": "1d"}');
    await assertStatusAgrees(server, "none");
  },
});
