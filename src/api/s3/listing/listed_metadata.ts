/**
 * MinIO's listing parameter `metadata=true`, which adds each object's metadata and tags. `mc find`
 * filters on them, and `mc mirror --preserve` compares them.
 */

import { eachLimited, TimeSlice } from "../../../base/async/concurrency.ts";
import { findQuery } from "../../../base/http/incoming_request.ts";
import { minioMetadata } from "../../../store/minio_metadata.ts";
import type {
  ListEntry,
  ObjectInfo,
  ObjectMeta,
  VersionEntry,
} from "../../../store/object_store.ts";
import { type AuthorizationContext, isAllowed } from "../access.ts";
import { mayReadTags } from "../authorize.ts";
import { lockHeaders } from "../../protocol/headers/lock_headers.ts";
import { formatTaggingHeader } from "../../protocol/headers/tags.ts";
import { nameFor } from "../../access/policy/actions.ts";
import { element, markup, text, type Xml } from "../../protocol/xml.ts";

/** The number of objects that are authorized concurrently. Each may look up the bucket. */
const LISTED_METADATA_CONCURRENCY = 32;

/** The additional elements of each listed object. */
export type ListedMetadata = ReadonlyMap<ObjectInfo, Xml>;

/** The header names that are also valid names of XML elements. Others cannot be listed. */
const ELEMENT_NAME = /^[A-Za-z][\w.-]*$/;

/**
 * Returns undefined unless the request asks for metadata. Permission to list does not include
 * permission to read, so metadata and tags are each omitted if the caller may not read them.
 */
export async function findListedMetadata(
  call: AuthorizationContext,
  entries: readonly (ListEntry | VersionEntry)[],
): Promise<ListedMetadata | undefined> {
  if (findQuery(call.request, "metadata") !== "true") return undefined;
  const asking = { ...call, turn: new TimeSlice() };
  const listed = new Map<ObjectInfo, Xml>();
  await eachLimited(entries, LISTED_METADATA_CONCURRENCY, async (entry) => {
    if (entry.kind !== "object") return;
    const isCurrent = !("isLatest" in entry) || entry.isLatest;
    listed.set(entry.object, await describe(asking, entry.object, isCurrent));
  });
  return listed;
}

async function describe(
  asking: AuthorizationContext,
  { bucket, key, versionId, meta }: ObjectInfo,
  isCurrent: boolean,
): Promise<Xml> {
  const target = { bucket, key, versionId: isCurrent ? undefined : versionId };
  const actions = [nameFor("GetObject", target.versionId)];
  const mayRead = await isAllowed(asking, { ...target, need: "read", actions });
  const tags = formatTaggingHeader(meta.tags);
  const showsTags = tags !== "" && await mayReadTags(asking, target);
  const shownTags = showsTags ? element("UserTags", text(tags)) : "";
  return markup((mayRead ? metadataElement(meta) : "") + shownTags);
}

function metadataElement(meta: ObjectMeta): Xml {
  const fields = {
    ...minioMetadata(meta),
    ...lockHeaders(meta),
    ...encryptionField(meta),
  };
  const listed = Object.entries(fields).filter(([name]) => ELEMENT_NAME.test(name));
  return element("UserMetadata", Object.fromEntries(listed));
}

function encryptionField({ encryption }: ObjectMeta): Record<string, string> {
  if (encryption === undefined) return {};
  return encryption.kind === "customer"
    ? { "X-Amz-Server-Side-Encryption-Customer-Algorithm": "AES256" }
    : { "X-Amz-Server-Side-Encryption": encryption.kind };
}
