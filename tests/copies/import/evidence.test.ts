/** Tests what an import counts as verified, on the first run and on later ones. */

import { assertEquals, assertMatch } from "@std/assert";
import { checksumOf, compositeChecksum } from "../../../src/base/hashes/checksum.ts";
import type { Evidence, ImportSource } from "../../../src/jobs/import_contract.ts";
import { storeSource } from "../../../src/copies/import/store_source.ts";
import { findContentHash, UNPROVEN } from "../../../src/store/etag_hash.ts";
import { bodyOf, bytesOf } from "../../contract/object_store/support.ts";
import { md5 } from "../../support/bytes.ts";
import { importAll } from "../../support/copies/import_all.ts";
import { openMemoryStore } from "../../support/stores/memory_store.ts";

const encode = (text: string) => new TextEncoder().encode(text);
const RIGHT = encode("abcdef");
const WRONG = encode("abcdeF");
const TARGET = { bucket: "one", key: "k" };
const META = { headers: {}, user: {}, tags: {}, acl: "private" };
const PARTS = [{ number: 1, size: 4 }, { number: 2, size: 2 }];
const INFO = {
  ...TARGET,
  size: 6,
  etag: `${"0".repeat(32)}-2`,
  modifiedMs: 1000,
  meta: META,
  partCount: 2,
  versionId: undefined,
};
const sha1 = (text: string) => checksumOf("SHA1", encode(text));
const PROOFS: Record<string, Evidence> = {
  hash: {
    kind: "hash",
    hash: `${md5(Uint8Array.fromHex(md5(encode("abcd")) + md5(encode("ef"))))}-2`,
  },
  checksum: {
    kind: "checksum",
    checksum: { algorithm: "SHA1", type: "FULL_OBJECT", value: sha1("abcdef") },
  },
  composite: {
    kind: "checksum",
    checksum: {
      algorithm: "SHA1",
      type: "COMPOSITE",
      value: compositeChecksum("SHA1", [sha1("abcd"), sha1("ef")]),
    },
  },
};

async function openStore(versioning?: "Enabled") {
  const store = await openMemoryStore();
  await store.createBucket("one", { owner: undefined, acl: "private", versioning });
  return store;
}

/** Returns a source with one object, whose ETag is not a hash. */
async function sourceOf(evidence: Evidence, bytes = RIGHT, versionId?: string) {
  const store = await openStore(versionId && "Enabled");
  await store.restore({ ...INFO, versionId }, PARTS, bodyOf(bytes));
  const source = storeSource(store);
  const open: ImportSource["open"] = async (target) => ({ ...await source.open(target), evidence });
  return { ...source, open };
}

async function read(store, versionId?: string) {
  using object = await store.open({ ...TARGET, versionId });
  return await bytesOf(object);
}

for (const [name, evidence] of Object.entries(PROOFS)) {
  Deno.test(`an object that contradicts its ${name} fails and is not stored`, async () => {
    const store = await openStore();
    const wrong = await importAll(await sourceOf(evidence, WRONG), store);
    assertEquals([wrong.code, wrong.lines[0]], [1, "one/k: its content is corrupt"]);
    assertEquals(await store.index.find(TARGET), undefined);
    for (const work of [/^imported 1 .*no problems/, /1 object already present: no problems/]) {
      assertMatch((await importAll(await sourceOf(evidence), store)).lines[0], work);
    }
  });
}

Deno.test("an object without evidence is never counted as verified", async () => {
  const sink = await openStore();
  const source = await sourceOf({ kind: "none", reason: "why", candidate: { hash: INFO.etag } });
  for (const _run of [1, 2]) {
    const { code, lines: [first, last] } = await importAll(source, sink);
    assertEquals([code, first], [0, "one/k: not verified: why"]);
    assertMatch(last, /not everything was verified \(1 verified, 1 not verified, /);
  }
});

Deno.test("a repeated import replaces wrong bytes under the right ETag, size and time", async () => {
  for (const evidence of [...Object.values(PROOFS), { kind: "self" } as const]) {
    for (const contentHash of [undefined, UNPROVEN]) {
      const store = await openStore();
      await store.restore({ ...INFO, meta: { ...META, contentHash } }, PARTS, bodyOf(WRONG));
      const { lines } = await importAll(await sourceOf(evidence), store);
      assertMatch(lines.join(), /^imported 1 object .*no problems/);
      assertEquals(await read(store), RIGHT);
      assertEquals(findContentHash(await store.head(TARGET)), PROOFS.hash.hash);
    }
  }
});

Deno.test("a wrong noncurrent copy fails, and does not hide the current version", async () => {
  const versionId = "1970-01-01T000001.000Z-000000000000";
  const store = await openStore("Enabled");
  await store.restore({ ...INFO, versionId }, PARTS, bodyOf(WRONG));
  await store.put({ ...TARGET, body: bodyOf(encode("newer")), finalize: () => META });
  const source = await sourceOf({ kind: "self" }, RIGHT, versionId);
  const { code, lines } = await importAll(source, store);
  assertEquals([code, await read(store)], [1, encode("newer")]);
  assertMatch(lines[0], /an earlier import stored it, but its content differs/);
});

Deno.test("--delete keeps an unversioned source's objects in a versioned bucket", async () => {
  const store = await openStore("Enabled");
  const { code } = await importAll(await sourceOf(PROOFS.hash), store, {
    deletes: true,
  });
  assertEquals([code, await read(store)], [0, RIGHT]);
});

Deno.test("a repeated import replaces other metadata under the same ETag, size and time", async () => {
  const store = await openStore();
  await store.restore({ ...INFO, meta: { ...META, user: { old: "1" } } }, PARTS, bodyOf(RIGHT));
  await importAll(await sourceOf(PROOFS.hash), store);
  assertEquals((await store.head(TARGET)).meta.user, {});
});
