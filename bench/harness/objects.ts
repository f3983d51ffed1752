/** The object sets that scenarios use, and the requests that operate on them. */

import { Connection } from "./connection.ts";
import { runLoad } from "./load.ts";
import { type Draft, type Endpoint, signWhole, toPayload } from "./requests.ts";
import { BUCKET } from "./subject.ts";

export interface ObjectSet {
  /** The key prefix, from which the `ceiling` server also derives the object size. */
  readonly folder: string;
  readonly count: number;
  readonly sizeBytes: number;
}

const UNIQUE_BYTES = 16;
/** Random filler for bodies, because some disks write zeros faster than real data. */
const NOISE = crypto.getRandomValues(new Uint8Array(64 * 1024));
const PREPARING_CONNECTIONS = 16;
/** The largest object uploaded through wrk, which holds all requests in memory. */
const PREPARED_BYTES_MAX = 8 * 1024 * 1024;

export function pathOf({ folder }: Pick<ObjectSet, "folder">, n: number): string {
  return `/${BUCKET}/${folder}/${String(n).padStart(6, "0")}`;
}

export function draftsOf(method: "GET" | "HEAD" | "PUT" | "DELETE", set: ObjectSet): Draft[] {
  return Array.from({ length: set.count }, (_, n) => ({
    method,
    path: pathOf(set, n),
    ...(method === "PUT" ? { payload: toPayload(makeBody(set.sizeBytes)) } : {}),
  }));
}

/**
 * Returns a body with a unique first block, because a cluster would deduplicate identical bodies.
 */
export function makeBody(sizeBytes: number): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(sizeBytes);
  for (let end = 0; end < sizeBytes; end += NOISE.length) {
    bytes.set(NOISE.subarray(0, sizeBytes - end), end);
  }
  crypto.getRandomValues(bytes.subarray(0, UNIQUE_BYTES));
  return bytes;
}

export async function putObjects(set: ObjectSet, addressee: Endpoint): Promise<void> {
  const drafts = draftsOf("PUT", set);
  // Over TLS, wrk counts an error for each connection that has no request left to send.
  const isForWrk = set.sizeBytes <= PREPARED_BYTES_MAX && addressee.caCertificate === undefined;
  if (isForWrk) return await sendOnce(drafts, addressee);
  using connection = await Connection.open(addressee);
  for (const draft of drafts) await connection.ask(draft);
}

/** Sends each request once with wrk. Throws if one of them fails. */
export async function sendOnce(
  drafts: readonly Draft[],
  addressee: Endpoint,
  connections: number = PREPARING_CONNECTIONS,
): Promise<void> {
  await runLoad({
    port: addressee.port,
    connections,
    requests: drafts.map((draft) => signWhole(draft, addressee)),
    pace: { kind: "once" },
  });
}
