/** Reads and updates the metadata, tags and versions of an object. */

import { listPairs } from "../forms/form.ts";
import { METADATA_FORM } from "../forms/object_forms.ts";
import { client, pathOf } from "./client.ts";
import { decodeHeader } from "./header_text.ts";
import { type Lock, lockOf } from "./object_lock.ts";
import { type VersionId, WITH_FILE_DATE } from "./objects.ts";
import { hasCode, NO_OBJECT, ServerError } from "./server_error.ts";
import { childOf, childrenOf, element, leaf, textOf } from "./xml.ts";

export interface ObjectDetails {
  readonly type: string;
  readonly sizeBytes: number;
  readonly modified: Date;
  /** The earlier date that the object's file has kept. */
  readonly fileDate: Date | undefined;
  readonly etag: string;
  readonly versionId: string | undefined;
  readonly encryption: string | undefined;
  readonly lock: Lock;
  /** The content type and the user-defined metadata, under the names that their editor uses. */
  readonly metadata: Pairs;
}

export type Pairs = readonly (readonly [name: string, value: string])[];

const METADATA = "x-amz-meta-";
const RETAINED_UNTIL = "x-amz-object-lock-retain-until-date";
const LOCK_MODE = "x-amz-object-lock-mode";
const LEGAL_HOLD = "x-amz-object-lock-legal-hold";

const LINK_READERS = "Anyone who may read the copy's name can then read that content.";

/** The properties that a copy never inherits from its source, so the request must repeat them. */
export const NOT_INHERITED = [
  "x-amz-storage-class",
  "x-amz-website-redirect-location",
  "x-amz-server-side-encryption",
  "x-amz-server-side-encryption-aws-kms-key-id",
  "x-amz-server-side-encryption-context",
  "x-amz-server-side-encryption-bucket-key-enabled",
];

/** The further properties that a copy drops when it replaces the metadata. */
export const REPLACED = [
  "cache-control",
  "content-disposition",
  "content-encoding",
  "content-language",
  "expires",
];

export async function readHeaders(bucket: string, { key, versionId }: VersionId): Promise<Headers> {
  const path = pathOf(bucket, key);
  const query = { versionId, ...WITH_FILE_DATE };
  const response = await client.send({ method: "HEAD", path, query }).catch((error) => {
    // The response to a HEAD request has no body that could explain it.
    throw hasCode(error, "404") ? new ServerError("404", NO_OBJECT) : error;
  });
  return response.headers;
}

/**
 * Returns whether the version "null" of a key may have content. While versioning is suspended or
 * excludes the key, every write and deletion replaces that version.
 */
export function mayHaveNullContent(bucket: string, key: string): Promise<boolean> {
  // The status is 405 for a delete marker.
  return readHeaders(bucket, { key, versionId: "null" })
    .then(() => true, (error) => !hasCode(error, "404", "405"));
}

/** Returns the dates in the result of `readHeaders`. */
export function datesOf(headers: Headers): Pick<ObjectDetails, "modified" | "fileDate"> {
  const seconds = headers.get("x-zs3-file-time");
  return {
    modified: new Date(headers.get("last-modified") ?? 0),
    fileDate: seconds === null ? undefined : new Date(Number(seconds) * 1000),
  };
}

export async function readDetails(bucket: string, version: VersionId): Promise<ObjectDetails> {
  const headers = await readHeaders(bucket, version);
  const metadata = [...headers].filter(([name]) => name.startsWith(METADATA))
    .map(([name, value]) => [name, decodeHeader(value)]);
  const type = headers.get("content-type") ?? "";
  return {
    type,
    sizeBytes: Number(headers.get("content-length")),
    ...datesOf(headers),
    etag: (headers.get("etag") ?? "").replaceAll('"', ""),
    versionId: headers.get("x-amz-version-id") ?? undefined,
    encryption: headers.get("x-amz-server-side-encryption") ?? undefined,
    lock: lockOf(headers),
    metadata: listPairs(
      METADATA_FORM.read({ ...Object.fromEntries(metadata), "content-type": type }),
    ),
  };
}

/** Returns a warning if this version is a symbolic link, which a copy turns into a file. */
export function findLinkWarnings(headers: Headers): readonly string[] {
  const warning = "A symbolic link will become a copy of the file that it points to.";
  return headers.has("x-zs3-symlink") ? [`${warning} ${LINK_READERS}`] : [];
}

/** Returns the headers of a retention that has not ended, and of a legal hold that is on. */
export function lockHeaders(headers: Headers): Record<string, string> {
  const isRetained = Date.parse(headers.get(RETAINED_UNTIL) ?? "") > Date.now();
  const names = [
    ...isRetained ? [RETAINED_UNTIL, LOCK_MODE] : [],
    ...headers.get(LEGAL_HOLD) === "ON" ? [LEGAL_HOLD] : [],
  ];
  return pickHeaders(headers, (name) => names.includes(name));
}

export function pickHeaders(
  headers: Headers,
  isWanted: (name: string) => boolean,
): Record<string, string> {
  return Object.fromEntries([...headers].filter(([name]) => isWanted(name)));
}

/**
 * Returns the request headers that reproduce an object's ACL. Returns none if the ACL is private,
 * and undefined if the user may not read it. In both cases the copy is private.
 */
export async function grantHeaders(
  bucket: string,
  key: string,
): Promise<Record<string, string> | undefined> {
  const root = await client.read({ path: pathOf(bucket, key), query: { acl: "" } })
    .catch((error) => hasCode(error, "AccessDenied") ? undefined : Promise.reject(error));
  if (root === undefined) return undefined;
  const grants = childrenOf(childOf(root, "AccessControlList"), "Grant").map((grant) => ({
    header: `x-amz-grant-${textOf(grant, "Permission").toLowerCase().replace("_", "-")}`,
    grantee: granteeOf(childOf(grant, "Grantee")),
  }));
  const owner = granteeOf(childOf(root, "Owner"));
  if (grants.every(({ grantee }) => grantee === owner)) return {};
  return Object.fromEntries(
    [...Map.groupBy(grants, ({ header }) => header)]
      .map(([header, group]) => [header, group.map(({ grantee }) => grantee).join(", ")]),
  );
}

function granteeOf(element: Element | undefined): string {
  const uri = childOf(element, "URI")?.textContent;
  return uri ? `uri="${uri}"` : `id="${childOf(element, "ID")?.textContent ?? ""}"`;
}

export async function readTags(bucket: string, key: string, versionId?: string): Promise<Pairs> {
  const root = await client.read({ path: pathOf(bucket, key), query: { tagging: "", versionId } });
  return childrenOf(childOf(root, "TagSet"), "Tag").map((tag) =>
    [textOf(tag, "Key"), textOf(tag, "Value")] as const
  );
}

export async function writeTags(bucket: string, key: string, tags: Pairs): Promise<void> {
  const request = { path: pathOf(bucket, key), query: { tagging: "" } };
  if (tags.length === 0) {
    await client.send({ ...request, method: "DELETE" });
    return;
  }
  const set = tags.map(([name, value]) => element("Tag", leaf("Key", name), leaf("Value", value)));
  const body = element("Tagging", element("TagSet", ...set));
  await client.send({ ...request, method: "PUT", body });
}
