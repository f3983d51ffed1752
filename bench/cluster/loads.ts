/** The loads of the cluster benchmark. All data is random, so that none of it is deduplicated. */

import { randomFillSync } from "node:crypto";
import { eachLimited } from "../../src/base/async/concurrency.ts";
import { GiB, KiB, MiB } from "../../src/base/limits.ts";
import { Connection } from "../harness/connection.ts";
import { type Draft, type Payload, toPayload } from "../harness/requests.ts";
import { BUCKET, type Subject } from "../harness/subject.ts";

export interface Load {
  readonly name: string;
  /** The amount of work that the CPU time is divided by. */
  readonly unit: string;
  warmUp(subject: Subject, scale: number): Promise<unknown>;
  /** Returns the number of units done. Throws if a request fails. */
  run(subject: Subject, scale: number): Promise<number>;
}

const UPLOADS = 3;
const PARTS_IN_FLIGHT = 4; // per upload
const PART_BYTES = 16 * MiB;
const CONNECTIONS = 16;

export const LOADS: readonly Load[] = [
  {
    name: "upload",
    unit: "GiB",
    warmUp: (subject, scale) => uploadInParts(subject, scale / 8),
    run: uploadInParts,
  },
  putLoad("put-1k", KiB, 2000),
  putLoad("put-8k", 8 * KiB, 1000),
];

function putLoad(name: string, bytes: number, count: number): Load {
  const draft = (): Draft => put(crypto.randomUUID(), bytes);
  return {
    name,
    unit: "request",
    warmUp: (subject, scale) => repeat(subject, count * scale, draft),
    run: (subject, scale) => repeat(subject, count * scale, draft),
  };
}

function put(key: string, bytes: number): Draft {
  return { method: "PUT", path: `/${BUCKET}/${key}`, payload: randomPayload(bytes) };
}

function randomPayload(bytes: number): Payload {
  return toPayload(randomFillSync(new Uint8Array(bytes)));
}

/** Sends `count` requests over concurrent connections, and returns their number. */
async function repeat(
  subject: Subject,
  count: number,
  draft: (n: number) => Draft,
): Promise<number> {
  let sent = 0;
  await Promise.all(Array.from({ length: CONNECTIONS }, async () => {
    using connection = await Connection.open(subject);
    while (sent < count) await connection.ask(draft(sent++));
  }));
  return sent;
}

async function uploadInParts(subject: Subject, scale: number): Promise<number> {
  const parts = Math.ceil(scale * GiB / PART_BYTES / UPLOADS);
  await Promise.all(
    Array.from({ length: UPLOADS }, () => upload(subject, `large-${crypto.randomUUID()}`, parts)),
  );
  return UPLOADS * parts * PART_BYTES / GiB;
}

async function upload(subject: Subject, key: string, parts: number): Promise<void> {
  const ask = async (draft: Omit<Draft, "path">): Promise<string> => {
    using connection = await Connection.open(subject);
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
