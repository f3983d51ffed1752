// Tags: own-process

/** Tests what restores, `verify --read` and the status say when a copy has lost its past. */

import { globSync, rmSync } from "node:fs";
import { assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { deleteBytes } from "../../src/copies/replication/format/reserved_objects.ts";
import { pastNameOf } from "../../src/copies/replication/past/key_past.ts";
import { DAY, HOUR, openAgingCopies } from "../support/copies/aging_copies.ts";
import { errorReply } from "../support/copies/provider_quirks.ts";
import { openRemote, remoteCredentials } from "../support/copies/remote_targets.ts";
import { runInProcess } from "../support/programs/run_in_process.ts";
import { TempDir } from "../support/temp_dir.ts";
import { ADMIN } from "../support/copies/whole_server.ts";

const SUCCESS = /complete as of|no problems/;

/** Returns copies that keep an earlier state of `BUCKET/x/a`, which `world.at` selects. */
async function openWorld(bucket: string) {
  const world = await openAgingCopies();
  await world.start();
  if (bucket !== "photos") await world.server.must("PUT", `/${bucket}`);
  await world.server.must("PUT", `/${bucket}/x/kept`, "kept");
  await world.server.must("PUT", `/${bucket}/x/a`, "good");
  await world.add();
  await world.settle();
  const at = `--at=${new Date().toISOString()}`;
  await world.settle();
  await world.server.must("PUT", `/${bucket}/x/a`, "garbage");
  await world.settle();
  const environment = {
    ...remoteCredentials(world.target),
    ZS3_ACCESS_KEY: ADMIN.accessKeyId,
    ZS3_SECRET_KEY: ADMIN.secretAccessKey,
  };
  return Object.assign(world, {
    at,
    out: world.stack.use(await TempDir.make()).path,
    async zs3(line: string, wanted: number): Promise<string> {
      const port = `--port=${world.server ? new URL(world.server.url).port : 0}`;
      const { code, output } = await runInProcess([...line.split(" "), port], environment);
      assertEquals(code, wanted, `zs3 ${line}: ${output}`);
      return output;
    },
    async losePast() {
      rmSync(`${world.mirror}/.past/${bucket}`, { recursive: true });
      using remote = openRemote(world.target.direct, "copy");
      for (const { key } of await world.listRemote()) {
        if (key.startsWith(`.zs3/buckets/${bucket}/`)) await deleteBytes(remote, key);
      }
    },
  });
}

Deno.test("the loss of a deleted bucket's whole past is reported until it is accepted", async () => {
  await using world = await openWorld("gone");
  for (const path of ["/gone/x/a", "/gone/x/kept"]) await world.server.must("DELETE", path);
  await world.settle();
  await world.server.must("DELETE", "/gone");
  const isListed = ({ past }) => past.deletedBuckets.length === 1;
  await world.until((it) => it.serverTargets.every(isListed), "the deleted bucket");
  await world.until(() => globSync(`${world.mirror}/.index/deleted-*.json`).length, "its settings");
  await world.run("verify", "--all", "--read");
  await world.stop();
  await world.losePast();
  for (const [index, from] of world.copies.entries()) {
    const line =
      `restore --all ${world.at} --from=${from} --detached --data-dir=${world.out}/${index}`;
    assertMatch(await world.zs3(line, 1), /^gone: .* files may be missing or have later/m);
  }
  await world.start();
  await world.settle("drill-failed", "drill-failed");
  const output = await world.zs3("replication verify --all --read", 1);
  assertEquals(output.match(/of the deleted bucket gone .* is missing/g)?.length, 2, output);
  const status = await world.zs3("replication status", 1);
  assertEquals(status.match(/last check: failed/g)?.length, 2, status);
  await world.add();
  await world.settle();
  await world.run("verify", "--all", "--read");
});

Deno.test("a target that is added again after a total loss claims no earlier past", async () => {
  await using world = await openWorld("photos");
  await world.run("remove", "--all");
  await world.stop();
  await world.losePast();
  await world.start();
  const addedMs = Date.now();
  await world.add();
  const { serverTargets } = await world.settle();
  assertEquals(serverTargets.map(({ past }) => Date.parse(past.reachesBackTo) >= addedMs), [
    true,
    true,
  ]);
  for (const from of world.copies) {
    const output = await world.zs3(`restore photos ${world.at} --from=${from} --dry-run`, 1);
    assertMatch(output, /^photos: its copies reach back to /m);
    assertNotMatch(output, SUCCESS);
  }
});

Deno.test("a record that a stopped server had not listed is listed after its start", async () => {
  await using world = await openWorld("photos");
  await world.server.must("PUT", "/photos/x/late", "good");
  await world.settle();
  const line = `restore photos/x --at=${new Date().toISOString()} --from=${world.copies[1]}`;
  await world.settle();
  world.target.faults.add(async (request, next) =>
    request.method === "PUT" && request.key.endsWith("/past-manifest")
      ? errorReply(400, "InvalidRequest")
      : await next(request)
  );
  await world.server.must("PUT", "/photos/x/late", "garbage");
  const isGarbage = ({ key, size }) => key === "photos/x/late" && size === "garbage".length;
  await world.until(async () => (await world.listRemote()).some(isGarbage), "the overwrite");
  await world.until((it) => it.replication.every((to) => to.backlog === 0), "an empty queue");
  assertMatch(await world.zs3(`${line} --dry-run`, 0), /1 replaced/);
  await world.stop();
  world.target.faults.clear();
  await world.start();
  await world.settle();
  using remote = openRemote(world.target.direct, "copy");
  for (const { key } of await world.listRemote()) {
    if (key.endsWith(pastNameOf("x/late"))) await deleteBytes(remote, key);
  }
  const lost = /^photos\/x\/late: .* has lost the record of its past/m;
  assertMatch(await world.zs3(`${line} --dry-run`, 1), lost);
  await world.stop();
  assertMatch(await world.zs3(`${line} --to=${world.out} --dry-run`, 1), lost);
});

Deno.test("a loss that a restore finds withdraws the proof, and the next drill is early", async () => {
  await using world = await openWorld("photos");
  const isProved = ({ provedAt }) => provedAt !== null;
  world.clock.advance(HOUR);
  await world.until((it) => it.serverTargets.every(isProved), "the first drills");
  for (const path of globSync(`${world.mirror}/.past/photos/*/versions/*`)) rmSync(path);
  await world.zs3(`restore photos/x ${world.at} --from=${world.mirror} --yes`, 1);
  const { serverTargets } = await world.server.status();
  assertEquals(serverTargets.filter(isProved).map(({ url }) => url), [world.copies[1]]);
  // The drill waits for the maintenance window, but not for its week.
  world.clock.advance(DAY + HOUR);
  await world.settle("drill-failed");
});
