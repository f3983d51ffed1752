/** Uploads and downloads with server-side encryption. */

import { hash, randomBytes } from "node:crypto";
import { MiB } from "../../../src/base/limits.ts";
import type { Header } from "../../../tests/support/clients/raw_request.ts";
import { singleServers } from "../deployments.ts";
import type { Suite } from "../operation.ts";
import { gets, puts } from "./transfers.ts";

const CUSTOMER_KEY = randomBytes(32);
const MANAGED: readonly Header[] = [["x-amz-server-side-encryption", "AES256"]];
const CUSTOMER: readonly Header[] = [
  ["x-amz-server-side-encryption-customer-algorithm", "AES256"],
  ["x-amz-server-side-encryption-customer-key", CUSTOMER_KEY.toString("base64")],
  ["x-amz-server-side-encryption-customer-key-md5", hash("md5", CUSTOMER_KEY, "base64")],
];

export const SSE_S3: Suite = {
  deployment: singleServers({ hasMasterKey: true }),
  operations: [{
    name: "sse-s3-put",
    title: "PUT of 8 MiB with SSE-S3",
    count: 15,
    prepare: puts(8 * MiB, MANAGED),
  }, {
    name: "sse-s3-get",
    title: "GET of 8 MiB with SSE-S3",
    count: 30,
    isRead: true,
    prepare: gets(8 * MiB, 4, { putHeaders: MANAGED }),
  }, {
    name: "sse-s3-range",
    title: "A range of 1 MiB with SSE-S3",
    count: 200,
    isRead: true,
    prepare: gets(8 * MiB, 4, { putHeaders: MANAGED, rangeBytes: MiB }),
  }],
};

export const SSE_C: Suite = {
  deployment: singleServers({ isTls: true }),
  operations: [{
    name: "sse-c-put",
    title: "PUT of 8 MiB with SSE-C",
    count: 15,
    prepare: puts(8 * MiB, CUSTOMER),
  }, {
    name: "sse-c-get",
    title: "GET of 8 MiB with SSE-C",
    count: 30,
    isRead: true,
    prepare: gets(8 * MiB, 4, { putHeaders: CUSTOMER, getHeaders: CUSTOMER }),
  }],
};
