// Tags: slow, soak
/** Tests an off-site copy whose provider is busy or full, or locks or archives its objects. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { KiB } from "../../../src/base/limits.ts";
import { isFullReason } from "../../../src/copies/remote/remote_error.ts";
import { parseConfig } from "../../../src/server/config/config.ts";
import { restoreFiles } from "../../../src/server/recovery/restore.ts";
import { patternBytes } from "../../support/bytes.ts";
import { HomeLine } from "../../support/copies/home_line.ts";
import { openLineWorld } from "../../support/copies/line_world.ts";
import { errorReply } from "../../support/copies/provider_quirks.ts";
import { IS_EXHAUSTIVE } from "../../support/exhaustive.ts";
import { until } from "../../support/until.ts";

const PHOTO = patternBytes(200 * KiB);
const WAITING = /^waiting and retrying for up to 15 minutes, because /m;

for (const kind of ["plain", "encrypted"] as const) {
  for (const files of IS_EXHAUSTIVE ? [8, 60] : [8]) {
    Deno.test(`erase frees a full ${kind} copy of ${files} files, and keeps the other past`, async () => {
      await using world = await openLineWorld(kind);
      const { line, server } = world;
      await server.must("PUT", "/photos/diary", "earlier");
      await world.add();
      await world.settle();
      const at = new Date().toISOString();
      await world.settle();
      await server.must("PUT", "/photos/diary", "later");
      await world.settle();
      line.conditions.capBytes = (files - 3) * PHOTO.length;
      for (let n = 0; n < files; n++) {
        await world.write(`mistake/${n}`, PHOTO, new Date("2020-01-01"));
        if (n === files - 5) await world.settle();
      }
      const { problems } = await world.untilStatus(({ problems }) => /cap exceeded/.test(problems));
      assertMatch(`${problems}`, /zs3 replication erase \w+\/PATH/);
      // Providers notice an excess late, so that one deletion does not make room for a record.
      line.conditions.capBytes = PHOTO.length;
      await server.must("PUT", "/photos/wanted", "wanted");
      await world.untilStatus(({ replication }) => replication[0].state === "down");
      Deno.removeSync(`${world.folder}/mistake`, { recursive: true });
      const erase = () => world.zs3("replication erase photos/mistake --yes");
      if (files >= 20) {
        await world.untilStatus(({ problems }) => /unusually large share/.test(problems));
        await assertRejects(erase, Error, "zs3 replication accept photos");
        await world.zs3("replication accept photos");
      }
      await erase();
      assert(line.storedBytes < PHOTO.length, `${line.storedBytes} bytes remain`);
      assertEquals((await world.settle()).problems, []);
      await world.verify();
      await world.zs3(
        `restore photos/diary --at=${at} --from=${world.url} --to=${world.path}/then`,
      );
      assertEquals(Deno.readTextFileSync(`${world.path}/then/diary`), "earlier");
      await world.zs3(`restore photos --from=${world.url} --to=${world.path}/now`);
      const restored = Array.from(Deno.readDirSync(`${world.path}/now`), ({ name }) => name);
      assertEquals(restored.sort(), ["diary", "wanted"]);
    });
  }

  Deno.test(`add and status say for how long the ${kind} copy is locked`, async () => {
    await using world = await openLineWorld(kind, true);
    assertMatch(await world.add(), /Object Lock without a default retention/);
    for (
      const [mode, effect] of [["GOVERNANCE", "can still delete"], ["COMPLIANCE", "no credentials"]]
    ) {
      await world.direct.must(
        "PUT",
        "/copy?object-lock",
        "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule>" +
          `<DefaultRetention><Mode>${mode}</Mode><Days>30</Days></DefaultRetention>` +
          "</Rule></ObjectLockConfiguration>",
      );
      const note = RegExp(`for 30 days after it was sent.* unprotected[^]*${mode} mode.*${effect}`);
      assertMatch(await world.add(), note);
      await world.settle();
      assertMatch(await world.zs3("replication status"), note);
    }
  });

  Deno.test(`a restore from the ${kind} copy waits for the provider`, async ({ step }) => {
    await using world = await openLineWorld(kind);
    const { line, line: { conditions }, url, path } = world;
    for (let n = 0; n < 24; n++) await world.write(`${n}`, PHOTO);
    await world.add();
    await world.settle();
    /**
     * Fails the first download of content more often than a client without outage retries tries.
     */
    const failDownload = (fault: string, times = 5) => {
      let failing;
      conditions.faultOf = ({ method, url: { pathname, search } }) => {
        const isContent = method === "GET" && !search &&
          /\/(photos\/\d+$|versions\/)/.test(pathname);
        return isContent && pathname === (failing ??= pathname) && times-- > 0 ? fault : undefined;
      };
    };

    await step("its progress has the total", async () => {
      const request = { bucket: "photos", path: "", isDryRun: false };
      const words = ["restore", "photos", `--from=${url}`, `--to=${path}/counted`];
      const config = parseConfig(words, world.environment);
      const totals = new Set();
      const emit = (it) => Promise.resolve(it.kind === "progress" && totals.add(it.totalBytes));
      await restoreFiles(
        { config, target: config.remote.target },
        `${path}/counted`,
        request,
        emit,
      );
      assertEquals([...totals], [24 * PHOTO.length]);
    });

    const commands = {
      [`restore photos --from=${url} --to=${path}/files`]: "files/0",
      [`restore --all --detached --from=${url} --data-dir=${path}/new`]: "new/photos/0",
      ...(kind === "plain"
        ? { [`import --from=${url}/photos --data-dir=${path}/other`]: "other/copy/0" }
        : { "restore photos/0 --yes": "folder/0" }),
    };
    for (const [command, file] of Object.entries(commands)) {
      await step(`it writes ${file}`, async () => {
        if (file === "folder/0") Deno.removeSync(`${path}/${file}`);
        failDownload("SlowDown");
        conditions.requestsPerSecond = IS_EXHAUSTIVE ? 20 : Infinity;
        assertMatch(await world.zs3(command), WAITING);
        assertEquals(Deno.readFileSync(`${path}/${file}`), PHOTO);
      });
    }
    conditions.requestsPerSecond = Infinity;

    await step("a wrong key or address fails without a wait", async () => {
      const restore = (from: string) => world.zs3(`restore photos --from=${from} --to=${path}/no`);
      await assertRejects(() => restore(`${line.url}/other`), Error, "NoSuchBucket");
      world.environment.ZS3_REMOTE_SECRET_KEY = "wrong";
      await assertRejects(() => restore(url), Error, "SignatureDoesNotMatch");
    });

    await step("a restore that waits can be canceled", async () => {
      Deno.removeSync(`${world.folder}/1`);
      failDownload("disconnect", Infinity);
      const restoring = assertRejects(() => world.zs3("restore photos/1 --yes"), Error, "canceled");
      await until(() => line.counts.disconnections > 2, "the retries");
      await world.zs3("restore photos/1 --cancel");
      await restoring;
    });
  });
}

