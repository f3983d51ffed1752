/** Tests that every range decrypts correctly, and that modified ciphertext is never returned. */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { concat } from "@std/bytes/concat";
import { encryptBody } from "../../../src/store/encryption/encrypt_body.ts";
import {
  CHUNK_BYTES,
  encryptedSize,
  type PlainPart,
  TRAILER_BYTES,
} from "../../../src/store/encryption/chunk_format.ts";
import { encodeTrailer, findParts } from "../../../src/store/encryption/trailer.ts";
import { DamagedBytes, decryptRange } from "../../../src/store/encryption/decrypt_range.ts";
import { openBodyMd5 } from "../../../src/base/hashes/body_md5.ts";
import { openChunkStream, preloadBody, READS_MAX } from "../../../src/base/http/chunk_stream.ts";
import { forEachChunk } from "../../../src/store/hashed_body.ts";
import type { ByteRange } from "../../../src/store/object_store.ts";
import { md5, patternBytes } from "../../support/bytes.ts";

const CHUNK_EXTRA = 28;
const OBJECT_KEY = { kind: "AES256", keyId: "a".repeat(64), wrappedKey: "w".repeat(80) } as const;

const key = newKey();
const empty = new Uint8Array();

for (const size of [0, 1, CHUNK_BYTES - 1, CHUNK_BYTES, CHUNK_BYTES + 1, 3 * CHUNK_BYTES + 7]) {
  Deno.test(`ranges at every boundary of ${size} encrypted bytes decrypt correctly`, async () => {
    const bytes = patternBytes(size);
    const stored = await seal(bytes);
    assertEquals(stored.length, encryptedSize(size));
    const parts = [{ number: 1, size }];
    assertSame(await read(parts, { start: 0, end: size - 1 }, stored), bytes);
    const borders = [
      0,
      1,
      CHUNK_BYTES - 1,
      CHUNK_BYTES,
      CHUNK_BYTES + 1,
      2 * CHUNK_BYTES,
      size - 1,
    ];
    for (const start of borders) {
      for (const end of borders) {
        if (start < 0 || start > end || end >= size) continue;
        assertSame(await read(parts, { start, end }, stored), bytes.subarray(start, end + 1));
      }
    }
  });
}

Deno.test("the sizes in which a body arrives do not change what is stored", async () => {
  for (const size of [9 * CHUNK_BYTES, 9 * CHUNK_BYTES + 1]) {
    const bytes = patternBytes(size);
    for (const step of [CHUNK_BYTES, CHUNK_BYTES + 1, 4 * CHUNK_BYTES, size]) {
      const stored = await seal(bytes, 1, key, step);
      assertSame(await read([{ number: 1, size }], { start: 0, end: size - 1 }, stored), bytes);
    }
  }
});

Deno.test("a range is complete if the first read ends inside a chunk", async () => {
  const size = 7 * CHUNK_BYTES;
  const bytes = patternBytes(size);
  const stream = open([{ number: 1, size }], { start: 100, end: size - 1 }, await seal(bytes));
  const body = await preloadBody(stream, size - 100);
  assertSame(await new Response(body).bytes(), bytes.subarray(100));
});

Deno.test("stalled readers hold no bytes that they were not sent, and read in turns", async () => {
  const size = 20 * CHUNK_BYTES;
  const bytes = patternBytes(size);
  const stored = await seal(bytes);
  const reads = { now: 0, most: 0 };
  const clients = Array.from({ length: 3 * READS_MAX }, () => {
    const client = { storedAt: 0, reader: undefined };
    const source = {
      size: stored.length - TRAILER_BYTES,
      async read(buffer) {
        reads.most = Math.max(reads.most, ++reads.now);
        await Promise.resolve();
        reads.now--;
        buffer.set(stored.subarray(client.storedAt, client.storedAt += buffer.length));
        return buffer.length;
      },
      close() {},
    };
    const whole = { start: 0, end: size - 1 };
    client.reader = decryptRange(
      object([{ number: 1, size }]),
      whole,
      () => openChunkStream(source),
    )
      .getReader();
    return client;
  });
  await Promise.all(clients.map(async (client) => {
    const { value } = await client.reader.read();
    assertEquals([value.length, client.storedAt], [CHUNK_BYTES, CHUNK_BYTES + CHUNK_EXTRA]);
  }));
  assertEquals(reads.most, READS_MAX);
  assertSame(await read([{ number: 1, size }], { start: 0, end: size - 1 }, stored), bytes);
  for (const { reader } of clients) await reader.cancel();
});

