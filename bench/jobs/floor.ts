/**
 * A minimal server on `Deno.serve` for the loads of `jobs` and `sdk`, with one thread per core.
 * It verifies signatures, payload hashes and signed chunks, computes ETags, and syncs each file
 * and its directory before it responds. It has no metadata, no users, and no handling of errors or
 * concurrent writes. Parts must have s5cmd's default size.
 *
 *     deno run -A --unstable-net bench/jobs/floor.ts --data-dir=DIR [--threads=1 [--http=node]]
 */

import { Buffer } from "node:buffer";
import { createHash, createHmac } from "node:crypto";
import fs from "node:fs";
import type { AddressInfo } from "node:net";
import { dirname } from "node:path";
import { printLine } from "../../src/cli/print.ts";

/** The part of a request that both listeners provide. */
interface Received extends Pick<Request, "method" | "url" | "headers" | "text"> {
  readonly body: AsyncIterable<Uint8Array> | null;
}

/** A verified signature, with which the signatures of the body's chunks are chained. */
interface Signing {
  readonly key: Uint8Array;
  /** The time and the scope, each followed by a line feed. */
  readonly context: string;
  readonly signature: string;
}

const SIGNED_CHUNKS = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD";
const EMPTY_SHA256 = createHash("sha256").digest("hex");
const LINE_FEED = 0x0a;
const SECRET_KEY = "minioadmin";
const PART_BYTES = 50 * 1024 * 1024;
const CHUNK_BYTES = 1024 * 1024;
const PAGE_KEYS = 1000;
/** A placeholder as long as a real ETag, because the client's parser limits the speed of a list. */
const ETAG = `"${"0".repeat(32)}"`;
const LISTED_ETAG = ETAG.replaceAll('"', "&quot;");

const isWorker = "DedicatedWorkerGlobalScope" in globalThis;
const { port, root }: { port: number; root: string } = isWorker ? JSON.parse(globalThis.name) : {
  port: 0,
  root: Deno.args.find((word) => word.startsWith("--data-dir="))?.split("=")[1] ?? "data",
};
const signingKeys = new Map<string, Uint8Array>();
/** The sorted paths of the latest listing of each prefix, from which its later pages are served. */
const listings = new Map<string, string[]>();

const openedPort = Deno.args.includes("--http=node")
  ? await listenWithNode()
  : Deno.serve({ hostname: "127.0.0.1", port, reusePort: true, onListen() {} }, handle).addr.port;
if (!isWorker) {
  const name = JSON.stringify({ port: openedPort, root });
  const threads = Deno.args.includes("--threads=1") ? 1 : navigator.hardwareConcurrency;
  for (let thread = 1; thread < threads; thread++) {
    new Worker(import.meta.url, { type: "module", name });
  }
  printLine(Deno.stdout, `floor ready http://127.0.0.1:${openedPort}`);
}

/** Serves `handle` with `node:http`, and returns the port. */
async function listenWithNode(): Promise<number> {
  // Static imports would add to the memory of the floor on `Deno.serve`.
  const { default: { once } } = await import("node:events");
  const { createServer } = await import("node:http");
  const { text } = await import("node:stream/consumers");
  const server = createServer(async (incoming, outgoing) => {
    const { status, headers, body } = await handle({
      method: incoming.method ?? "",
      url: `http://${incoming.headers.host}${incoming.url}`,
      headers: new Headers(incoming.headers as Record<string, string>),
      body: incoming,
      text: () => text(incoming),
    });
    outgoing.statusCode = status;
    headers.forEach((value, name) => outgoing.setHeader(name, value));
    for await (const chunk of body ?? []) if (!outgoing.write(chunk)) await once(outgoing, "drain");
    outgoing.end();
  });
  await once(server.listen(port, "127.0.0.1"), "listening");
  return (server.address() as AddressInfo).port;
}