Deno.test("the archived chunks of an encrypted copy are named, and not sent again", async () => {
  await using world = await openLineWorld("encrypted");
  await world.write("photo", PHOTO);
  await world.add();
  await world.settle();
  let archived = /\/versions\//;
  let isReadable = true;
  let uploads = 0;
  world.provider.faults.add(async (request, next) => {
    if (!archived.test(request.key)) return await next(request);
    if (request.method === "PUT") uploads++;
    if (request.method === "GET" && !isReadable) return errorReply(403, "InvalidObjectState");
    const reply = await next(request);
    return { ...reply, headers: { ...reply.headers, "x-amz-storage-class": "GLACIER" } };
  });
  await world.verify();
  isReadable = false;
  // Adding the target again starts the comparison that also runs every month.
  await world.add();
  await world.settle();
  const restore = `restore photos --from=${world.url} --to=${world.path}/restored`;
  assertMatch(await world.zs3(restore, 1), /photos\/photo.*aws s3api restore-object/);
  for (archived of [archived, /\/(versions|keys)\//]) {
    for (const flag of ["", " --read"]) {
      assertMatch(await world.zs3(`replication verify --all${flag}`, 1), /^archived: photo: /m);
    }
  }
  await world.settle();
  assertEquals(uploads, 0);
});

Deno.test("a restore waits for a busy copy if the other one is down", async () => {
  await using world = await openLineWorld("single-bucket");
  await using second = new HomeLine(world.provider.url);
  await world.direct.must("PUT", "/second");
  await world.write("photo", PHOTO);
  await world.add();
  await world.zs3(`replication add photos --to=${second.url}/second`);
  await world.settle();
  second.conditions.isDown = true;
  second.disconnect();
  await world.write("later", PHOTO);
  await world.untilStatus(({ replication }) => replication.some(({ state }) => state === "down"));
  Deno.removeSync(`${world.folder}/photo`);
  let refusals = 5;
  world.line.conditions.faultOf = ({ method, url: { pathname, search } }) =>
    method === "GET" && pathname + search === "/copy/photo" && refusals-- > 0
      ? "SlowDown"
      : undefined;
  assertMatch(await world.zs3("restore photos/photo --yes"), WAITING);
  assertEquals(Deno.readFileSync(`${world.folder}/photo`), PHOTO);
});

Deno.test("a name in an error message does not make the target count as full", () => {
  assert(!isFullReason("quotations/1.pdf has not been copied: AccessDenied"));
  assert(isFullReason("https://s3.example.com responded with XMinioAdminBucketQuotaExceeded"));
});
