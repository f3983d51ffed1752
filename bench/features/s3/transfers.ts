/** Prepares the plain uploads and downloads that several suites vary. */

import type { Header } from "../../../tests/support/clients/raw_request.ts";
import type { Operation } from "../operation.ts";
import { requireBytes } from "../session.ts";

interface GetOptions {
  readonly putHeaders?: readonly Header[];
  readonly getHeaders?: readonly Header[];
  /** The length of a range at a drawn offset. By default, the whole object is read. */
  readonly rangeBytes?: number;
}

/** Uploads to new keys. */
export function puts(sizeBytes: number, headers: readonly Header[] = []): Operation["prepare"] {
  return (session) => {
    const payload = session.payload(sizeBytes);
    return session.names().map((key) => () => session.send("PUT", key, { payload, headers }));
  };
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
