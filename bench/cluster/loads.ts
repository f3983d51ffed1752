/** The loads of the cluster benchmark. All data is random, so that none of it is deduplicated. */

import { randomFillSync } from "node:crypto";
import { eachLimited } from "../../src/base/async/concurrency.ts";
import { GiB, KiB, MiB } from "../../src/base/limits.ts";
import { Connection } from "../harness/connection.ts";
import { type Draft, type Endpoint, type Payload, toPayload } from "../harness/requests.ts";
import { BUCKET } from "../harness/subject.ts";

export interface Load {
  readonly name: string;
  /** The amount of work that the CPU time is divided by. */
  readonly unit: string;
  warmUp(endpoint: Endpoint, scale: number): Promise<unknown>;
  /** Returns the number of units done. Throws if a request fails. */
  run(endpoint: Endpoint, scale: number): Promise<number>;
}

const UPLOADED_BYTES = GiB / 2;
const READ_KEYS = 100;
const READS = 12_000; // Fewer reads would mostly measure the JIT compiler.
const UPLOADS = 3;
const PARTS_IN_FLIGHT = 4; // per upload
const PART_BYTES = 16 * MiB;
const CONNECTIONS = 16;

export const LOADS: readonly Load[] = [
  {
    name: "upload",
    unit: "GiB",
    warmUp: (endpoint, scale) => uploadInParts(endpoint, scale / 8),
    run: uploadInParts,
  },
  putLoad("put-1k", KiB, 1000),
  putLoad("put-8k", 8 * KiB, 500),
  {
    name: "get-1k",
    unit: "request",
    async warmUp(endpoint, scale) {
      await repeat(endpoint, READ_KEYS, (n) => put(`read-${n}`, KiB));
      await read(endpoint, scale);
    },
    run: read,
  },
];

function putLoad(name: string, bytes: number, count: number): Load {
  const draft = (): Draft => put(crypto.randomUUID(), bytes);
  return {
    name,
    unit: "request",
    warmUp: (endpoint, scale) => repeat(endpoint, count * scale, draft),
    run: (endpoint, scale) => repeat(endpoint, count * scale, draft),
  };
}

function read(endpoint: Endpoint, scale: number): Promise<number> {
  const draft = (n: number): Draft => ({ method: "GET", path: `/${BUCKET}/read-${n % READ_KEYS}` });
  return repeat(endpoint, READS * scale, draft);
}

function put(key: string, bytes: number): Draft {
  return { method: "PUT", path: `/${BUCKET}/${key}`, payload: randomPayload(bytes) };
}

function randomPayload(bytes: number): Payload {
  return toPayload(randomFillSync(new Uint8Array(bytes)));
}

/** Sends `count` requests over concurrent connections, and returns their number. */
async function repeat(
  endpoint: Endpoint,
  count: number,
  draft: (n: number) => Draft,
): Promise<number> {
  let sent = 0;
  await Promise.all(Array.from({ length: CONNECTIONS }, async () => {
    using connection = await Connection.open(endpoint);
    while (sent < count) await connection.ask(draft(sent++));
  }));
  return sent;
}

async function uploadInParts(endpoint: Endpoint, scale: number): Promise<number> {
  const parts = Math.ceil(scale * UPLOADED_BYTES / PART_BYTES / UPLOADS);
  await Promise.all(
    Array.from({ length: UPLOADS }, () => upload(endpoint, `large-${crypto.randomUUID()}`, parts)),
  );
  return UPLOADS * parts * PART_BYTES / GiB;
}

async function upload(endpoint: Endpoint, key: string, parts: number): Promise<void> {
  const ask = async (draft: Omit<Draft, "path">): Promise<string> => {
    using connection = await Connection.open(endpoint);
    return await connection.ask({ ...draft, path: `/${BUCKET}/${key}` });
  };
  const created = await ask({ method: "POST", query: [["uploads", ""]] });
  const id = ["uploadId", /<UploadId>(.*?)</.exec(created)?.[1] ?? ""] as const;
  const listed: string[] = [];
  await eachLimited(Array.from({ length: parts }, (_, n) => n + 1), PARTS_IN_FLIGHT, async (n) => {
    const payload = randomPayload(PART_BYTES);
    const reply = await ask({ method: "PUT", query: [["partNumber", String(n)], id], payload });
    const etag = /^etag: *(\S+)/im.exec(reply)?.[1];
    listed[n - 1] = `<Part><PartNumber>${n}</PartNumber><ETag>${etag}</ETag></Part>`;
  });
  const xml = `<CompleteMultipartUpload>${listed.join("")}</CompleteMultipartUpload>`;
  const payload = toPayload(new TextEncoder().encode(xml));
  const completed = await ask({ method: "POST", query: [id], payload });
  if (completed.includes("<Error>")) throw new Error(`completing ${key} failed: ${completed}`);
}
