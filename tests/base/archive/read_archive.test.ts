import { assertEquals, assertRejects } from "@std/assert";
import { packTar, type ParsedTarEntryWithData } from "modern-tar";
import { constants, gzipSync, zstdCompressSync } from "node:zlib";
import { decompress } from "../../../src/base/archive/decompress.ts";
import { readArchive } from "../../../src/base/archive/read_archive.ts";
import { S3Error } from "../../../src/base/errors.ts";
import { useMemoryBudget } from "../../support/stores/memory_budget.ts";

const MiB = 1024 * 1024;
const ENTRIES: readonly ParsedTarEntryWithData[] = [
  file("one", new Uint8Array(1000).fill(1)),
  file(`${"long/".repeat(40)}größe`, new Uint8Array(100_000).fill(2)),
  file("empty", new Uint8Array()),
];

function file(name: string, data: Uint8Array<ArrayBuffer>): ParsedTarEntryWithData {
  return { header: { name, size: data.length, type: "file" }, data };
}

async function namesOf(bytes: Uint8Array): Promise<string[]> {
  const names: string[] = [];
  for await (const { header, body } of readArchive(ReadableStream.from([bytes]), 5 * MiB)) {
    names.push(header.name);
    assertEquals((await new Response(body).bytes()).length, header.size);
  }
  return names;
}

async function codeOf(bytes: Uint8Array, bytesMax = 5 * MiB): Promise<string> {
  const entries = readArchive(ReadableStream.from([bytes]), bytesMax);
  return (await assertRejects(() => Array.fromAsync(entries, ({ body }) => body.cancel()), S3Error))
    .code;
}

const NAMES = ENTRIES.map(({ header }) => header.name);

Deno.test("an archive may be compressed and may lack the end marker", async () => {
  const plain = await packTar(ENTRIES);
  const packed = [plain, plain.subarray(0, -1024), gzipSync(plain), zstdCompressSync(plain)];
  for (const bytes of packed) assertEquals(await namesOf(bytes), NAMES);
});

Deno.test("an archive truncated inside an entry is rejected, compressed or not", async () => {
  const plain = await packTar(ENTRIES);
  const emptyAndEndBytes = 512 + 1024;
  for (const missing of [1, 511, 512, 513, 1024, 1025, 50_000, 100_400]) {
    const cut = plain.subarray(0, plain.length - emptyAndEndBytes - missing);
    assertEquals(await codeOf(cut), "InvalidRequest", String(missing));
  }
  for (const bytes of [gzipSync(plain), zstdCompressSync(plain)]) {
    const half = bytes.subarray(0, bytes.length / 2);
    assertEquals(await codeOf(half), "InvalidRequest");
  }
});

Deno.test("input that is not an archive is rejected", async () => {
  const text = new TextEncoder().encode("no archive at all. ".repeat(100));
  assertEquals(await codeOf(text), "InvalidRequest");
  const wrongSum = (await packTar(ENTRIES)).with(0, 0x41);
  assertEquals(await codeOf(wrongSum), "InvalidRequest");
  for (const magic of ["BZh9", "PK\x03\x04", "\xfd7zXZ\0"]) {
    const other = Uint8Array.from(magic, (char) => char.charCodeAt(0));
    assertEquals(await codeOf(other), "NotImplemented", magic);
  }
});

Deno.test("decompression stops at the size limit", async () => {
  const bomb = gzipSync(await packTar([file("zeros", new Uint8Array(20 * MiB))]));
  assertEquals(await codeOf(bomb, MiB), "EntityTooLarge");
});

Deno.test("corruption after much output is rejected, and does not hang", async () => {
  const plain = await packTar([file("zeros", new Uint8Array(4 * MiB))]);
  const params = { [constants.ZSTD_c_checksumFlag]: 1 };
  for (const bytes of [gzipSync(plain), zstdCompressSync(plain, { params })]) {
    bytes[bytes.length - 1] ^= 1;
    const chunks = decompress(ReadableStream.from([bytes]));
    await assertRejects(() => Array.fromAsync(chunks, ({ length }) => length));
  }
});

Deno.test("a Zstandard window is refused only if it would exceed the memory limit", async () => {
  /** Returns a frame without a content size, as from a pipe, with one run of zeros per block. */
  const frame = (windowLog: number, sizeMib: number): number[] => {
    const blocks = Array.from(
      { length: 8 * sizeMib },
      (_, n) => [n === 8 * sizeMib - 1 ? 3 : 2, 0, 16, 0],
    );
    return [0x28, 0xb5, 0x2f, 0xfd, 0, windowLog - 10 << 3, ...blocks.flat()];
  };
  const extract = async (limitMib: number, ...frames: number[][]): Promise<number> => {
    using _budget = useMemoryBudget(32 * MiB, limitMib * MiB);
    let size = 0;
    const input = ReadableStream.from([Uint8Array.from(frames.flat())]);
    for await (const chunk of decompress(input)) size += chunk.length;
    return size / MiB;
  };
  assertEquals(await extract(256, frame(27, 9)), 9);
  // This limit leaves 8 MiB, into which either the window or the output must fit.
  assertEquals(await extract(72, frame(23, 9)), 9);
  assertEquals(await extract(72, frame(27, 8)), 8);
  await assertRejects(() => extract(72, frame(27, 9)), S3Error, "without --long or --ultra");
  await assertRejects(() => extract(72, frame(23, 1), frame(27, 9)));
});

Deno.test("an input stream error is not reported as a corrupt archive", async () => {
  const plain = await packTar(ENTRIES);
  async function* failing() {
    yield await Promise.resolve(plain.subarray(0, 2000));
    throw new Error("the disk fell off");
  }
  await assertRejects(
    () => Array.fromAsync(readArchive(failing(), MiB), ({ body }) => body.cancel()),
    Error,
    "the disk fell off",
  );
});
