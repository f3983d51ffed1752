// Tags: slow

/** Counts the requests and bytes that the client exchanges with a strict server. */

import { assert, assertAlmostEquals, assertEquals } from "@std/assert";
import { randomBytes } from "node:crypto";
import { download } from "../../../src/copies/import/remote_read.ts";
import { copyWithin } from "../../../src/copies/remote/copy_within.ts";
import { ObjectNames } from "../../../src/copies/remote/object_names.ts";
import { findBytes, putBytes } from "../../../src/copies/replication/format/reserved_objects.ts";
import { startProviderMock } from "../../support/copies/provider_mock.ts";
import { errorReply, type Quirk } from "../../support/copies/provider_quirks.ts";
import { createRemoteBucket, openRemote } from "../../support/copies/remote_targets.ts";

/** Requires what the specifications require, and omits what they leave optional. */
const strict: Quirk = (request, next) => {
  const { range: _, ...headers } = request.headers;
  assert(!headers["content-type"] || headers.authorization.includes("content-type;"));
  assert(request.method !== "POST" || !request.query.uploadId || request.body.includes(" xmlns="));
  assert(!request.query.partNumber || !headers["x-amz-copy-source-if-match"]);
  return next({ ...request, headers });
};

Deno.test("a copy on the target tries CopyObject, then parts, then a limited relay", async () => {
  await using target = await startProviderMock();
  await createRemoteBucket(target, "copy");
  const key = "a b+é";
  const bytes = randomBytes(9 << 20);
  let nowMs = 0;
  const timers = {
    now: () => nowMs,
    elapsed: () => nowMs,
    after: (ms, done) => (nowMs += ms, queueMicrotask(done), () => {}),
  };
  using remote = openRemote(target, "copy", { bytesPerSecond: bytes.length, timers });
  await putBytes(remote, key, bytes);
  // The server ignores ranges, so the relay of the second part downloads the first one again.
  const relayMs = 2000 + 1000 * 8 / 9;
  const cases = [["none", 0, 0], ["x-amz-metadata-directive", 2, 0], [
    "x-amz-copy-source",
    3,
    relayMs,
  ]];
  for (const [refused, parts, limitedMs] of cases) {
    target.faults.add(strict).add(async (request, next) =>
      request.headers[refused] ? errorReply(501, "NotImplemented") : await next(request)
    );
    const startMs = nowMs;
    await copyWithin({ remote, key }, await remote.head(key), remote.locate(refused), 5 << 20);
    assert(bytes.equals(await findBytes(remote, refused)));
    const requests = target.requests.splice(0);
    assertEquals(requests.filter(({ query }) => query.partNumber).length, parts);
    assertEquals(requests.some((it) => it.method === "GET" && it.key === key), limitedMs > 0);
    assertAlmostEquals(nowMs - startMs, limitedMs, 20);
  }
  const startMs = nowMs;
  await Array.fromAsync(download({ remote, key }, await remote.head(key)));
  assertAlmostEquals(nowMs - startMs, 1000, 20, "a verification's download is limited too");
});

Deno.test("filling a new folder takes one listing, and still escapes a hiding key", async () => {
  const listed = [];
  const names = new ObjectNames({
    can: (name) => Promise.resolve(name !== "hasNestedKeys"),
    exists: () => Promise.resolve(false),
    hasChildren: (name) => (listed.push(name), Promise.resolve(name.startsWith("old"))),
  });
  await Promise.all(["new/1", "new/2", "new/3"].map((key) => names.place(key)));
  assertEquals(listed, ["new"]);
  const keys = ["new/sub/1", "new/sub", "new/1/below", "old/sub"];
  for (const key of keys) await names.place(key);
  assertEquals(keys.filter((key) => names.nameOf(key) === key), ["new/sub/1"]);
});
