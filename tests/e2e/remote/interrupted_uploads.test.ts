// Tags: soak
/** Interrupts the upload of a large file after 32 of its 34 MiB. */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { MiB } from "../../../src/base/limits.ts";
import { patternBytes } from "../../support/bytes.ts";
import { type LineCopy, openLineWorld } from "../../support/copies/line_world.ts";
import { errorReply } from "../../support/copies/provider_quirks.ts";
import { IS_EXHAUSTIVE } from "../../support/exhaustive.ts";
import { until } from "../../support/until.ts";

const VIDEO = patternBytes(34 * MiB);
const KINDS: LineCopy[] = ["plain", "encrypted", ...IS_EXHAUSTIVE ? ["single-bucket"] : []];

/** Refuses the last part or chunk, which has 2 MiB, and then takes the line down. */
async function interrupt(kind: LineCopy, bytes = VIDEO, hasVersions = false) {
  const world = await openLineWorld(kind, hasVersions);
  const { line } = world;
  line.conditions.faultOf = ({ size }) => Math.round(size / MiB) === 2 ? "SlowDown" : undefined;
  await world.write("video", bytes);
  await world.add();
  await world.untilStatus(({ replication }) => replication[0].failedObjects > 0);
  Object.assign(line.conditions, { isDown: true, faultOf() {} });
  line.disconnect();
  assertEquals(Math.round(line.storedBytes / MiB), bytes.length / MiB - 2);
  return world;
}

/** Returns the number of MiB that are sent until the copy is current. */
async function finish(world): Promise<number> {
  const before = world.line.up.bytes;
  world.line.conditions.isDown = false;
  if (world.server === undefined) await world.start();
  await world.settle();
  return Math.round((world.line.up.bytes - before) / MiB);
}

for (const kind of KINDS) {
  Deno.test(`the ${kind} upload continues after a restart`, async () => {
    await using world = await interrupt(kind);
    await world.stop();
    assertEquals(await finish(world), 2);
    await world.verify();
  });

  Deno.test(`the ${kind} upload of a deleted file leaves nothing`, async () => {
    await using world = await interrupt(
      kind,
      VIDEO.subarray(0, (kind === "encrypted" ? 6 : 18) * MiB),
    );
    await world.stop();
    Deno.removeSync(`${world.folder}/video`);
    await finish(world);
    await until(() => world.line.storedBytes < MiB, "the deletion");
  });

  if (!IS_EXHAUSTIVE) continue;

  Deno.test(`the ${kind} upload continues after an outage`, async () => {
    await using world = await interrupt(kind);
    await world.untilStatus(({ replication }) => replication[0].state === "down");
    assertEquals(await finish(world), 2);
    await world.verify();
  });

  Deno.test(`the ${kind} upload starts again if the file has changed`, async () => {
    await using world = await interrupt(kind);
    await world.write("video", patternBytes(VIDEO.length, 2));
    assertEquals(await finish(world), 34);
    await until(() => world.line.storedBytes < 35 * MiB, "the deletion");
    await world.verify();
  });

  Deno.test(`the ${kind} upload sends again what the target has lost`, async () => {
    await using world = await interrupt(kind);
    const { key, query } = world.provider.requests
      .find((it) => Number(it.headers["content-length"]) >= 4 * MiB);
    const search = query.uploadId ? `?uploadId=${query.uploadId}` : "";
    await world.direct.must("DELETE", `/copy/${key}${search}`);
    assert(await finish(world) > 2);
    await world.verify();
  });

  Deno.test(`erase deletes the ${kind} upload, or says that it remains`, async () => {
    await using world = await interrupt(kind);
    await world.stop();
    world.provider.faults.add((request, next) =>
      request.method === "DELETE" ? errorReply(401, "Unavailable") : next(request)
    );
    Deno.removeSync(`${world.folder}/video`);
    await finish(world);
    assertMatch(await world.zs3("replication erase photos/video --yes", 1), /video remains/);
    world.provider.faults.clear();
    await world.zs3("replication erase photos/video --yes");
    for (const [search, leftover] of [["uploads", "<Upload>"], ["list-type=2", "/versions/"]]) {
      assert(!(await world.direct.must("GET", `/copy?${search}`)).text.includes(leftover));
    }
  });
}

for (const sizeMiB of [6, 18]) {
  Deno.test(`erase deletes the discarded chunks that a versioned target retains of ${sizeMiB} MiB`, async () => {
    await using world = await interrupt("encrypted", VIDEO.subarray(0, sizeMiB * MiB), true);
    const has = async (listing: string, name: RegExp) =>
      name.test((await world.direct.must("GET", `/copy?${listing}`)).text);
    await world.stop();
    Deno.removeSync(`${world.folder}/video`);
    await finish(world);
    await until(async () => !await has("list-type=2", /\/(versions|uploads)\//), "the deletion");
    await world.zs3("replication erase photos/vid --yes");
    assert(await has("versions", /\/versions\//));
    await world.zs3("replication erase photos/video --yes");
    assert(!await has("versions", /\/versions\//));
  });
}
