// Tags: slow, soak
/** Interrupts the upload of a large file after 32 of its 34 MiB. */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { checksumOf } from "../../../src/base/hashes/checksum.ts";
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
  await world.write("video", bytes);
  await Promise.all([refuseLast(world), world.add()]);
  await world.untilStatus(({ replication }) => replication[0].failedObjects > 0);
  Object.assign(line.conditions, { isDown: true, faultOf() {} });
  line.disconnect();
  assertEquals(Math.round(line.storedBytes / MiB), bytes.length / MiB - 2);
  return world;
}

/** Refuses each part or chunk of 2 MiB. Resolves after the first refusal. */
function refuseLast({ line }): Promise<void> {
  line.conditions.faultOf = ({ size }) => Math.round(size / MiB) === 2 ? "SlowDown" : undefined;
  return until(() => line.counts.refusals > 0, "the refusal");
}

/** Returns whether a listing of the target has the name, by default that of a chunk. */
async function lists(world, listing: string, name = /\/versions\//): Promise<boolean> {
  return name.test((await world.direct.must("GET", `/copy?${listing}`)).text);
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

  Deno.test(`removing the ${kind} target deletes its unfinished upload`, async () => {
    await using world = await openLineWorld(kind);
    const refusal = refuseLast(world);
    await world.write("video", VIDEO.subarray(0, (kind === "encrypted" ? 6 : 18) * MiB));
    await world.add();
    await refusal;
    assert(world.line.storedBytes > 4 * MiB - 1);
    await world.zs3(`replication remove ${world.scope}`);
    assert(!await lists(world, "uploads", /<Upload>/) && !await lists(world, "list-type=2"));
  });

  if (!IS_EXHAUSTIVE) continue;

  Deno.test(`the ${kind} target can be removed while its upload is unreachable`, async () => {
    await using world = await interrupt(kind);
    await world.zs3(`replication remove ${world.scope}`);
    assertEquals((await world.server.status()).replication ?? [], []);
  });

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

Deno.test("a single PUT with a SHA checksum continues, and is restored with that checksum", async () => {
  await using world = await openLineWorld("plain");
  const bytes = VIDEO.subarray(0, 18 * MiB);
  const name = "x-amz-checksum-sha256";
  const checksum = checksumOf("SHA256", bytes);
  const put = await world.server.must("PUT", "/photos/video", bytes, { [name]: checksum });
  await Promise.all([refuseLast(world), world.add()]);
  await world.stop();
  world.line.disconnect();
  world.line.conditions.faultOf = () => {};
  assertEquals(await finish(world), 2);
  await world.verify();
  const at = new Date().toISOString();
  await world.server.must("DELETE", "/photos/video");
  await world.settle();
  await world.zs3(`restore photos/video --at=${at} --yes`);
  const mode = { "x-amz-checksum-mode": "ENABLED" };
  const { headers } = await world.server.must("HEAD", "/photos/video", undefined, mode);
  assertEquals([headers.get(name), headers.get("etag")], [checksum, put.headers.get("etag")]);
  // The marker's MD5 spares the restore a round trip for each part.
  assert(!world.provider.requests.some((it) => it.method === "HEAD" && it.query.partNumber));
});

/** Deletes the file while the server is stopped, and waits until its chunks are hidden. */
async function discard(world): Promise<void> {
  await world.stop();
  Deno.removeSync(`${world.folder}/video`);
  world.line.disconnect();
  world.line.conditions.faultOf = () => {};
  await finish(world);
  await until(
    async () => !await lists(world, "list-type=2", /\/(versions|uploads)\//),
    "the deletion",
  );
}

async function assertErases(world): Promise<void> {
  await world.zs3("replication erase photos/vid --yes");
  assert(await lists(world, "versions"));
  await world.zs3("replication erase photos/video --yes");
  assert(!await lists(world, "versions"));
}

for (const sizeMiB of IS_EXHAUSTIVE ? [6, 18] : [18]) {
  Deno.test(`erase deletes the discarded chunks that a versioned target retains of ${sizeMiB} MiB`, async () => {
    await using world = await interrupt("encrypted", VIDEO.subarray(0, sizeMiB * MiB), true);
    await discard(world);
    await assertErases(world);
  });
}

Deno.test("erase deletes a discarded single chunk whose response was lost", async () => {
  await using world = await openLineWorld("encrypted", true);
  world.line.conditions.faultOf = ({ size }) => size > MiB ? "lose" : undefined;
  await world.write("video", VIDEO.subarray(0, 2 * MiB));
  await world.add();
  await until(() => lists(world, "list-type=2"), "the chunk");
  await discard(world);
  await assertErases(world);
});

Deno.test("erase deletes discarded chunks whose record the target has refused", async () => {
  await using world = await openLineWorld("encrypted", true);
  await world.write("video", VIDEO.subarray(0, 6 * MiB));
  await Promise.all([refuseLast(world), world.add()]);
  world.provider.faults.add((request, next) =>
    request.method === "PUT" && request.key.includes("/uploads/")
      ? errorReply(403, "QuotaExceeded")
      : next(request)
  );
  await discard(world);
  await world.stop();
  await finish(world);
  await assertErases(world);
});

for (const wasCopied of IS_EXHAUSTIVE ? [false, true] : [true]) {
  const which = wasCopied ? "that its history names" : "that it never had";
  Deno.test(`erase deletes a plain copy's chunks of a noncurrent version ${which}`, async () => {
    await using world = await openLineWorld("plain", true);
    const { must } = world.server;
    const versioning =
      "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
    await must("PUT", "/photos?versioning", versioning);
    const { headers } = await must("PUT", "/photos/video", VIDEO.subarray(0, 6 * MiB));
    if (wasCopied) await world.add().then(world.settle);
    world.line.conditions.faultOf = ({ method, url }) =>
      method === "PUT" && url.pathname.endsWith(".1") ? "SlowDown" : undefined;
    await must("PUT", "/photos/video", "current");
    if (!wasCopied) await world.add();
    await until(() => world.line.counts.refusals > 0, "the refusal");
    await must("DELETE", `/photos/video?versionId=${headers.get("x-amz-version-id")}`);
    await world.stop();
    world.line.conditions.faultOf = () => {};
    await finish(world);
    await assertErases(world);
    await world.verify();
  });
}

Deno.test("erase deletes the states that a plain copy has dropped and its target retains", async () => {
  await using world = await openLineWorld("plain", true);
  await world.add();
  for (
    let edit = 0;
    !await lists(world, "versions", /<DeleteMarker><Key>[^<]*\/versions\//);
    edit++
  ) {
    assert(edit < 12, "the past has dropped no state");
    await world.server.must("PUT", "/photos/video", `edit ${edit}`);
    await world.settle();
  }
  await assertErases(world);
  await world.verify();
});

for (const kind of ["plain", "encrypted"] as const) {
  Deno.test(`erase without s3:GetObjectVersion fails, and can be repeated on the ${kind} copy`, async () => {
    await using world = await openLineWorld(kind, true);
    await world.add();
    for (let edit = 0; edit < 3; edit++) {
      await world.server.must("PUT", "/photos/video", patternBytes(MiB, edit));
      await world.settle();
    }
    await world.server.must("DELETE", "/photos/video");
    await world.settle();
    world.provider.faults.add((request, next) =>
      request.method === "GET" && request.query.versionId
        ? errorReply(403, "AccessDenied")
        : next(request)
    );
    const command = "replication erase photos/video --yes";
    assertMatch(await world.zs3(command, 1), /needs s3:GetObjectVersion/);
    // Only an encrypted copy needs the earlier records to erase anything.
    const content = /<Size>\d{7}</;
    assertEquals(await lists(world, "list-type=2", content), kind === "encrypted");
    world.provider.faults.clear();
    await world.zs3(command);
    assert(!await lists(world, "versions", content));
  });
}

for (const kind of ["plain", "encrypted"] as const) {
  Deno.test(`erase deletes the ${kind} upload that a deleted bucket has left`, async () => {
    await using world = await openLineWorld(kind);
    const { must } = world.server;
    await must("PUT", "/gone");
    await world.add().then(world.settle);
    const bytes = VIDEO.subarray(0, (kind === "encrypted" ? 6 : 18) * MiB);
    await Promise.all([refuseLast(world), must("PUT", "/gone/video", bytes)]);
    for (const path of ["/gone/video", "/gone"]) await must("DELETE", path);
    const erase = () => world.zs3("replication erase gone/video --yes");
    await until(() => erase().catch(() => false), "the record of the deleted bucket");
    assert(!await lists(world, "uploads", /<Upload>/) && !await lists(world, "list-type=2"));
  });
}

for (const cause of ["deletion", "failure"]) {
  Deno.test(`erase names and deletes what a refused abort has left after a ${cause}`, async () => {
    await using world = await openLineWorld("plain");
    await world.add().then(world.settle);
    const isRefused = ({ method, query }) =>
      query.uploadId && (method === "DELETE" || method === "POST");
    world.provider.faults.add((it, next) =>
      isRefused(it) ? errorReply(403, "AccessDenied") : next(it)
    );
    const interruption = cause === "deletion" ? refuseLast(world) : undefined;
    await world.server.must("PUT", "/photos/video", VIDEO.subarray(0, 18 * MiB));
    await (interruption ?? world.settle());
    await world.server.must("DELETE", "/photos/video");
    await world.stop();
    await finish(world);
    const erase = "replication erase photos/video --yes";
    assertMatch(await world.zs3(erase, 1), /video remains/);
    await world.zs3("replication remove --all");
    assertMatch(await world.zs3(erase), /not searched: .*unfinished upload of video/);
    world.provider.faults.clear();
    await world.add().then(world.settle);
    await world.zs3(erase);
    assert(!await lists(world, "uploads", /<Upload>/));
    assertMatch(await world.zs3(erase), /erased 0 /);
  });
}