async function handle(request: Received): Promise<Response> {
  const url = new URL(request.url);
  const signing = findSigning(request, url);
  if (signing === undefined) return new Response(null, { status: 403 });
  const { pathname, searchParams: query } = url;
  const path = root + pathname.replace(/\/$/, "");
  if (query.has("list-type")) return list(path, query);
  if (query.has("delete")) return await remove(path, await request.text());
  if (query.has("uploads")) return xml("<Result><UploadId>1</UploadId></Result>");
  if (request.method === "POST") return xml("<Result><ETag>1</ETag></Result>");
  if (request.method === "GET") return get(path, request.headers.get("range"));
  if (/^\/[^/]*\/?$/.test(pathname)) return new Response();
  if (request.method === "HEAD") {
    return new Response(null, { headers: describe(Deno.statSync(path)) });
  }
  if (request.method === "DELETE") {
    Deno.removeSync(path);
    await syncDirectory(dirname(path));
    return new Response(null, { status: 204 });
  }
  return await put(path, request, signing, (Number(query.get("partNumber") ?? 1) - 1) * PART_BYTES);
}

function findSigning(
  { method, headers }: Received,
  { pathname, search }: URL,
): Signing | undefined {
  const [, scope = "", names = "", signature] =
    /Credential=[^/]+\/([^,]+), ?SignedHeaders=([^,]+), ?Signature=(\w+)/
      .exec(headers.get("authorization") ?? "") ?? [];
  const canonical = [
    method,
    pathname,
    search.slice(1).split("&").sort().join("&"),
    names.split(";").map((name) => `${name}:${headers.get(name)}\n`).join(""),
    names,
    headers.get("x-amz-content-sha256"),
  ].join("\n");
  const digest = createHash("sha256").update(canonical).digest("hex");
  const key = signingKeys.get(scope) ?? scope.split("/").reduce<Uint8Array>(
    (key, part) => createHmac("sha256", key).update(part).digest(),
    new TextEncoder().encode(`AWS4${SECRET_KEY}`),
  );
  signingKeys.set(scope, key);
  const context = `${headers.get("x-amz-date")}\n${scope}\n`;
  const expected = createHmac("sha256", key).update(`AWS4-HMAC-SHA256\n${context}${digest}`);
  return expected.digest("hex") === signature ? { key, context, signature } : undefined;
}

async function put(
  path: string,
  request: Received,
  signing: Signing,
  offset: number,
): Promise<Response> {
  const md5 = createHash("md5");
  Deno.mkdirSync(dirname(path), { recursive: true });
  using file = Deno.openSync(path, { write: true, create: true });
  file.seekSync(offset, Deno.SeekMode.Start);
  const write = (bytes: Uint8Array): void => {
    md5.update(bytes);
    for (let at = 0; at < bytes.length;) at += file.writeSync(bytes.subarray(at));
  };
  const declared = request.headers.get("x-amz-content-sha256");
  const isIntact = declared === SIGNED_CHUNKS
    ? await readSignedChunks(request, signing, write)
    : await readWhole(request, write) === declared;
  await Promise.all([file.sync(), syncDirectory(dirname(path))]);
  const headers = { etag: `"${md5.digest("hex")}"` };
  return new Response(null, { status: isIntact ? 200 : 400, headers });
}

/** Returns the SHA-256 of the body. */
async function readWhole({ body }: Received, write: (bytes: Uint8Array) => void): Promise<string> {
  const sha256 = createHash("sha256");
  for await (const bytes of body ?? []) {
    sha256.update(bytes);
    write(bytes);
  }
  return sha256.digest("hex");
}

/** Decodes an aws-chunked body. Returns whether it is complete and all its signatures match. */
async function readSignedChunks(
  { body }: Received,
  { key, context, signature }: Signing,
  write: (bytes: Uint8Array) => void,
): Promise<boolean> {
  let previous = signature;
  let claimed = "";
  let line = "";
  let size = NaN;
  let left = 0;
  let sha256 = createHash("sha256");
  for await (const bytes of body ?? []) {
    for (let at = 0; at < bytes.length;) {
      const end = left > 0 ? at + left : bytes.indexOf(LINE_FEED, at) + 1 || bytes.length;
      const piece = bytes.subarray(at, end);
      at += piece.length;
      if (left > 0) {
        sha256.update(piece);
        write(piece);
        left -= piece.length;
        continue;
      }
      line += Buffer.from(piece).toString("latin1");
      if (!line.endsWith("\n")) continue;
      if (line === "\r\n") { // The empty line after a chunk's data.
        const hashes = `${previous}\n${EMPTY_SHA256}\n${sha256.digest("hex")}`;
        const signed = `AWS4-HMAC-SHA256-PAYLOAD\n${context}${hashes}`;
        previous = createHmac("sha256", key).update(signed).digest("hex");
        if (previous !== claimed) return false;
        sha256 = createHash("sha256");
      } else {
        left = size = parseInt(line, 16);
        claimed = line.slice(line.indexOf("=") + 1, -2);
      }
      line = "";
    }
  }
  return size === 0 && previous === claimed;
}

