/** Uploads and downloads with server-side encryption. */

import { hash, randomBytes } from "node:crypto";
import { KiB, MiB } from "../../../src/base/limits.ts";
import type { Header } from "../../../tests/support/clients/raw_request.ts";
import { singleServers } from "../deployments.ts";
import type { Operation, Suite } from "../operation.ts";
import { atTwoSizes, formatSize, UPLOAD_SIZES } from "../sizes.ts";
import { gets, puts } from "./transfers.ts";

const CUSTOMER_KEY = randomBytes(32);
const MANAGED: readonly Header[] = [["x-amz-server-side-encryption", "AES256"]];
const KMS: readonly Header[] = [["x-amz-server-side-encryption", "aws:kms"]];
const CUSTOMER: readonly Header[] = [
  ["x-amz-server-side-encryption-customer-algorithm", "AES256"],
  ["x-amz-server-side-encryption-customer-key", CUSTOMER_KEY.toString("base64")],
  ["x-amz-server-side-encryption-customer-key-md5", hash("md5", CUSTOMER_KEY, "base64")],
];

export const SSE_S3: Suite = {
  deployment: singleServers({ hasMasterKey: true }),
  operations: [
    ...smallRows("sse-s3", MANAGED),
    {
      name: "s3-sse-s3-put-large",
      title: "PUT of 8 MiB with SSE-S3",
      count: 15,
      prepare: puts(8 * MiB, MANAGED),
    },
    {
      name: "s3-sse-s3-get-large",
      title: "GET of 8 MiB with SSE-S3",
      count: 30,
      isRead: true,
      prepare: gets(8 * MiB, 4, { putHeaders: MANAGED }),
    },
    {
      name: "s3-sse-s3-range",
      title: "A range of 1 MiB with SSE-S3",
      count: 200,
      isRead: true,
      prepare: gets(8 * MiB, 4, { putHeaders: MANAGED, rangeBytes: MiB }),
    },
    ...atTwoSizes({
      name: "s3-sse-kms-put",
      title: (size) => `PUT of ${formatSize(size)} with SSE-KMS`,
      ...UPLOAD_SIZES,
      prepare: (session, sizeBytes) => puts(sizeBytes, KMS)(session),
    }),
  ],
};

export const SSE_C: Suite = {
  deployment: singleServers({ isTls: true }),
  operations: [...smallRows("sse-c", CUSTOMER, CUSTOMER), {
    name: "s3-tls-put-large",
    title: "PUT of 8 MiB over TLS",
    count: 15,
    prepare: puts(8 * MiB),
  }, {
    name: "s3-sse-c-put-large",
    title: "PUT of 8 MiB with SSE-C",
    count: 15,
    prepare: puts(8 * MiB, CUSTOMER),
  }, {
    name: "s3-sse-c-get-large",
    title: "GET of 8 MiB with SSE-C",
    count: 30,
    isRead: true,
    prepare: gets(8 * MiB, 4, { putHeaders: CUSTOMER, getHeaders: CUSTOMER }),
  }],
};

function smallRows(
  kind: string,
  putHeaders: readonly Header[],
  getHeaders: readonly Header[] = [],
): Operation[] {
  return [{
    name: `s3-${kind}-put-small`,
    title: `PUT of 1 KiB with ${kind.toUpperCase()}`,
    count: 500,
    prepare: puts(KiB, putHeaders),
  }, {
    name: `s3-${kind}-get-small`,
    title: `GET of 1 KiB with ${kind.toUpperCase()}`,
    count: 1500,
    isRead: true,
    prepare: gets(KiB, 50, { putHeaders, getHeaders }),
  }];
}
