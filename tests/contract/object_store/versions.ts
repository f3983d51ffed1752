/**
 * Tests versioned buckets. See
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/Versioning.html
 */

import { assert, assertEquals } from "@std/assert";
import { infoOf } from "../../../src/store/all_versions.ts";
import type {
  ObjectStore,
  VersionAddress,
  VersionEntry,
  VersionQuery,
} from "../../../src/store/object_store.ts";
import {
  assertCode,
  at,
  BUCKET,
  createUpload,
  listNames,
  MiB,
  pattern,
  present,
  put,
  putPart,
  readText,
  type Suite,
  targetOf,
} from "./support.ts";

const WHOLE: VersionQuery = { prefix: "", delimiter: "", after: undefined, limit: 1000 };

export function versionTests(suite: Suite): void {
  const test = (name: string, run: (store: ObjectStore) => Promise<void>) =>
    suite.testInBucket(`versions: ${name}`, run, "versions");
  const versioned = (name: string, run: (store: ObjectStore) => Promise<void>) =>
    test(name, async (store) => {
      await store.updateBucket(BUCKET, { versioning: "Enabled" });
      await run(store);
    });
  const internal = (name: string, run: (store: ObjectStore) => Promise<void>) =>
    suite.testInBucket(`versions: ${name}`, async (store) => {
      await store.updateBucket(BUCKET, { versioning: "Enabled" });
      await run(store);
    }, "internals");

  test("a bucket starts unversioned, and cannot return to that state", async (store) => {
    assertEquals((await store.findBucket(BUCKET))?.versioning, undefined);
    await put(store, "k", "plain");
    assertEquals((await store.head(at("k"))).versionId, undefined);
    for (const versioning of ["Enabled", "Suspended", "Enabled"] as const) {
      await store.updateBucket(BUCKET, { versioning });
      assertEquals((await store.findBucket(BUCKET))?.versioning, versioning);
    }
    assertEquals((await store.head(at("k"))).versionId, "null");
  });

  versioned("concurrent deletions of a key's versions all succeed, in any order", async (store) => {
    for (const order of [[3, 2], [2, 3], [3, 2, 1], [1, 3, 2], [3, 2, 1, 0], [0, 1, 2, 3]]) {
      const key = order.join("");
      const ids: (string | undefined)[] = [];
      for (const body of "0123") ids.push((await put(store, key, body)).versionId);
      await Promise.all(order.map((n) => store.delete({ ...at(key), versionId: ids[n] })));
      const left = [3, 2, 1, 0].filter((n) => !order.includes(n));
      assertEquals(
        await describeVersions(store, { prefix: key }),
        left.map((n, at) => `${key} ${ids[n]}${at === 0 ? " latest" : ""}`),
      );
      if (left.length > 0) assertEquals(await readText(store, key), `${left[0]}`);
    }
  });

  internal("a delete marker retains the destination of a move", async (store) => {
    const listMoves = async () =>
      (await store.listVersions(BUCKET, WHOLE)).entries
        .flatMap((it) => it.kind === "marker" ? [it.marker.movedTo] : []);
    await put(store, "k", "moved");
    await store.delete(at("k"), undefined, { movedTo: "other/new key" });
    assertEquals(await listMoves(), ["other/new key"]);
    await put(store, "k", "deleted");
    await store.delete(at("k"));
    assertEquals(await listMoves(), [undefined, "other/new key"]);
  });

  internal(
    "an excluded key gains no versions, and a marker only to hide earlier ones",
    async (store) => {
      const { versionId } = await put(store, "a/tmp/old", "0");
      const versioningExclusions = JSON.stringify({ prefixes: ["?/t*p/"], folders: true });
      await store.updateBucket(BUCKET, { settings: { versioningExclusions } });
      for (const key of ["a/tmp/old", "a/tmp/new", "dir/", "a/tmp/old", "a/tmp/new", "dir/"]) {
        await put(store, key, "");
      }
      const kept = await put(store, "ab/tmp/k", "1");
      const rest = [`a/tmp/old ${versionId}`, `ab/tmp/k ${kept.versionId} latest`];
      assertEquals(kept.versionId === "null", false);
      assertEquals(await describeVersions(store), [
        "a/tmp/new null latest",
        "a/tmp/old null latest",
        ...rest,
        "dir/ null latest",
      ]);
      for (const key of ["a/tmp/old", "a/tmp/new", "a/tmp/none", "dir/"]) {
        await store.delete(
          at(key),
        );
      }
      assertEquals(await describeVersions(store), ["a/tmp/old null marker latest", ...rest]);
      await put(store, "a/tmp/old", "2");
      assertEquals(await describeVersions(store), ["a/tmp/old null latest", ...rest]);
      const locking = store.updateBucket(BUCKET, { settings: { lock: "{}" } });
      await assertCode(locking, "InvalidBucketState");
    },
  );

  internal(
    "a version is deleted under ifCurrent only while that version is current",
    async (store) => {
      await put(store, "k", "1");
      await put(store, "k", "2");
      const [ifCurrent, old] = (await store.listVersions(BUCKET, WHOLE)).entries.flatMap((entry) =>
        entry.kind === "object" ? [entry.object] : []
      );
      assert(ifCurrent !== undefined && old !== undefined);
      const target = { ...at("k"), versionId: old.versionId };
      await assertCode(store.delete(target, { ifCurrent: old }), "PreconditionFailed");
      await store.delete(target, { ifCurrent });
      assertEquals(await describeVersions(store), [`k ${ifCurrent.versionId} latest`]);
    },
  );

  versioned("each write adds a version, and all versions can be read", async (store) => {
    const bodies = ["one", "two", "x".repeat(100_000), "four"];
    const ids: string[] = [];
    for (const body of bodies) ids.push(present((await put(store, "dir/k", body)).versionId, "id"));
    assertEquals(new Set(ids).size, bodies.length);
    for (const [index, versionId] of ids.entries()) {
      assertEquals(await readText(store, "dir/k", versionId), bodies[index]);
      assertEquals((await store.head({ ...at("dir/k"), versionId })).versionId, versionId);
    }
    assertEquals(await readText(store, "dir/k"), "four");
    assertEquals(await listNames(store), ["dir/k"]);
    const listed = ids.toReversed().map((id, index) =>
      `dir/k ${id}${index === 0 ? " latest" : ""}`
    );
    assertEquals(await describeVersions(store), listed);
  });

  versioned("a common prefix is one entry, however many versions it contains", async (store) => {
    const inFolder = Array.from({ length: 17 }, (_, n) => `a/${n}`);
    const keys = [...inFolder, ...inFolder, "b", "b", "c/1", "c/1", "c/2", "d", "e/1", "f"];
    for (const key of keys) await put(store, key, "body");
    for (const key of ["b", "c/1", "e/1", "g"]) await store.delete(at(key));
    await put(store, "b", "again");
    const folded = (await describeVersions(store))
      .map((line) => line.includes("/") ? line.slice(0, "a/".length) : line);
    for (const limit of [2, 5, 40]) {
      const found = await describeVersions(store, { delimiter: "/", limit });
      assertEquals(found, [...new Set(folded)], `pages of ${limit}`);
    }
  });

  versioned("a deletion hides the object, and can be undone", async (store) => {
    const { versionId } = await put(store, "k", "body");
    const deletion = await store.delete(at("k"));
    assert(deletion.isMarker);
    const marker = present(deletion.versionId, "the marker's id");
    const hidden = await assertCode(store.head(at("k")), "NoSuchKey");
    assertEquals(await listNames(store), []);
    if (hidden.deleteMarker !== undefined) assertEquals(hidden.deleteMarker.versionId, marker);
    await assertCode(store.open({ ...at("k"), versionId: marker }), "MethodNotAllowed");
    assertEquals(await describeVersions(store), [`k ${marker} marker latest`, `k ${versionId}`]);
    await assertCode(store.deleteBucket(BUCKET), "BucketNotEmpty");
    const undone = await store.delete({ ...at("k"), versionId: marker });
    assertEquals(undone, { versionId: marker, isMarker: true });
    assertEquals(await readText(store, "k"), "body");
    assertEquals(await describeVersions(store), [`k ${versionId} latest`]);
  });

  versioned(
    "deleting a version keeps the others, and the previous one becomes current",
    async (store) => {
      const [first, second, third] = [
        await put(store, "k", "first", { meta: { user: { n: "1" } } }),
        await put(store, "k", "second"),
        await put(store, "k", "third"),
      ].map(({ versionId }) => present(versionId, "id"));
      assertEquals((await store.delete({ ...at("k"), versionId: second })).isMarker, false);
      assertEquals(await readText(store, "k"), "third");
      await store.delete({ ...at("k"), versionId: third });
      assertEquals(await readText(store, "k"), "first");
      assertEquals((await store.head(at("k"))).meta.user, { n: "1" });
      await assertCode(store.head({ ...at("k"), versionId: third }), "NoSuchVersion");
      await store.delete({ ...at("k"), versionId: third }); // deleting a missing version succeeds
      await store.delete({ ...at("k"), versionId: first });
      await assertCode(store.head(at("k")), "NoSuchKey");
      assertEquals(await describeVersions(store), []);
      await store.deleteBucket(BUCKET);
    },
  );

  test("an object written before versioning is retained as the null version", async (store) => {
    await put(store, "k", "before");
    await store.updateBucket(BUCKET, { versioning: "Enabled" });
    const { versionId } = await put(store, "k", "after");
    assertEquals(await readText(store, "k", "null"), "before");
    assertEquals(await describeVersions(store), [`k ${versionId} latest`, "k null"]);
    await store.delete({ ...at("k"), versionId });
    assertEquals(await readText(store, "k"), "before");
  });

  versioned(
    "while versioning is suspended, writes and deletions replace the null version",
    async (store) => {
      const { versionId } = await put(store, "k", "kept");
      await store.updateBucket(BUCKET, { versioning: "Suspended" });
      assertEquals((await put(store, "k", "one")).versionId, "null");
      assertEquals((await put(store, "k", "two")).versionId, "null");
      assertEquals(await describeVersions(store), ["k null latest", `k ${versionId}`]);
      assertEquals(await store.delete(at("k")), { versionId: "null", isMarker: true });
      assertEquals(await describeVersions(store), ["k null marker latest", `k ${versionId}`]);
      await assertCode(store.head(at("k")), "NoSuchKey");
      await put(store, "k", "three");
      assertEquals(await describeVersions(store), ["k null latest", `k ${versionId}`]);
      await store.updateBucket(BUCKET, { versioning: "Enabled" });
      const { versionId: newest } = await put(store, "k", "four");
      assertEquals(await readText(store, "k", "null"), "three");
      assertEquals(await describeVersions(store), [
        `k ${newest} latest`,
        "k null",
        `k ${versionId}`,
      ]);
      await store.updateBucket(BUCKET, { versioning: "Suspended" });
      await put(store, "k", "five");
      assertEquals(await describeVersions(store), [
        "k null latest",
        `k ${newest}`,
        `k ${versionId}`,
      ]);
    },
  );

  versioned("tags and ACLs belong to a single version", async (store) => {
    const { versionId } = await put(store, "k", "one", { meta: { tags: { a: "1" } } });
    await put(store, "k", "two", { meta: { tags: { b: "2" } } });
    await store.update({ ...at("k"), versionId }, { tags: { a: "9" } });
    assertEquals((await store.head({ ...at("k"), versionId })).meta.tags, { a: "9" });
    assertEquals((await store.head(at("k"))).meta.tags, { b: "2" });
  });

  versioned("any version can be copied, even onto the same key", async (store) => {
    const { versionId } = await put(store, "k", "one");
    await put(store, "k", "two");
    const plan = ({ meta }: { meta: Awaited<ReturnType<typeof put>>["meta"] }) => ({
      meta,
      checksum: "keep" as const,
    });
    await store.copy({ from: { ...at("k"), versionId }, to: at("copy"), plan });
    assertEquals(await readText(store, "copy"), "one");
    const restored = await store.copy({ from: { ...at("k"), versionId }, to: at("k"), plan });
    assertEquals(await readText(store, "k"), "one");
    await store.copy({ from: at("k"), to: at("k"), plan });
    assertEquals((await describeVersions(store, { prefix: "k" })).length, 4);
    assertEquals(await readText(store, "k", present(restored.versionId, "id")), "one");
  });

  versioned("a completed upload adds a version", async (store) => {
    await put(store, "k", "small");
    const upload = await createUpload(store, "k");
    const large = pattern(5 * MiB);
    const parts = [await putPart(store, upload, 1, large), await putPart(store, upload, 2, "end")];
    const info = await store.completeUpload({ ...targetOf(upload), parts });
    await put(store, "k", "newer");
    const versionId = present(info.versionId, "id");
    assertEquals((await store.head({ ...at("k"), versionId })).size, large.length + 3);
    assertEquals((await store.findParts({ ...at("k"), versionId }))?.length, 2);
    assertEquals((await describeVersions(store)).length, 3);
  });

  versioned(
    "conditions apply to the current version, and a delete marker counts as absent",
    async (store) => {
      const { etag } = await put(store, "k", "one");
      await assertCode(
        put(store, "k", "no", { condition: { ifAbsent: true } }),
        "PreconditionFailed",
      );
      await store.delete(at("k"));
      await assertCode(put(store, "k", "no", { condition: { ifMatch: etag } }), "NoSuchKey");
      await put(store, "k", "two", { condition: { ifAbsent: true } });
      assertEquals((await describeVersions(store)).length, 3);
    },
  );

  versioned("the condition of a version's deletion applies to that version", async (store) => {
    const old = await put(store, "k", "one");
    const current = await put(store, "k", "two");
    const target = { ...at("k"), versionId: old.versionId };
    await assertCode(store.delete(target, { ifMatch: current.etag }), "PreconditionFailed");
    assertEquals((await describeVersions(store)).length, 2);
    await store.delete(target, { ifMatch: old.etag });
    await assertCode(store.head(target), "NoSuchVersion");
  });

  versioned(
    "an undeleted object is retained as a version when it is overwritten",
    async (store) => {
      // The load makes the store defer materializing files.
      await Promise.all(Array.from({ length: 100 }, (_, n) => put(store, `other/${n}`, "x")));
      const versionId = present((await put(store, "k", "first")).versionId, "id");
      const marker = await store.delete(at("k"));
      await store.delete({ ...at("k"), versionId: present(marker.versionId, "the marker's id") });
      assertEquals(await readText(store, "k"), "first");
      await put(store, "k", "second");
      assertEquals(await readText(store, "k", versionId), "first");
    },
  );

  versioned("pages of any size cover all versions of a key", async (store) => {
    for (let n = 0; n < 25; n++) await put(store, "k", `${n}`);
    const all = await describeVersions(store);
    assertEquals(all.length, 25);
    for (const limit of [1, 3, 10]) assertEquals(await describeVersions(store, { limit }), all);
  });

  versioned("concurrent writes to one key all leave a version", async (store) => {
    const written = await Promise.all(
      Array.from({ length: 20 }, (_, n) => put(store, "k", `body ${n}`)),
    );
    const ids = written.map(({ versionId }) => present(versionId, "id"));
    assertEquals(new Set(ids).size, 20);
    assertEquals((await describeVersions(store)).length, 20);
    for (const [n, versionId] of ids.entries()) {
      assertEquals(await readText(store, "k", versionId), `body ${n}`);
    }
  });

  versioned(
    "a permanently deleted version stays deleted despite concurrent writes",
    async (store) => {
      const removed: VersionAddress[] = [];
      for (let round = 0; round < 6; round++) {
        const keys = Array.from({ length: 10 }, (_, n) => `key ${round}${n}`);
        await Promise.all(keys.map(async (key) => {
          const { versionId } = await put(store, key, "secret");
          const target = { ...at(key), versionId: present(versionId, "id") };
          await Promise.all([store.delete(target), put(store, key, "new")]);
          removed.push(target);
        }));
      }
      for (const target of removed) await assertCode(store.head(target), "NoSuchVersion");
      assertEquals((await describeVersions(store)).length, removed.length);
    },
  );

  versioned(
    "a listing resumes at any position, even between versions of one key",
    async (store) => {
      for (const key of ["a", "b/1", "b/2", "c"]) {
        for (const body of ["1", "2", "3"]) await put(store, key, body);
      }
      await store.delete(at("c"));
      const all = await describeVersions(store);
      assertEquals(all.length, 13);
      for (const limit of [1, 2, 5]) {
        assertEquals(await describeVersions(store, { limit }), all);
      }
      assertEquals(
        (await describeVersions(store, { delimiter: "/", limit: 2 })).map((line) => line[0]),
        ["a", "a", "a", "b", "c", "c", "c", "c"],
      );
      assertEquals((await describeVersions(store, { prefix: "b/" })).length, 6);
    },
  );

  versioned("a listing resumes after a version that was deleted", async (store) => {
    for (const key of ["a/1", "b", "c"]) {
      const kept = present((await put(store, key, "1")).versionId, "id");
      const gone = present((await put(store, key, "2")).versionId, "id");
      await store.delete({ ...at(key), versionId: gone });
      const after = { key, versionId: gone };
      const [next] = (await store.listVersions(BUCKET, { ...WHOLE, after, limit: 1 })).entries;
      assertEquals(next && describe(next), `${key} ${kept} latest`);
      const folded = { ...WHOLE, delimiter: "/", after, limit: 1 };
      const [first] = (await store.listVersions(BUCKET, folded)).entries;
      // The common prefix of the marker is skipped, and no other key has been written yet.
      assertEquals(first && describe(first), key === "a/1" ? undefined : `${key} ${kept} latest`);
    }
  });

  test("all versions can be deleted page by page, including null versions", async (store) => {
    const keys = ["a", "b", "c"];
    for (const key of keys) await put(store, key, "1");
    await store.updateBucket(BUCKET, { versioning: "Enabled" });
    for (const body of ["2", "3"]) for (const key of keys) await put(store, key, body);
    let after: VersionQuery["after"];
    do {
      const page = await store.listVersions(BUCKET, { ...WHOLE, after, limit: 2 });
      for (const entry of page.entries) {
        if (entry.kind === "prefix") continue;
        const { key, versionId } = infoOf(entry);
        await store.delete({ ...at(key), versionId: versionId ?? "null" });
      }
      after = page.next;
    } while (after !== undefined);
    assertEquals(await describeVersions(store), []);
  });

  versioned(
    "many common prefixes are each listed once, with all versions between them",
    async (store) => {
      const folders = Array.from({ length: 60 }, (_, n) => `${10 + n}/`);
      const files = ["10-file", "33-file", "34", "69.file"];
      for (const keys of [folders.flatMap((name) => [`${name}a`, `${name}b`]), files, files]) {
        await Promise.all(keys.map((key) => put(store, key, "")));
      }
      // A common prefix may contain only noncurrent versions.
      for (const key of ["34", "40/a", "40/b"]) await store.delete(at(key));
      const expected = [...folders, ...files, ...files, "34"].sort();
      for (const limit of [7, 1000]) {
        const lines = await describeVersions(store, { delimiter: "/", limit });
        assertEquals(lines.map((line) => line.replace(/ .*/, "")), expected);
      }
    },
  );
}

/** Returns one line for each entry of all pages. */
async function describeVersions(
  store: ObjectStore,
  query: Partial<VersionQuery> = {},
): Promise<string[]> {
  const lines: string[] = [];
  let { after } = WHOLE;
  do {
    const page = await store.listVersions(BUCKET, { ...WHOLE, ...query, after });
    lines.push(...page.entries.map(describe));
    after = page.next;
  } while (after !== undefined);
  return lines;
}

function describe(entry: VersionEntry): string {
  if (entry.kind === "prefix") return entry.prefix;
  const { key, versionId } = entry.kind === "object" ? entry.object : entry.marker;
  const kind = entry.kind === "marker" ? " marker" : "";
  return `${key} ${versionId ?? "null"}${kind}${entry.isLatest ? " latest" : ""}`;
}