/** Returns the headers that minio-go requires of an object. */
function describe({ size, mtime }: Deno.FileInfo): Record<string, string> {
  return { "content-length": `${size}`, "last-modified": mtime?.toUTCString() ?? "", etag: ETAG };
}

function get(path: string, range: string | null): Response {
  const file = Deno.openSync(path);
  const stat = file.statSync();
  const { size } = stat;
  const [first = 0, last = size] = range?.match(/\d+/g)?.map(Number) ?? [];
  const end = Math.min(last + 1, size);
  let left = end - first;
  const headers = {
    ...describe(stat),
    ...(range !== null && { "content-range": `bytes ${first}-${end - 1}/${size}` }),
    "content-length": `${left}`,
  };
  file.seekSync(first, Deno.SeekMode.Start);
  const read = () => {
    const chunk = new Uint8Array(Math.min(left, CHUNK_BYTES));
    for (let at = 0; at < chunk.length;) at += file.readSync(chunk.subarray(at)) ?? Infinity;
    left -= chunk.length;
    if (left === 0) file.close();
    return chunk;
  };
  const body = left <= CHUNK_BYTES ? read() : new ReadableStream({
    pull: (controller) => left > 0 ? controller.enqueue(read()) : controller.close(),
  }, { highWaterMark: 0 });
  return new Response(body, { status: range === null ? 200 : 206, headers });
}

function list(bucket: string, query: URLSearchParams): Response {
  const prefix = query.get("prefix") ?? "";
  const after = query.get("continuation-token");
  let listed = listings.get(prefix);
  if (after === null || listed === undefined) {
    const keys = fs.readdirSync(`${bucket}/${prefix}`, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map(({ parentPath, name }) => `${parentPath}/${name}`.slice(bucket.length + 1));
    listed = keys.map((key) => key.replace(/^\/+|\/(?=\/)/g, "")).sort();
    listings.set(prefix, listed);
  }
  const keysMax = Number(query.get("max-keys") ?? PAGE_KEYS);
  const page = listed.filter((key) => key > (after ?? "")).slice(0, keysMax);
  const contents = page.map((key) => {
    const { size, mtime } = Deno.lstatSync(`${bucket}/${key}`);
    return `<Contents><Key>${key}</Key><LastModified>${mtime?.toISOString()}</LastModified>` +
      `<ETag>${LISTED_ETAG}</ETag><Size>${size}</Size><StorageClass>STANDARD</StorageClass></Contents>`;
  });
  const next = page.at(-1) === listed.at(-1)
    ? ""
    : `<IsTruncated>true</IsTruncated><NextContinuationToken>${
      page.at(-1)
    }</NextContinuationToken>`;
  return xml(`<ListBucketResult>${next}${contents.join("")}</ListBucketResult>`);
}

async function remove(bucket: string, document: string): Promise<Response> {
  const keys = document.match(/(?<=<Key>)[^<]+/g) ?? [];
  for (const key of keys) Deno.removeSync(`${bucket}/${key}`);
  await Promise.all(
    [...new Set(keys.map((key) => dirname(`${bucket}/${key}`)))].map(syncDirectory),
  );
  const deleted = keys.map((key) => `<Deleted><Key>${key}</Key></Deleted>`);
  return xml(`<DeleteResult>${deleted.join("")}</DeleteResult>`);
}

async function syncDirectory(path: string): Promise<void> {
  using directory = Deno.openSync(path);
  await directory.sync();
}

function xml(document: string): Response {
  return new Response(document, { headers: { "content-type": "application/xml" } });
}
