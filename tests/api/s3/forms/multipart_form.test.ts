import { assert, assertEquals, assertRejects } from "@std/assert";
import * as fc from "fast-check";
import { S3Error } from "../../../../src/base/errors.ts";
import { type Form, openForm } from "../../../../src/api/s3/forms/multipart_form.ts";
import { computeChecksum, limitBody } from "../../../../src/api/s3/incoming_body.ts";
import { checksumOf } from "../../../../src/base/hashes/checksum.ts";
import { LIMITS } from "../../../../src/base/limits.ts";
import { forEachChunk } from "../../../../src/store/hashed_body.ts";

const encoder = new TextEncoder();
const BOUNDARY = "----zs3Boundary7MA4YWxk";
const CONTENT_TYPE = `multipart/form-data; boundary=${BOUNDARY}`;

interface Part {
  readonly disposition: string;
  readonly body: Uint8Array;
}

const field = (name: string, value: string): Part => ({
  disposition: `form-data; name="${name}"`,
  body: encoder.encode(value),
});
const file = (body: Uint8Array, filename = "a.bin"): Part => ({
  disposition: `form-data; name="file"; filename="${filename}"`,
  body,
});

function concat(pieces: readonly (string | Uint8Array)[]): Uint8Array {
  const chunks = pieces.map((piece) => typeof piece === "string" ? encoder.encode(piece) : piece);
  const bytes = new Uint8Array(chunks.reduce((sum, chunk) => sum + chunk.length, 0));
  let end = 0;
  for (const chunk of chunks) {
    bytes.set(chunk, end);
    end += chunk.length;
  }
  return bytes;
}

function write(parts: readonly Part[], end = `--${BOUNDARY}--\r\n`): Uint8Array {
  const pieces = parts.flatMap(({ disposition, body }) => [
    `--${BOUNDARY}\r\nContent-Disposition: ${disposition}\r\n\r\n`,
    body,
    "\r\n",
  ]);
  return concat([...pieces, end]);
}

/** Splits the bytes at the given offsets, so that a boundary can span chunks. */
async function* cut(bytes: Uint8Array, places: readonly number[]): AsyncGenerator<Uint8Array> {
  const sorted = [...new Set(places.map((place) => place % (bytes.length + 1)))].sort((a, b) =>
    a - b
  );
  let start = 0;
  for (const place of [...sorted, bytes.length]) {
    yield await Promise.resolve(bytes.subarray(start, place));
    start = place;
  }
}

async function read(form: Form): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of form.file.body) chunks.push(chunk);
  return concat(chunks);
}

async function failure(bytes: Uint8Array, contentType = CONTENT_TYPE): Promise<string> {
  const error = await assertRejects(
    async () => await read(await openForm(contentType, cut(bytes, []))),
    S3Error,
  );
  return error.code;
}

// Fragments that resemble the start of a boundary are the likeliest to expose parser bugs.
const content = fc.array(
  fc.constantFrom("\r\n", "\r", "\n", "--", `\r\n--${BOUNDARY.slice(0, 9)}`, "-", "x", "\0"),
  { maxLength: 12 },
).map((pieces) => encoder.encode(pieces.join("")));

Deno.test("a form parses identically however it is chunked", async () => {
  await fc.assert(
    fc.asyncProperty(
      content,
      fc.string({ maxLength: 20 }),
      fc.array(fc.nat(600), { maxLength: 12 }),
      async (body, value, places) => {
        const bytes = write([field("Key", value), field("acl", "private"), file(body)]);
        const form = await openForm(CONTENT_TYPE, cut(bytes, places));
        assertEquals([...form.fields], [["key", value], ["acl", "private"]]);
        assertEquals(form.file.filename, "a.bin");
        assertEquals(await read(form), body);
      },
    ),
    { numRuns: 300 },
  );
});

