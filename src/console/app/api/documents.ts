/** The places where the server stores the documents that the console edits. */

import { listPairs, type Values } from "../forms/form.ts";
import type { Source } from "../parts/use_editor.ts";
import { readSetting, writeSetting } from "./bucket_settings.ts";
import { client, pathOf } from "./client.ts";
import { decodeHeader, encodeHeader } from "./header_text.ts";
import {
  findLinkWarnings,
  grantHeaders,
  lockHeaders,
  NOT_INHERITED,
  readHeaders,
  readTags,
  REPLACED,
  writeTags,
} from "./object_details.ts";

/** The field of a metadata document that says what saving it loses. It is not sent as a header. */
export const WARNING = "warning";

const ACL_RESET = "You may not read this object's ACL, so saving resets it to private. Anyone " +
  "who has access only through that ACL will lose it.";

/** The document is "" if the bucket has no policy. */
export function bucketPolicySource(bucket: string): Source<string> {
  return {
    id: `${bucket}?policy`,
    read: async () => await readSetting(bucket, "policy") ?? "",
    write: (policy) => writeSetting(bucket, "policy", policy || undefined),
  };
}

export function tagsSource(bucket: string, key: string): Source<Values> {
  return {
    id: `${bucket}/${key}?tagging`,
    read: async () => Object.fromEntries(await readTags(bucket, key)),
    write: (tags) => writeTags(bucket, key, listPairs(tags)),
  };
}

/**
 * S3 changes metadata by copying an object onto itself, which drops every property that the request
 * does not repeat. The document is therefore all the headers of that request.
 */
export function metadataSource(bucket: string, key: string): Source<Values> {
  const path = pathOf(bucket, key);
  return {
    id: `${bucket}/${key}?metadata`,
    async read() {
      const headers = await readHeaders(bucket, { key });
      const repeated = [...headers].filter(([name]) =>
        [...NOT_INHERITED, ...REPLACED, "content-type"].includes(name) ||
        name.startsWith("x-amz-meta-")
      );
      const grants = await grantHeaders(bucket, key);
      const warnings = [...findLinkWarnings(headers), ...grants ? [] : [ACL_RESET]];
      return {
        ...Object.fromEntries(repeated.map(([name, value]) => [name, decodeHeader(value)])),
        ...lockHeaders(headers),
        ...grants,
        ...(warnings.length > 0 && { [WARNING]: warnings.join(" ") }),
        // The bucket's default may encrypt a plain file, which would otherwise get a new date.
        ...(!headers.has("x-amz-server-side-encryption") && { "x-zs3-file-time": "source" }),
        "x-amz-copy-source": path,
        "x-amz-copy-source-if-match": headers.get("etag") ?? "",
        "x-amz-metadata-directive": "REPLACE",
      };
    },
    async write({ [WARNING]: _, ...document }) {
      const pairs = listPairs(document).map(([name, value]) => [name, encodeHeader(value)]);
      await client.read({ method: "PUT", path, headers: Object.fromEntries(pairs) });
    },
  };
}