Deno.test("ranges can span parts with any part numbers", async () => {
  const sizes = [CHUNK_BYTES, CHUNK_BYTES + 5, 10, 0];
  const parts = sizes.map((size, index) => ({ number: 3 * index + 2, size }));
  const plain = parts.map(({ number, size }) => patternBytes(size, number));
  const stored = concat(
    await Promise.all(parts.map(({ number }, index) => seal(plain[index] ?? empty, number))),
  );
  const whole = concat(plain);
  const borders = [0, 1, CHUNK_BYTES - 1, CHUNK_BYTES, 2 * CHUNK_BYTES, whole.length - 11];
  for (const start of borders) {
    for (const end of [...borders, whole.length - 10, whole.length - 1]) {
      if (start > end) continue;
      assertSame(await read(parts, { start, end }, stored), whole.subarray(start, end + 1));
    }
  }
});

Deno.test("a range reads only the chunks that it touches", async () => {
  const size = 5 * CHUNK_BYTES;
  const stored = await seal(patternBytes(size));
  const asked: ByteRange[] = [];
  const range = { start: CHUNK_BYTES + 1, end: 2 * CHUNK_BYTES };
  const stream = decryptRange(object([{ number: 1, size }]), range, (range) => {
    asked.push(range);
    return stored.slice(range.start, range.end + 1);
  });
  assertEquals((await new Response(stream).bytes()).length, CHUNK_BYTES);
  const chunk = CHUNK_BYTES + CHUNK_EXTRA;
  assertEquals(asked, [{ start: chunk, end: 3 * chunk - 1 }]);
});

Deno.test("changing any byte of a chunk is detected", async () => {
  for (const size of [0, 50]) {
    const stored = await seal(patternBytes(size));
    const parts = [{ number: 1, size }];
    for (let at = 0; at < stored.length - TRAILER_BYTES; at++) {
      const changed = stored.slice();
      changed[at] = (changed[at] ?? 0) ^ 1;
      await assertDamaged(parts, changed, `byte ${at} of ${size}`);
    }
  }
});

Deno.test("a moved, missing or foreign chunk is detected", async () => {
  const size = 3 * CHUNK_BYTES;
  const parts = [{ number: 1, size }];
  const stored = await seal(patternBytes(size));
  const chunk = CHUNK_BYTES + CHUNK_EXTRA;
  const [a = empty, b = empty, c = empty] = [0, 1, 2].map((index) =>
    stored.subarray(index * chunk, (index + 1) * chunk)
  );
  const others = await seal(patternBytes(size), 1, newKey());
  const ofOtherPart = await seal(patternBytes(size), 2);
  const cases = {
    "swapped": [b, a, c],
    "repeated": [a, a, c],
    "cut after a chunk": [a, b],
    "cut in a chunk": [a, b, c.subarray(0, 100)],
    "without the first one": [b, c],
    "the last one from another object": [a, b, others.subarray(2 * chunk, 3 * chunk)],
    "the last one from another part": [a, b, ofOtherPart.subarray(2 * chunk, 3 * chunk)],
  };
  for (const [what, chunks] of Object.entries(cases)) {
    await assertDamaged(parts, concat(chunks), what);
  }
  // The size in the index may be wrong too. The last-chunk flag detects truncation and extension.
  await assertDamaged([{ number: 1, size: 2 * CHUNK_BYTES }], stored, "shorter");
  await assertDamaged([{ number: 1, size: 4 * CHUNK_BYTES }], concat([a, b, c, c]), "longer");
});

