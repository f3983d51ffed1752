/** Prepares the plain uploads and downloads that several suites vary. */

import { KiB } from "../../../src/base/limits.ts";
import type { Header } from "../../../tests/support/clients/raw_request.ts";
import type { Payload } from "../../harness/requests.ts";
import type { Operation } from "../operation.ts";
import {
  documentFor,
  etagOf,
  requireBytes,
  requireElements,
  requireHeader,
  type Session,
  type Task,
} from "../session.ts";

interface GetOptions {
  readonly putHeaders?: readonly Header[];
  readonly getHeaders?: readonly Header[];
  /** The length of a range at a drawn offset. By default, the whole object is read. */
  readonly rangeBytes?: number;
}

export function puts(sizeBytes: number, headers: readonly Header[] = []): Operation["prepare"] {
  return (session) => putsOf(session, session.payload(sizeBytes), headers);
}

/** Uploads to new keys. The answer must repeat the first of `headers`, or else have the ETag. */
export function putsOf(session: Session, payload: Payload, headers: readonly Header[]): Task[] {
  const [name, value] = headers[0] ?? ["etag", etagOf(payload.bytes)];
  return session.names().map((key) => async () =>
    requireHeader(await session.send("PUT", key, { payload, headers }), name, value)
  );
}

/** Stores one object, and returns its key and its body. */
export async function storeObject(
  session: Session,
  sizeBytes: number,
  headers: readonly Header[] = [],
): Promise<{ key: string; bytes: Uint8Array }> {
  const key = session.name();
  const payload = session.payload(sizeBytes);
  await session.send("PUT", key, { payload, headers });
  return { key, bytes: payload.bytes };
}

/** Stores a small object under each key, and returns the keys. */
export async function storeSmall(session: Session, keys: string[]): Promise<string[]> {
  await session.putAll(keys, { payload: session.payload(KiB) });
  return keys;
}

export async function deleteObjects(session: Session, keys: readonly string[]): Promise<void> {
  const objects = keys.map((key) => `<Object><Key>${key}</Key></Object>`);
  const request = documentFor("delete", `<Delete>${objects.join("")}</Delete>`);
  requireElements(await session.ask("POST", "", request), "Deleted", keys.length);
}

/** Downloads drawn keys among `objects` stored ones, and compares the bytes. */
export function gets(
  sizeBytes: number,
  objects: number,
  { putHeaders = [], getHeaders = [], rangeBytes }: GetOptions = {},
): Operation["prepare"] {
  return async (session) => {
    const payload = session.payload(sizeBytes);
    const keys = session.names(objects);
    await session.putAll(keys, { payload, headers: putHeaders });
    return Array.from({ length: session.count }, () => {
      const key = session.random.pick(keys);
      const length = rangeBytes ?? payload.bytes.length;
      const start = session.random.below(payload.bytes.length - length + 1);
      const range: Header = ["range", `bytes=${start}-${start + length - 1}`];
      const headers = rangeBytes === undefined ? getHeaders : [...getHeaders, range];
      const expected = payload.bytes.subarray(start, start + length);
      return async () => requireBytes(await session.send("GET", key, { headers }), expected);
    });
  };
}
