// Tags: slow

import { assert, assertEquals, assertRejects } from "@std/assert";
import { DAY_MS } from "../../../src/base/quantities.ts";
import { NO_META } from "../../../src/copies/import/remote_source.ts";
import { readListPage } from "../../../src/copies/remote/list_page.ts";
import { RemoteError } from "../../../src/copies/remote/remote_error.ts";
import { readRetainedVersions } from "../../../src/copies/remote/retained_versions.ts";
import { toLocalKey } from "../../../src/copies/replication/format/local_keys.ts";
import { type ManifestName, Manifests } from "../../../src/copies/replication/format/manifest.ts";
import {
  encodeDocument,
  findBytes,
  putBytes,
  removeBytes,
} from "../../../src/copies/replication/format/reserved_objects.ts";
import { isManifestDue } from "../../../src/copies/replication/sync/update_manifest.ts";
import { startProviderMock } from "../../support/copies/provider_mock.ts";
import { bucketLock } from "../../support/copies/provider_quirks.ts";
import { createRemoteBucket, openRemote } from "../../support/copies/remote_targets.ts";
import { until } from "../../support/until.ts";

async function openTarget(hasLock = false) {
  const stack = new AsyncDisposableStack();
  const target = stack.use(await startProviderMock());
  await createRemoteBucket(target, "backup", hasLock);
  const open = () => stack.use(openRemote(target, "backup/server"));
  const root = open();
  const manifests = new Manifests(root, { name: "photos", createdMs: 1 });
  return {
    target,
    root,
    open,
    write: (timeMs: number, keys: string[]) => manifests.write({ timeMs, keys: localKeys(keys) }),
    read: async (name: ManifestName, prefix?: string) =>
      (await Array.fromAsync(manifests.read(name, prefix))).flat().map(({ key }) => key),
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

async function* localKeys(keys: readonly string[]) {
  const info = { bucket: "photos", size: 1, etag: "e", modifiedMs: 1, meta: NO_META };
  for (const key of keys) {
    yield toLocalKey({ ...info, key, partCount: undefined, versionId: undefined });
  }
}

Deno.test("a folder reads only its pages of a manifest, and a new key rewrites one", async () => {
  await using world = await openTarget();
  const { requests } = world.target;
  const keys = Array.from({ length: 20_000 }, (_, at) => `${Math.floor(at / 100)}/${at}`).sort();
  const name = await world.write(1, keys);
  assertEquals(await world.read(name), keys);
  for (const prefix of ["0/", "57/", "99/", "!", "z"]) {
    requests.length = 0;
    assertEquals(await world.read(name, prefix), keys.filter((key) => key.startsWith(prefix)));
    assert(requests.length <= 3, `${requests.length} requests for ${prefix}`);
  }
  requests.length = 0;
  await world.write(2, ["!new", ...keys]);
  assertEquals(requests.filter(({ method }) => method === "PUT").length, 2);
});

Deno.test("an altered page is refused, and the next manifest repairs it", async () => {
  await using world = await openTarget();
  const name = await world.write(1, ["a"]);
  for await (const { key } of world.root.list("")) {
    if (!key.includes("-")) await putBytes(world.root, key, encodeDocument([]));
  }
  await assertRejects(() => world.read(name), RemoteError, "damaged");
  assertEquals(await world.read(await world.write(2, ["a"])), ["a"]);
});

Deno.test("a manifest expires when no time of the last 30 days needs it", async () => {
  await using world = await openTarget();
  const first = await world.write(DAY_MS, ["a"]);
  const second = await world.write(2 * DAY_MS, ["b"]);
  const third = await world.write(40 * DAY_MS, ["a"]);
  await assertRejects(() => world.read(first), RemoteError);
  assertEquals([await world.read(second), await world.read(third)], [["b"], ["a"]]);
  await world.write(80 * DAY_MS, ["a"]);
  assertEquals((await Array.fromAsync(world.root.list(""))).length, 3);
});

Deno.test("a manifest is due daily, and only after a change", () => {
  const manifestMs = new Date(2026, 0, 10, 3, 5).getTime();
  const changed = { manifestMs, syncedMs: manifestMs + 1 };
  assert(!isManifestDue(changed, undefined, manifestMs + DAY_MS - 1));
  assert(isManifestDue(changed, undefined, manifestMs + DAY_MS));
  assert(!isManifestDue({ manifestMs, syncedMs: manifestMs }, undefined, manifestMs + 9 * DAY_MS));
  assert(!isManifestDue(changed, { startMinute: 180 }, new Date(2026, 0, 11, 2, 59).getTime()));
  assert(isManifestDue(changed, { startMinute: 180 }, new Date(2026, 0, 11, 3, 0).getTime()));
});

Deno.test("a reserved object can be replaced and removed under a lock, and after it", async () => {
  await using world = await openTarget();
  const key = ".zs3/record";
  for (const isLocked of [false, true, false]) {
    world.target.faults[isLocked ? "add" : "delete"](bucketLock);
    for (const text of ["one", "two", undefined, "one", "three"]) {
      if (text === undefined) await removeBytes(world.root, key);
      else await putBytes(world.root, key, new TextEncoder().encode(text));
      assertEquals((await findBytes(world.open(), key))?.toString(), text);
    }
  }
  assertEquals((await Array.fromAsync(world.root.list(""))).map((it) => it.key), [key]);
});

Deno.test("retained versions are listed across pages, without earlier deletions", async () => {
  await using world = await openTarget(true);
  const { root } = world;
  const names = ["a", "a b", "deleted", "z"];
  for (const name of names) await root.call(name, { method: "PUT", body: name });
  await root.call("deleted", { method: "DELETE" });
  // The listing shows whole seconds, so the later changes seem to precede this time.
  const atMs = Math.floor(Date.now() / 1000) * 1000 + 1001;
  await until(() => Date.now() > atMs, "a later time");
  for (const name of ["a", "a", "z"]) await root.call(name, { method: "PUT", body: "garbage" });
  for (const name of names) await root.call(name, { method: "DELETE" });
  assert(await readRetainedVersions(root, atMs));
  const contents = [];
  let token: string | undefined;
  do {
    const query = { bucket: "backup", prefix: root.prefix, keysMax: 3, token };
    const page = await readListPage(root.client, query);
    for (const { name } of page.entries) {
      contents.push((await root.call(root.findKey(name) ?? "", { method: "GET" })).text);
    }
    token = page.token;
  } while (token !== undefined);
  assertEquals(contents, ["a", "a b", "z"]);
});