Deno.test("a form is parsed when it arrives byte by byte", async () => {
  const body = encoder.encode(`a\r\n--${BOUNDARY.slice(0, -1)}\r\n`);
  const bytes = write([field("key", "k"), file(body)]);
  const form = await openForm(CONTENT_TYPE, cut(bytes, Array.from(bytes, (_, i) => i)));
  assertEquals(await read(form), body);
});

Deno.test("a form's chunk is returned for reuse only when nothing refers to it", async () => {
  const pieces = fc.array(content, { maxLength: 20 }).map(concat);
  let returned = 0;
  await fc.assert(
    fc.asyncProperty(
      pieces,
      fc.integer({ min: 1, max: 90 }),
      fc.nat(3),
      async (body, size, kept) => {
        const bytes = write([field("key", "k"), file(body), field("late", "x")]);
        const source = async function* () {
          for (let at = 0; at < bytes.length; at += size) {
            if ((yield bytes.slice(at, at + size))?.fill(0xff)) returned++;
          }
        };
        const form = await openForm(CONTENT_TYPE, source());
        const checked = computeChecksum(limitBody(form.file.body, body.length), "CRC32");
        const chunks = [];
        const isReused = () => chunks.length % 4 > kept;
        await forEachChunk(checked.body, (chunk) => {
          chunks.push(chunk);
          if (isReused()) chunks[chunks.length - 1] = Uint8Array.from(chunk);
        }, isReused);
        assertEquals(concat(chunks), body);
        assertEquals(checked.checksum().value, checksumOf("CRC32", body));
      },
    ),
  );
  assert(returned > 0);
});

Deno.test("the boundary is found at every offset, after bytes that resemble it", async () => {
  for (const boundary of ["-", "aaaa", "abab", "x".repeat(70)]) {
    const mark = `\r\n--${boundary}`;
    const filler = `${mark.slice(0, -1)}${mark.slice(1)}\r`.repeat(2);
    for (let length = 0; length <= filler.length; length++) {
      const body = `${filler.slice(0, length)}!`;
      const head = `--${boundary}\r\nContent-Disposition: form-data; name="file"\r\n\r\n`;
      const bytes = concat([head, body, `${mark}--`]);
      const form = await openForm(`multipart/form-data; boundary=${boundary}`, cut(bytes, []));
      assertEquals(await read(form), encoder.encode(body));
    }
  }
});

Deno.test("fields after the file and the epilogue are ignored", async () => {
  const body = encoder.encode("data");
  const bytes = concat([write([field("key", "k"), file(body), field("acl", "x")]), "epilogue"]);
  const form = await openForm(CONTENT_TYPE, cut(bytes, []));
  assertEquals(await read(form), body);
  assertEquals([...form.fields.keys()], ["key"]);
});

Deno.test("file names are unescaped as browsers write them", async () => {
  const table: readonly (readonly [string, string | undefined])[] = [
    ['form-data; name="file"; filename="a b.txt"', "a b.txt"],
    ['form-data; name="file"; filename="ä€.txt"', "ä€.txt"],
    ['form-data; name="file"; filename="a%22b.txt"', 'a"b.txt'],
    ['form-data; name="file"; filename="a\\"b.txt"', 'a"b.txt'],
    ['form-data; name="file"; filename="C:\\dir\\a.txt"', "C:\\dir\\a.txt"],
    ['form-data; filename="; name=key"; name="file"', "; name=key"],
    ["form-data; name=file; filename=a.txt", "a.txt"],
    ['FORM-DATA; NAME="file"', undefined],
  ];
  for (const [disposition, filename] of table) {
    const bytes = write([{ disposition, body: new Uint8Array(0) }]);
    const form = await openForm(CONTENT_TYPE, cut(bytes, []));
    assertEquals(form.file.filename, filename, disposition);
    assertEquals((await read(form)).length, 0);
  }
});

