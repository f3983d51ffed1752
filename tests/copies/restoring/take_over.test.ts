// Tags: slow

/** Tests the list of objects that `--take-over` would drop or replace. */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { judgeCopy } from "../../../src/copies/replication/targets/judge_copy.ts";
import { openHome } from "../../support/copies/home_server.ts";
import { startProviderMock } from "../../support/copies/provider_mock.ts";
import { errorReply } from "../../support/copies/provider_quirks.ts";
import { createRemoteBucket } from "../../support/copies/remote_targets.ts";
import { startSource } from "../../support/copies/whole_server.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

Deno.test("a take-over names the objects that have only a history", async () => {
  await using dir = await TempDir.make();
  await using target = await startProviderMock();
  target.faults.add((request, next) =>
    "x-amz-server-side-encryption" in request.headers
      ? Promise.resolve(errorReply(501, "NotImplemented"))
      : next(request)
  );
  await createRemoteBucket(target.direct, "copy");
  const add = ["add", "--all", `--to=${target.url}/copy`];
  {
    await using first = await startSource({ dataDir: `${dir.path}/first`, buckets: ["docs"] });
    for (const key of ["deleted", "dropped", "replaced"]) {
      await first.must("PUT", `/docs/${key}`, key, { "x-amz-server-side-encryption": "AES256" });
    }
    await first.replication(target, ...add);
    await first.settle();
    await first.must("DELETE", "/docs/deleted");
    await first.settle();
  }
  await using second = await startSource({ dataDir: `${dir.path}/second`, buckets: ["docs"] });
  await second.must("PUT", "/docs/replaced", "other");
  const { output } = await second.replication(target, ...add, "--take-over", "--json");
  assertEquals(JSON.parse(output).takeOver.filter((line) => line.includes("docs/")), [
    "drop docs/dropped, which this server does not have",
    "replace docs/replaced",
  ]);
});

Deno.test("after a lost catalog, the mirror can be taken over first", async () => {
  await using home = await openHome();
  await home.lose("data/.index");
  await home.start();
  const takeOver = (to) => home.zs3("replication", "add", "--all", "--take-over", `--to=${to}`);
  const { code, output } = await takeOver(home.mirror);
  assertEquals(code, 0, output);
  assert(!/settings of photos/.test(output), output);
  assertEquals([await home.memberReads("kept"), await home.memberReads("private/tax")], [
    true,
    false,
  ]);
  assertEquals((await takeOver(home.offsite)).code, 0);
  assertEquals(await home.settle(), []);

  // The earlier bucket has the draft, and the take-over has deleted nothing.
  const list = async (path) => (await home.zs3("restore", path, "--list")).output;
  await until(async () => / 5 bytes/.test(await list("photos/edited")), () => home.outputs.at(-1));
  const [, at] = /^(\S+) {2}5 bytes/m.exec(await list("photos/edited"));
  assert(!/deleted/.test(await list("photos/edited") + await list("photos")), home.outputs.at(-1));
  const restored = await home.zs3("restore", "photos/edited", `--at=${at}`, "--yes");
  assertEquals(Deno.readTextFileSync(`${home.mirror}/../photos/edited`), "draft", restored.output);
});

Deno.test("a mirror that lacks a bucket's policy does not reopen that bucket", async () => {
  await using home = await openHome({ hasCopies: false });
  await home.start();
  const add = ["replication", "add", "--all", "--exclude=photos", `--to=${home.mirror}`];
  await home.zs3(...add);
  await home.settle();
  await home.stop();
  await home.lose("data/.index");
  await home.start();
  assertMatch((await home.zs3(...add, "--take-over")).output, /Refused.*policies again.*accept/);
  assert(!await home.memberReads("private/tax"));
});

Deno.test("a take-over after a rollback names an emptied file", async () => {
  await using home = await openHome();
  await home.rollBack("data");
  Deno.truncateSync(`${home.mirror}/../photos/emptied`);
  await home.start();
  const takeOver = ["replication", "add", "--all", "--take-over", `--to=${home.mirror}`];
  assertMatch((await home.zs3(...takeOver)).output, /replace photos\/emptied: it is empty here/);
});

Deno.test("a copy is absent, own, behind, ahead or foreign", () => {
  const claim = { ids: ["ours"], serial: 5, leadMax: 1 };
  const standings = [4, 5, 6, 7].map((serial) => judgeCopy({ id: "ours", serial }, claim));
  assertEquals(standings, ["behind", "own", "own", "ahead"]);
  assertEquals(judgeCopy(undefined, claim), "absent");
  assertEquals(judgeCopy({ id: "theirs", serial: 5 }, claim), "foreign");
  assertEquals(judgeCopy({ id: "ours", serial: 5 }, { ...claim, lostId: "ours" }), "ahead");
});