Deno.test("the data before a damaged chunk is returned, followed by an error", async () => {
  const size = 20 * CHUNK_BYTES;
  const bytes = patternBytes(size);
  const stored = await seal(bytes);
  const at = 12 * (CHUNK_BYTES + CHUNK_EXTRA) + 100;
  stored[at] = (stored[at] ?? 0) ^ 1;
  const got: Uint8Array[] = [];
  const range = { start: 0, end: size - 1 };
  await assertRejects(async () => {
    for await (const chunk of open([{ number: 1, size }], range, stored)) got.push(chunk);
  }, DamagedBytes);
  assertSame(concat(got), bytes.subarray(0, 12 * CHUNK_BYTES));
});

Deno.test("cancelling a read releases the source", async () => {
  for (const readsFirst of [false, true]) {
    let isReleased = false;
    const size = 3 * CHUNK_BYTES;
    const stored = await seal(patternBytes(size));
    const source = new ReadableStream({
      pull: (controller) => controller.enqueue(stored),
      cancel: () => void (isReleased = true),
    });
    const range = { start: 0, end: size - 1 };
    const reader = decryptRange(object([{ number: 1, size }]), range, () => source).getReader();
    if (readsFirst) await reader.read();
    await reader.cancel();
    assert(isReleased);
  }
});

Deno.test("the parts of stored bytes are found without an index", async () => {
  const sizes = [CHUNK_BYTES, 10, 0];
  const stored = concat(
    await Promise.all(sizes.map((size, index) => seal(patternBytes(size), index + 4))),
  );
  const readAt = (bytes: Uint8Array) => (at: number, size: number) => bytes.slice(at, at + size);
  assertEquals(
    findParts(stored.length, readAt(stored)),
    sizes.map((size, index) => ({ key: OBJECT_KEY, number: index + 4, size })),
  );
  for (const other of [stored.slice(1), stored.slice(0, -1), patternBytes(1000), empty]) {
    assertEquals(findParts(other.length, readAt(other)), undefined);
  }
});

function newKey(): Uint8Array {
  return crypto.getRandomValues(new Uint8Array(32));
}

/** Encrypts the bytes, fed in pieces that are not aligned with chunks. */
async function seal(
  bytes: Uint8Array,
  part = 1,
  sealing = key,
  step = 50_000,
): Promise<Uint8Array<ArrayBuffer>> {
  async function* pieces() {
    for (let at = 0; at < bytes.length; at += step) {
      yield await Promise.resolve(bytes.subarray(at, at + step));
    }
  }
  using hash = openBodyMd5(undefined, undefined);
  const sealed = encryptBody(pieces(), sealing, part, (size) => {
    assertEquals(size, bytes.length);
    return encodeTrailer(OBJECT_KEY, { number: part, size });
  }, hash);
  const chunks: Uint8Array[] = [];
  await forEachChunk(
    sealed,
    (chunk) => Promise.resolve(void chunks.push(chunk.slice())),
    () => true,
  );
  assertEquals(await hash.digest(), md5(bytes));
  return concat(chunks);
}

function object(parts: readonly PlainPart[]) {
  return { name: "the object", parts, key };
}

/** Decrypts a range, with the stored bytes supplied in pieces of a different size. */
function open(parts: readonly PlainPart[], range: ByteRange, stored: Uint8Array<ArrayBuffer>) {
  return decryptRange(object(parts), range, ({ start, end }) => {
    const wanted = stored.slice(start, end + 1);
    const pieces = Array.from(
      { length: Math.ceil(wanted.length / 100_000) },
      (_, index) => wanted.slice(index * 100_000, (index + 1) * 100_000),
    );
    return ReadableStream.from(pieces);
  });
}

function read(parts: readonly PlainPart[], range: ByteRange, stored: Uint8Array<ArrayBuffer>) {
  return new Response(open(parts, range, stored)).bytes();
}

async function assertDamaged(
  parts: readonly PlainPart[],
  stored: Uint8Array<ArrayBuffer>,
  what: string,
): Promise<void> {
  const size = parts.reduce((sum, part) => sum + part.size, 0);
  await assertRejects(
    () => read(parts, { start: 0, end: size - 1 }, stored),
    undefined,
    what,
  );
}

function assertSame(actual: Uint8Array, expected: Uint8Array): void {
  assertEquals([actual.length, md5(actual)], [expected.length, md5(expected)]);
}