Deno.test("the boundary may be quoted and appear anywhere in Content-Type", async () => {
  const bytes = write([file(encoder.encode("x"))]);
  const types = [
    `multipart/form-data; boundary="${BOUNDARY}"`,
    `Multipart/Form-Data; charset=utf-8; boundary=${BOUNDARY}`,
    `multipart/form-data;boundary=${BOUNDARY}; charset=utf-8`,
  ];
  for (const type of types) {
    assertEquals((await read(await openForm(type, cut(bytes, [])))).length, 1, type);
  }
});

Deno.test("malformed forms are rejected", async () => {
  const good = write([field("key", "k"), file(encoder.encode("data"))]);
  const table: readonly (readonly [string, Uint8Array, string, string?])[] = [
    ["no boundary in the type", good, "MalformedPOSTRequest", "multipart/form-data"],
    ["another type", good, "PreconditionFailed", `text/plain; boundary=${BOUNDARY}`],
    ["nothing at all", new Uint8Array(0), "MalformedPOSTRequest"],
    [
      "a long preamble",
      concat(["x".repeat(LIMITS.postFieldsBytesMax), "\r\n", good]),
      "MaxPostPreDataLengthExceeded",
    ],
    ["cut in the fields", good.subarray(0, 60), "MalformedPOSTRequest"],
    ["cut in the file", good.subarray(0, good.length - 40), "MalformedPOSTRequest"],
    ["cut in the last boundary", good.subarray(0, good.length - 4), "MalformedPOSTRequest"],
    [
      "junk after a boundary",
      write([field("key", "k")], `--${BOUNDARY}xx`),
      "MalformedPOSTRequest",
    ],
    ["no file", write([field("key", "k")]), "InvalidArgument"],
    ["a field twice", write([field("key", "k"), field("KEY", "l"), file(good)]), "InvalidArgument"],
    ["no name", write([{ disposition: "form-data", body: good }]), "MalformedPOSTRequest"],
    [
      "another disposition",
      write([{ disposition: 'attachment; name="file"', body: good }]),
      "MalformedPOSTRequest",
    ],
    [
      "a field that isn't UTF-8",
      write([{ disposition: 'form-data; name="key"', body: Uint8Array.of(0xff) }]),
      "MalformedPOSTRequest",
    ],
    [
      "long fields",
      write([field("key", "k".repeat(LIMITS.postFieldsBytesMax)), file(good)]),
      "MaxPostPreDataLengthExceeded",
    ],
    [
      "a header that doesn't end",
      concat([`--${BOUNDARY}\r\nX: `, "y".repeat(LIMITS.postFieldsBytesMax + 100)]),
      "MaxPostPreDataLengthExceeded",
    ],
    [
      "many fields after the file",
      write([
        file(encoder.encode("data")),
        field("x", "x".repeat(LIMITS.postFieldsBytesMax)),
      ]),
      "MaxPostPreDataLengthExceeded",
    ],
    [
      "a long epilogue",
      concat([good, "x".repeat(LIMITS.postFieldsBytesMax)]),
      "MaxPostPreDataLengthExceeded",
    ],
  ];
  for (const [what, bytes, code, type] of table) {
    assertEquals(await failure(bytes, type), code, what);
  }
});

Deno.test("disposing of a form releases the body, however much was read", async () => {
  let openBodies = 0;
  async function* watched(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
    openBodies++;
    try {
      yield* cut(bytes, [1000, 2000, 3000]);
    } finally {
      openBodies--;
    }
  }
  const bytes = write([file(new Uint8Array(100_000))]);
  {
    await using _form = await openForm(CONTENT_TYPE, watched(bytes));
    assertEquals(openBodies, 1);
  }
  assertEquals(openBodies, 0);
  const form = await openForm(CONTENT_TYPE, watched(bytes));
  for await (const _ of form.file.body) break;
  assertEquals(openBodies, 0);
  const bad = concat([`--${BOUNDARY}junk`, bytes]);
  await assertRejects(() => openForm(CONTENT_TYPE, watched(bad)), S3Error);
  assertEquals(openBodies, 0);
});
