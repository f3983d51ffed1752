// Tags: slow, own-process
/**
 * Tests a member's grant after a removal by hand that neither the watcher nor the scan has seen.
 */

import { assertEquals } from "@std/assert";
import { addMember } from "../../../src/api/access/member_users.ts";
import { WatchThread } from "../../../src/base/disk/watch_thread.ts";
import { FileScan } from "../../../src/copies/replication/sync/file_scan.ts";
import { FileIndex } from "../../../src/standalone/file_index.ts";
import { administrator, endpointOf } from "../../support/clients/actions.ts";
import { textOf } from "../../support/clients/s3_client.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";
import { ADMIN, startSource } from "../../support/copies/whole_server.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

Deno.test("a member cannot restore a file whose earlier removal is found late", async () => {
  await using stack = new AsyncDisposableStack();
  const replace = (target, name: string, wrap) => {
    const original = target[name];
    target[name] = wrap(original);
    stack.defer(() => void (target[name] = original));
  };
  let report;
  let passedMs = 0;
  let isWatched = false;
  let isFailing = false;
  replace(Date, "now", (now) => () => now() + passedMs);
  replace(WatchThread.prototype, "watch", (watch) =>
    function (root, listener) {
      if (root.endsWith("/family")) report = listener;
      return watch.call(this, root, (event) => event.kind === "changed" || listener(event));
    });
  replace(FileScan.prototype, "runIfDue", (runIfDue) =>
    async function (context) {
      if (isFailing) return;
      await runIfDue.call(this, context);
      if (context.bucket === "family") isWatched = this.pairsSoon;
    });
  replace(FileIndex.prototype, "listVersions", (listVersions) =>
    function (...values) {
      return isFailing ? Promise.reject(new Error("too slow")) : listVersions.apply(this, values);
    });
  const { path } = stack.use(await TempDir.make());
  const flags = [`--replicate=*=${path}/mirror`];
  const server = stack.use(
    await startSource({ dataDir: `${path}/data`, buckets: ["family"], flags }),
  );
  await server.must("PUT", "/family/diary.txt", "private");
  await until(() => isWatched, "the watch of the folder");
  await untilCopied(server);

  isFailing = true;
  Deno.removeSync(`${path}/data/family/diary.txt`);
  const admin = administrator(endpointOf(server), { ...ADMIN, secretKey: ADMIN.secretAccessKey });
  const iam = (action: string, fields: object) =>
    admin.do(action, { UserName: "carol", ...fields });
  const added = await addMember(iam, "carol", [{ bucket: "family", prefix: "", isWritable: true }]);
  passedMs = 90_000;
  // The report of another file would make the removal look as recent as that change.
  report({ kind: "changed", changes: [{ path: "other.txt", isFolder: false, how: "any" }] });
  assertEquals((await server.send("HEAD", "/family/diary.txt")).status, 404);
  isFailing = false;
  await untilCopied(server);

  const words = ["restore", "family/diary.txt", "--yes", `--port=${new URL(server.url).port}`];
  const restoreAs = async (ZS3_ACCESS_KEY: string, ZS3_SECRET_KEY: string) => {
    const { code } = await runInProcess(words, { ZS3_ACCESS_KEY, ZS3_SECRET_KEY });
    return [code, (await server.send("HEAD", "/family/diary.txt")).status];
  };
  assertEquals(await restoreAs("carol", textOf(added, "SecretAccessKey")), [1, 404]);
  assertEquals(await restoreAs(ADMIN.accessKeyId, ADMIN.secretAccessKey), [0, 200]);
});
