/** The HTTP cache of Bazel: https://bazel.build/remote/caching#http-caching */

import { S3Error } from "../../base/errors.ts";
import type { Protocol } from "./protocol.ts";

/** The content-addressable store, whose entries are named after their SHA-256. */
export const BAZEL_BLOBS: Protocol = {
  keys: /(?:^|\/)cas\/[^/]+$/,
  prepareWrite(headers, key) {
    const name = key.slice(key.lastIndexOf("/") + 1);
    if (!/^[0-9a-f]{64}$/.test(name)) {
      throw new S3Error("InvalidDigest", {
        message: "The name of an entry in cas/ must be its SHA-256, as 64 lowercase hex digits.",
      });
    }
    headers.set("x-amz-checksum-sha256", Uint8Array.fromHex(name).toBase64());
  },
};
