/** The operations on objects other than a plain PUT or GET. */

import { AwsV4Signer } from "aws4fetch";
import { KiB, MiB } from "../../../src/base/limits.ts";
import type { Header } from "../../../tests/support/clients/raw_request.ts";
import { singleServers } from "../deployments.ts";
import type { Suite } from "../operation.ts";
import {
  etagOf,
  requireBytes,
  requireElements,
  requireHeader,
  requireText,
  type Session,
} from "../session.ts";
import { atTwoSizes, formatSize, READ_SIZES, UPLOAD_SIZES } from "../sizes.ts";
import { APPENDS } from "./appends.ts";
import { deleteObjects, gets, storeObject, storeSmall } from "./transfers.ts";

export const OBJECTS: Suite = {
  deployment: singleServers(),
  operations: [
    ...atTwoSizes({
      name: "s3-head",
      title: (size) => `HEAD with ${size} metadata headers`,
      sizes: [2, 20],
      counts: [2000, 2000],
      isRead: true,
      async prepare(session, size) {
        const metadata = session.names(session.around(size)).map((
          name,
        ): Header => [`x-amz-meta-${name}`, session.name()]);
        const { key } = await storeObject(session, KiB, metadata);
        return session.repeat(async () => {
          const answer = await session.send("HEAD", key);
          for (const [name, value] of metadata) requireHeader(answer, name, value);
        });
      },
    }),
    ...atTwoSizes({
      name: "s3-range",
      title: (size) => `A range of ${formatSize(size)}`,
      sizes: [4 * KiB, MiB],
      counts: [1500, 300],
      isRead: true,
      prepare: (session, size) => gets(8 * MiB, 2, { rangeBytes: session.around(size) })(session),
    }),
    ...atTwoSizes({
      name: "s3-not-modified",
      title: (size) => `A conditional GET of an unchanged ${formatSize(size)}`,
      ...READ_SIZES,
      counts: [2000, 2000],
      async prepare(session, sizeBytes) {
        const { key, bytes } = await storeObject(session, sizeBytes);
        const draft = session.draft("GET", key, { headers: [["if-none-match", etagOf(bytes)]] });
        return session.repeat(() => session.request(draft, { status: 304 }));
      },
    }),
    ...atTwoSizes({
      name: "s3-conditional-put",
      title: (size) => `A conditional overwrite of ${formatSize(size)}`,
      ...UPLOAD_SIZES,
      async prepare(session, sizeBytes) {
        const keys = session.names();
        const old = session.payload(KiB);
        await session.putAll(keys, { payload: old });
        const payload = session.payload(sizeBytes);
        const etag = etagOf(payload.bytes);
        const headers: Header[] = [["if-match", etagOf(old.bytes)]];
        return keys.map((key) => async () =>
          requireHeader(await session.send("PUT", key, { payload, headers }), "etag", etag)
        );
      },
    }),
    ...atTwoSizes({
      name: "s3-presigned-get",
      title: (size) => `A presigned GET of ${formatSize(size)}`,
      ...READ_SIZES,
      async prepare(session, sizeBytes) {
        const { key, bytes } = await storeObject(session, sizeBytes);
        const target = await presign(session, "GET", key);
        return session.repeat(async () => requireBytes(await session.fetch(target, {}), bytes));
      },
    }),
    ...atTwoSizes({
      name: "s3-presigned-put",
      title: (size) => `A presigned PUT of ${formatSize(size)}`,
      ...UPLOAD_SIZES,
      async prepare(session, sizeBytes) {
        const body = session.payload(sizeBytes).bytes;
        const etag = etagOf(body);
        const targets = await Promise.all(
          session.names().map((key) => presign(session, "PUT", key)),
        );
        return targets.map((target) => async () =>
          requireHeader(await session.fetch(target, { method: "PUT", body }), "etag", etag)
        );
      },
    }),
    ...atTwoSizes({
      name: "s3-copy",
      title: (size) => `CopyObject of ${formatSize(size)}`,
      ...UPLOAD_SIZES,
      async prepare(session, sizeBytes) {
        const source = await storeObject(session, sizeBytes);
        const md5 = etagOf(source.bytes).slice(1, -1);
        const headers: Header[] = [["x-amz-copy-source", `${session.bucket}/${source.key}`]];
        return session.names().map((key) => async () =>
          requireText(await session.ask("PUT", key, { headers }), md5)
        );
      },
    }),
    ...atTwoSizes({
      name: "s3-rename",
      title: (size) => `RenameObject of ${formatSize(size)} and a HEAD, to CopyObject of 1 KiB`,
      sizes: [100 * KiB, 1000 * KiB],
      counts: [300, 300],
      connections: 1,
      reference: "s3-copy-small",
      async prepare(session, sizeBytes) {
        const { key: first, bytes } = await storeObject(session, sizeBytes);
        const etag = etagOf(bytes);
        return session.names().map((key, at, keys) => async () => {
          const headers: Header[] = [[
            "x-amz-rename-source",
            `${session.bucket}/${keys[at - 1] ?? first}`,
          ]];
          await session.send("PUT", key, { query: [["renameObject", ""]], headers });
          requireHeader(await session.send("HEAD", key), "etag", etag);
        });
      },
    }),
    ...APPENDS,
    {
      name: "s3-delete-one",
      title: "DELETE of 1 KiB",
      count: 500,
      prepare: async (session) =>
        (await storeSmall(session, session.names())).map((key) => () =>
          session.request(session.draft("DELETE", key), { status: 204 })
        ),
    },
    ...atTwoSizes({
      name: "s3-delete-objects",
      title: (size) => `DeleteObjects of ${size} keys`,
      sizes: [50, 500],
      counts: [20, 3],
      async prepare(session, size) {
        const batches = Array.from({ length: session.count }, () => session.population(size));
        await storeSmall(session, batches.flat());
        return batches.map((keys) => () => deleteObjects(session, keys));
      },
    }),
    ...atTwoSizes({
      name: "s3-list-v1",
      title: (size) => `ListObjects (version 1) of ${size} keys`,
      sizes: [80, 800],
      counts: [200, 30],
      isRead: true,
      async prepare(session, size) {
        const keys = await storeSmall(session, session.population(size));
        return session.repeat(async () =>
          requireElements(await session.ask("GET", ""), "Contents", keys.length)
        );
      },
    }),
  ],
};

/** Returns the path and the query of a presigned URL. */
export async function presign(
  { subject, bucket }: Session,
  method: string,
  key: string,
): Promise<string> {
  const { accessKey: accessKeyId, secretKey: secretAccessKey, region } = subject.credentials;
  const request = {
    method,
    url: `${subject.url}/${bucket}/${key}`,
    service: "s3",
    signQuery: true,
  };
  const { url } = await new AwsV4Signer({ ...request, accessKeyId, secretAccessKey, region })
    .sign();
  return url.pathname + url.search;
}
