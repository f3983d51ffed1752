/** Tests the bodies that are read in one call instead of chunk by chunk. */

import { assertEquals, assertRejects } from "@std/assert";
import { type BodyOptions, openPayload } from "../../../src/api/auth/body/payload.ts";
import { S3Error } from "../../../src/base/errors.ts";
import { openIncomingRequest } from "../../../src/base/http/incoming_request.ts";
import { LIMITS } from "../../../src/base/limits.ts";
import {
  bytesOf,
  CRC32,
  crc32Of,
  decoded,
  readText,
  signedAs,
  streamOf,
  UNSIGNED_TRAILER,
  unsignedFrames,
} from "./payload_support.ts";
import { sha256Hex } from "./support.ts";

interface Upload extends BodyOptions {
  readonly headers: Record<string, string>;
  readonly mode?: string;
  readonly bytes?: () => Promise<Uint8Array>;
}

/** Reads a PUT whose stream and `bytes` method both deliver `text`, and reports which was used. */
async function read(text: string, { headers, mode, bytes, ...options }: Upload) {
  const used: string[] = [];
  const request = openIncomingRequest({
    method: "PUT",
    url: "http://localhost/bucket/key",
    headers: new Headers(headers),
    get body() {
      used.push("stream");
      return streamOf([bytesOf(text)]);
    },
    bytes() {
      used.push("bytes");
      return bytes?.() ?? Promise.resolve(bytesOf(text));
    },
  }, "0123456789ABCDEF");
  return { text: await readText(openPayload(request, signedAs(mode), options)), used };
}

const lengthOf = (length: number) => ({ "content-length": String(length) });

async function assertFails(code: string, text: string, upload: Upload) {
  assertEquals((await assertRejects(() => read(text, upload), S3Error)).code, code);
}

Deno.test("only a short body with a declared length is read in one call", async () => {
  const max = LIMITS.shortBodyBytesMax;
  const idleMsMax = LIMITS.bodyIdleMsMax / 2;
  const cases: [number, Upload, string][] = [
    [0, { headers: lengthOf(0) }, "bytes"],
    [max, { headers: lengthOf(max) }, "bytes"],
    [max + 1, { headers: lengthOf(max + 1) }, "stream"],
    [max / 2, { headers: lengthOf(max / 2), idleMsMax }, "bytes"],
    [max / 2 + 1, { headers: lengthOf(max / 2 + 1), idleMsMax }, "stream"],
    [5, { headers: { "transfer-encoding": "chunked" } }, "stream"],
    [5, { headers: lengthOf(5), signal: new AbortController().signal }, "stream"],
    // HTTP/2 can deliver any amount of data without either header.
    [0, { headers: {} }, "stream"],
  ];
  for (const [length, upload, way] of cases) {
    const text = "x".repeat(length);
    assertEquals(await read(text, upload), { text, used: [way] });
  }
});

Deno.test("a short body is decoded and verified like a streamed one", async () => {
  const framed = unsignedFrames(["ab", "c"], `${CRC32}:${crc32Of("abc")}\r\n`);
  const headers = decoded(3, { ...lengthOf(framed.length), "x-amz-trailer": CRC32 });
  const upload = { headers, mode: UNSIGNED_TRAILER };
  assertEquals(await read(framed, upload), { text: "abc", used: ["bytes"] });
  await assertFails("BadDigest", framed.replace("ab", "xy"), upload);
  const mode = sha256Hex("abc");
  await assertFails("XAmzContentSHA256Mismatch", "abd", { headers: lengthOf(3), mode });
});

Deno.test("a short body fails if it has the wrong length or the client disconnects", async () => {
  await assertFails("IncompleteBody", "ab", { headers: lengthOf(3) });
  await assertFails("IncompleteBody", "abcd", { headers: lengthOf(3) });
  const bytes = () => Promise.reject(new Error("connection reset"));
  await assertFails("IncompleteBody", "abc", { headers: lengthOf(3), bytes });
});

Deno.test("a stalled short body times out, and a later disconnect is ignored", async () => {
  const pending = Promise.withResolvers<Uint8Array>();
  const upload = { headers: lengthOf(1), idleMsMax: 10, bytes: () => pending.promise };
  await assertFails("RequestTimeout", "a", upload);
  pending.reject(new Error("connection reset"));
});
