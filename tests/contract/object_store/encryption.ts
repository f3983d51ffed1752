/** Tests that encrypted objects behave like other objects, but are readable only with their key. */

import { assertEquals, assertNotEquals } from "@std/assert";
import { S3Error } from "../../../src/base/errors.ts";
import type { KeyAddress, ObjectStore } from "../../../src/store/object_store.ts";
import type { CustomerKey, EncryptionRequest } from "../../../src/store/encryption/encryption.ts";
import {
  assertBytes,
  assertCode,
  assertSameInfo,
  at,
  bodyOf,
  breakingBody,
  BUCKET,
  bytesOf,
  createBucket,
  joined,
  md5Of,
  MiB,
  pattern,
  PLAIN_META,
  put,
  type Suite,
  targetOf,
  WHOLE_LIST,
} from "./support.ts";

const AES: EncryptionRequest = { kind: "AES256" };
const KMS: EncryptionRequest = { kind: "aws:kms", context: "e30=", usesBucketKey: true };
const CUSTOMER = customer(1);
const KINDS = { AES, KMS, CUSTOMER };

export function encryptionTests(suite: Suite): void {
  suite.testInBucket("one encrypted part makes the whole object encrypted", async (store) => {
    const bodies = [pattern(5 * MiB, 1), pattern(5 * MiB + 7, 2), pattern(70_000, 3)];
    const init = { ...at("mixed"), initiator: undefined, meta: PLAIN_META, checksum: undefined };
    const target = targetOf(await store.createUpload(init));
    for (const [index, bytes] of bodies.entries()) {
      const part = { number: index + 1, body: bodyOf(bytes), finalize: () => undefined };
      const mustEncrypt = index > 0;
      const info = await store.putPart({ ...target, ...part, sizeHint: bytes.length, mustEncrypt });
      assertEquals([info.etag, info.stored !== undefined], [md5Of(bytes), mustEncrypt]);
    }
    const { parts } = await store.listParts(target, 0, 10);
    assertEquals(parts.map(({ etag }) => etag), bodies.map(md5Of));
    const info = await store.completeUpload({ ...target, parts });
    assertEquals([info.meta.encryption?.kind, info.size], ["AES256", joined(bodies).length]);
    assertSameInfo(await store.completeUpload({ ...target, parts }), info);
    assertBytes(await read(store, at("mixed"), AES), joined(bodies));
  }, "encryption");

  suite.testInBucket("a default encryption applies to every later commit", async (store) => {
    for (const size of [10, 300_000]) {
      const setDefault = (encryption) => store.updateBucket(BUCKET, { settings: { encryption } });
      await setDefault(null);
      const bytes = pattern(size, 1);
      const body = (async function* () {
        yield bytes;
        await setDefault(JSON.stringify({ standard: AES }));
      })();
      const info = await store.put({
        ...at("k"),
        body,
        sizeHint: size,
        finalize: () => PLAIN_META,
      });
      assertEquals([info.meta.encryption?.kind, info.etag], ["AES256", md5Of(bytes)]);
      assertBytes(await read(store, at("k"), AES), bytes);
    }
  }, "internals");

  for (const [name, encryption] of Object.entries(KINDS)) {
    suite.testInBucket(
      `${name}: objects of any size can be read whole and in ranges`,
      async (store) => {
        for (const size of [0, 1, 65_536, 65_537, 300_000, 3 * MiB + 1]) {
          const body = pattern(size, size + 1);
          const info = await put(store, `of ${size}`, body, { encryption, sizeHint: size });
          assertEquals(info.size, size);
          assertEquals(info.etag === md5Of(body), encryption.kind === "AES256");
          assertSameInfo(await store.head(at(`of ${size}`)), info);
          assertBytes(await read(store, at(`of ${size}`), encryption), body);
          if (size === 0) continue;
          const start = Math.floor(size / 3);
          using object = await store.open(at(`of ${size}`), keyOf(encryption));
          assertBytes(await bytesOf(object, { start, end: size - 1 }), body.subarray(start));
        }
        const { entries } = await store.list(BUCKET, WHOLE_LIST);
        for (
          const object of entries.flatMap((entry) => entry.kind === "object" ? entry.object : [])
        ) {
          const { size, etag } = await store.head(object);
          assertEquals([object.size, object.etag], [size, etag]);
        }
        assertEquals(entries.length, 6);
      },
      "encryption",
    );

    suite.testInBucket(`${name}: a multipart upload can be read back`, async (store) => {
      const init = { ...at("a"), initiator: "minioadmin", meta: PLAIN_META, checksum: undefined };
      const upload = await store.createUpload(init, encryption);
      const parts = [pattern(5 * MiB, 1), pattern(5 * MiB, 2), pattern(70_000, 3)];
      const putPart = (number: number, body: Uint8Array) =>
        store.putPart({
          ...targetOf(upload),
          number,
          body: bodyOf(body),
          sizeHint: body.length,
          finalize: () => undefined,
          ...customerKeyOf(encryption),
        });
      await putPart(2, pattern(6 * MiB, 9));
      const completed = [];
      for (const [index, body] of parts.entries()) {
        const number = 2 * index + 2;
        const { etag, size } = await putPart(number, body);
        assertEquals(size, body.length);
        assertEquals(etag === md5Of(body), encryption.kind === "AES256");
        completed.push({ number, etag });
      }
      const listed = await store.listParts(targetOf(upload), 0, 10);
      assertEquals(listed.parts.map(({ size }) => size), parts.map(({ length }) => length));
      const request = { ...targetOf(upload), parts: completed };
      const info = await store.completeUpload(request);
      assertSameInfo(await store.completeUpload(request), info);
      const whole = joined(parts);
      assertEquals([info.size, info.partCount], [whole.length, 3]);
      assertBytes(await read(store, at("a"), encryption), whole);
      using object = await store.open(at("a"), keyOf(encryption));
      const range = { start: 5 * MiB - 10, end: 10 * MiB + 10 };
      assertBytes(await bytesOf(object, range), whole.subarray(range.start, range.end + 1));
      const found = await store.findParts(at("a"));
      assertEquals(found?.map(({ size }) => size), parts.map(({ length }) => length));
    }, "encryption");
  }

  suite.testInBucket("a copy can change from any encryption to any other", async (store) => {
    const kinds = { ...KINDS, OTHER: customer(2), PLAIN: undefined };
    for (const size of [1000, 200_000]) {
      const body = pattern(size);
      for (const [from, encryption] of Object.entries(kinds)) {
        await put(store, from, body, { ...(encryption && { encryption }) });
        for (const [to, wanted] of Object.entries(kinds)) {
          const copy = await store.copy({
            from: at(from),
            to: at(`${from} as ${to}`),
            plan: () => ({ meta: PLAIN_META, checksum: "keep" }),
            ...(wanted && { encryption: wanted }),
            ...(encryption?.kind === "customer" && { sourceKey: encryption.key }),
          });
          // A copy of an object encrypted with a master key stays encrypted.
          const staysEncrypted = from === "AES" || from === "KMS";
          const kind = wanted?.kind ?? (staysEncrypted ? "AES256" : undefined);
          assertEquals([copy.size, copy.meta.encryption?.kind], [size, kind]);
          assertBytes(await read(store, at(`${from} as ${to}`), wanted), body);
        }
      }
    }
  }, "encryption");

  suite.testInBucket("the metadata of an encrypted object can be replaced", async (store) => {
    for (const encryption of [AES, KMS]) {
      const body = pattern(200_000);
      await put(store, "a", body, { encryption });
      const meta = { ...PLAIN_META, user: { a: "1" } };
      const copy = await store.copy({
        from: at("a"),
        to: at("a"),
        plan: () => ({ meta, checksum: "keep" }),
      });
      assertEquals([copy.meta.user, copy.meta.encryption?.kind], [{ a: "1" }, "AES256"]);
      await store.update(at("a"), { tags: { b: "2" } });
      assertEquals((await store.head(at("a"))).meta.tags, { b: "2" });
      assertBytes(await read(store, at("a"), encryption), body);
    }
  }, "encryption");

  suite.testInBucket("an SSE-C object can be read only with its own key", async (store) => {
    await put(store, "secret", "text", { encryption: CUSTOMER });
    await put(store, "plain", "text");
    await put(store, "aes", "text", { encryption: AES });
    await assertCode(store.open(at("secret")), "InvalidRequest");
    await assertCode(store.open(at("secret"), customer(2).key), "AccessDenied");
    for (const key of ["plain", "aes"]) {
      await assertCode(store.open(at(key), CUSTOMER.key), "InvalidRequest");
    }
    const plan = () => ({ meta: PLAIN_META, checksum: "keep" } as const);
    const copy = { from: at("secret"), to: at("copy"), plan };
    await assertCode(store.copy(copy), "InvalidRequest");
    await assertCode(store.copy({ ...copy, encryption: CUSTOMER }), "InvalidRequest");
    await assertCode(store.copy({ ...copy, sourceKey: customer(2).key }), "AccessDenied");
    await assertCode(store.head(at("copy")), "NoSuchKey");
  }, "encryption");

  suite.testInBucket("a failed encrypted write changes nothing", async (store) => {
    await put(store, "a", "old");
    const unknown: EncryptionRequest = { kind: "aws:kms", keyName: "nobody-has-it" };
    await assertCode(put(store, "a", "new", { encryption: unknown }), "KMS.NotFoundException");
    const broken = breakingBody(new S3Error("IncompleteBody"), [pattern(200_000)]);
    await assertCode(put(store, "a", broken, { encryption: AES }), "IncompleteBody");
    assertBytes(await read(store, at("a")), new TextEncoder().encode("old"));
  }, "encryption");

  suite.testInBucket(
    "a bucket's encryption configuration applies to new objects",
    async (store) => {
      await createBucket(store, "other");
      await put(store, "before", "text");
      await store.updateBucket(BUCKET, {
        settings: { encryption: JSON.stringify({ standard: AES }) },
      });
      const kindOf = async (key: string) => (await store.head(at(key))).meta.encryption?.kind;
      await put(store, "a", "text");
      await put(store, "b", "text", { encryption: CUSTOMER });
      await store.copy({
        from: at("before"),
        to: at("c"),
        plan: () => ({ meta: PLAIN_META, checksum: "keep" }),
      });
      assertEquals(
        [await kindOf("before"), await kindOf("a"), await kindOf("b"), await kindOf("c")],
        [undefined, "AES256", "customer", "AES256"],
      );
      await store.updateBucket(BUCKET, { settings: { encryption: null } });
      await put(store, "d", "text");
      assertEquals(await kindOf("d"), undefined);
    },
    "encryption",
  );

  suite.testInBucket("versions of one key can use different encryption keys", async (store) => {
    await store.updateBucket(BUCKET, { versioning: "Enabled" });
    const versions = [];
    for (const [index, encryption] of [AES, undefined, CUSTOMER, KMS].entries()) {
      const body = pattern(100_000, index + 1);
      const info = await put(store, "a", body, { ...(encryption && { encryption }) });
      versions.push({ info, body, encryption });
    }
    for (const { info, body, encryption } of versions) {
      assertBytes(await read(store, info, encryption), body);
    }
    const { versionId = "" } = versions.at(-1)?.info ?? {};
    await store.delete({ ...at("a"), versionId });
    assertEquals((await store.head(at("a"))).meta.encryption?.kind, "customer");
    assertBytes(await read(store, at("a"), CUSTOMER), pattern(100_000, 3));
    assertNotEquals(versions[0]?.info.meta.encryption, versions[3]?.info.meta.encryption);
  }, "encryption");
}

function customer(byte: number): Extract<EncryptionRequest, { kind: "customer" }> {
  const bytes = new Uint8Array(32).fill(byte);
  return { kind: "customer", key: { bytes, md5: `md5 of ${byte}` } };
}

function keyOf(encryption: EncryptionRequest | undefined): CustomerKey | undefined {
  return encryption?.kind === "customer" ? encryption.key : undefined;
}

function customerKeyOf(encryption: EncryptionRequest): { customerKey?: CustomerKey } {
  return encryption.kind === "customer" ? { customerKey: encryption.key } : {};
}

async function read(store: ObjectStore, target: KeyAddress, encryption?: EncryptionRequest) {
  using object = await store.open(target, keyOf(encryption));
  return await bytesOf(object);
}
