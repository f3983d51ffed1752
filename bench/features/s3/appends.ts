/** Appends, each compared with a PUT of the same bytes. A log has one writer, and so has each row. */

import { GiB, KiB } from "../../../src/base/limits.ts";
import type { Header } from "../../../tests/support/clients/raw_request.ts";
import type { Operation } from "../operation.ts";
import { requireHeader } from "../session.ts";
import { formatSize } from "../sizes.ts";
import { puts, storeObject } from "./transfers.ts";

const SMALL = { name: "small", bytes: KiB, count: 1000 };
const LARGE = { name: "large", bytes: 1000 * KiB, count: 100 };
const LARGE_OBJECT_BYTES = GiB;

type Size = typeof SMALL;

export const APPENDS: readonly Operation[] = [
  serialPuts(SMALL),
  serialPuts(LARGE),
  appends("s3-append-small", SMALL, KiB),
  appends("s3-append-to-large", SMALL, LARGE_OBJECT_BYTES),
  appends("s3-append-large", LARGE, KiB),
];

function serialPuts({ name, bytes, count }: Size): Operation {
  const title = `PUT of ${formatSize(bytes)} on one connection`;
  return { name: `s3-serial-put-${name}`, title, count, connections: 1, prepare: puts(bytes) };
}

function appends(name: string, size: Size, objectBytes: number): Operation {
  return {
    name,
    title: `Appending ${formatSize(size.bytes)} to ${formatSize(objectBytes)}, to a PUT`,
    count: size.count,
    connections: 1,
    reference: `s3-serial-put-${size.name}`,
    async prepare(session) {
      const { key, bytes } = await storeObject(session, objectBytes);
      const payload = session.payload(size.bytes);
      let end = bytes.length;
      return session.repeat(async () => {
        const headers: Header[] = [["x-amz-write-offset-bytes", String(end)]];
        end += payload.bytes.length;
        const answer = await session.send("PUT", key, { payload, headers });
        requireHeader(answer, "x-amz-object-size", String(end));
      });
    },
  };
}
