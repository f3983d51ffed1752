import { assert, assertEquals, assertRejects } from "@std/assert";
import { S3Error } from "../../../src/base/errors.ts";
import { openIncomingRequest } from "../../../src/base/http/incoming_request.ts";
import { type Log, silentLog } from "../../../src/base/log.ts";
import { slowXmlReply } from "../../../src/api/s3/slow_reply.ts";
import type { Reply } from "../../../src/api/protocol/reply.ts";
import { XML_DECLARATION, xmlDocument, xmlReply } from "../../../src/api/protocol/xml.ts";

const request = openIncomingRequest(new Request("http://h/b/k?uploadId=u"), "0123456789ABCDEF");
const call = { request, services: { log: silentLog } };
const document = xmlDocument("Result", { ETag: "e" });
const noHeaders = () => ({});
const decoder = new TextDecoder();
/** Sends the status almost immediately, and a heartbeat on nearly every turn of the event loop. */
const BEAT_MS = 1;

function readerOf({ body }: Response): ReadableStreamDefaultReader<Uint8Array> {
  if (body === null) throw new Error("the reply has no body");
  return body.getReader();
}

/** Reads `count` chunks. */
async function readChunks(
  reader: ReadableStreamDefaultReader<Uint8Array>,
  count: number,
): Promise<string[]> {
  const chunks: string[] = [];
  while (chunks.length < count) {
    const { value, done } = await reader.read();
    if (done) break;
    chunks.push(decoder.decode(value));
  }
  return chunks;
}

Deno.test("work that finishes within the grace period gets an ordinary response", async () => {
  const response = (await slowXmlReply(Promise.resolve(xmlReply(document)), call, [], noHeaders))
    .toResponse();
  assertEquals(response.status, 200);
  assertEquals(await response.text(), document);
});

Deno.test("work that fails within the grace period keeps its error status", async () => {
  const work = Promise.reject(new S3Error("NoSuchUpload"));
  const reply = slowXmlReply(work, call, [], noHeaders);
  assertEquals((await assertRejects(() => reply, S3Error)).code, "NoSuchUpload");
});

Deno.test("slow work is answered with whitespace followed by the result", async () => {
  const { promise, resolve } = Promise.withResolvers<Reply>();
  const reply = await slowXmlReply(promise, call, [], noHeaders, BEAT_MS);
  assert(reply.pending === promise, "the statistics can wait for the outcome");
  const response = reply.toResponse();
  assertEquals([response.status, response.headers.get("content-type")], [200, "application/xml"]);
  const reader = readerOf(response);
  assertEquals(await readChunks(reader, 3), [XML_DECLARATION, " ", " "]);
  resolve(xmlReply(document));
  const rest = (await readChunks(reader, Infinity)).join("");
  assertEquals(XML_DECLARATION + rest.trimStart(), document);
});

Deno.test("a late error is sent in the response body, and a fault is logged", async () => {
  const faults: unknown[] = [];
  const log: Log = { ...silentLog, fault: (_id, cause) => faults.push(cause) };
  const table: readonly (readonly [Error, string, number])[] = [
    [new S3Error("InvalidPart"), "<Code>InvalidPart</Code>", 0],
    [new TypeError("disk on fire"), "<Code>InternalError</Code>", 1],
  ];
  for (const [error, expected, faultCount] of table) {
    const { promise, reject } = Promise.withResolvers<Reply>();
    const response =
      (await slowXmlReply(promise, { request, services: { log } }, [], noHeaders, BEAT_MS))
        .toResponse();
    const reader = readerOf(response);
    await readChunks(reader, 1);
    reject(error);
    const rest = (await readChunks(reader, Infinity)).join("").trimStart();
    assert(rest.startsWith(`<Error>${expected}`), rest);
    assert(rest.includes("<RequestId>0123456789ABCDEF</RequestId>"), rest);
    assert(!rest.includes("fire"), rest);
    assertEquals(faults.length, faultCount);
  }
});

Deno.test("the headers wait longer if they will name a version, but not forever", async () => {
  const versioned = (onLookup) => ({
    request,
    services: {
      store: { findBucket: () => (onLookup(), Promise.resolve({ versioning: "Enabled" })) },
    },
  });
  const { promise, resolve } = Promise.withResolvers<Reply>();
  // The lookup follows the first beat, and the work ends within the second.
  const finish = () => setTimeout(resolve, 50, xmlReply(document, { "x-amz-version-id": "v" }));
  const reply = await slowXmlReply(promise, versioned(finish), ["b"], noHeaders, 50);
  assertEquals(reply.toResponse().headers.get("x-amz-version-id"), "v");

  const late = Promise.withResolvers<Reply>();
  const early = await slowXmlReply(late.promise, versioned(() => {}), ["b"], noHeaders, BEAT_MS);
  late.resolve(xmlReply(document));
  assertEquals(await early.toResponse().text(), document);
});
