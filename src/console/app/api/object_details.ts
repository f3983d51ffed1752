/** Reads and updates the metadata, tags and versions of an object. */

import { type Client, pathOf } from "./client.ts";
import { decodeHeader, encodeHeader } from "./header_text.ts";
import type { VersionId } from "./objects.ts";
import { hasCode } from "./server_error.ts";
import { childOf, childrenOf, element, leaf, textOf } from "./xml.ts";

export interface ObjectDetails {
  readonly type: string;
  readonly sizeBytes: number;
  readonly modified: Date;
  readonly etag: string;
  readonly versionId: string | undefined;
  readonly encryption: string | undefined;
  /** A description of the object's lock, such as "until 2027-01-01 (COMPLIANCE)". */
  readonly lock: string | undefined;
  /** The user-defined metadata. */
  readonly metadata: Readonly<Record<string, string>>;
}

export interface Version extends Required<VersionId> {
  readonly isLatest: boolean;
  /** Whether this version is a delete marker. */
  readonly isDeleteMarker: boolean;
  readonly modified: Date;
  readonly sizeBytes: number;
}

export type Tags = readonly (readonly [name: string, value: string])[];

const METADATA = "x-amz-meta-";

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

export async function readDetails(
  client: Client,
  bucket: string,
  { key, versionId }: VersionId,
): Promise<ObjectDetails> {
  const { headers } = await client.send({
    method: "HEAD",
    path: pathOf(bucket, key),
    query: { versionId },
  });
  const retainedUntil = headers.get("x-amz-object-lock-retain-until-date");
  const isHeld = headers.get("x-amz-object-lock-legal-hold") === "ON";
  const locks = [
    ...(retainedUntil === null
      ? []
      : [`until ${retainedUntil.slice(0, 10)} (${headers.get("x-amz-object-lock-mode")})`]),
    ...(isHeld ? ["legal hold"] : []),
  ];
  return {
    type: headers.get("content-type") ?? "",
    sizeBytes: Number(headers.get("content-length")),
    modified: new Date(headers.get("last-modified") ?? 0),
    etag: (headers.get("etag") ?? "").replaceAll('"', ""),
    versionId: headers.get("x-amz-version-id") ?? undefined,
    encryption: headers.get("x-amz-server-side-encryption") ?? undefined,
    lock: locks.join(", ") || undefined,
    metadata: Object.fromEntries(
      [...headers].filter(([name]) => name.startsWith(METADATA)).map(([name, value]) => [
        name.slice(METADATA.length),
        decodeHeader(value),
      ]),
    ),
  };
}

/**
 * Replaces an object's content type and user-defined metadata by copying the object onto itself.
 * The other headers, the encryption and the ACL are preserved.
 */
export async function writeMetadata(
  client: Client,
  bucket: string,
  key: string,
  { type, metadata }: Pick<ObjectDetails, "type" | "metadata">,
): Promise<void> {
  const named = Object.entries(metadata).map((
    [name, value],
  ) => [METADATA + name, encodeHeader(value)]);
  const path = pathOf(bucket, key);
  const { headers } = await client.send({ method: "HEAD", path });
  await client.read({
    method: "PUT",
    path,
    headers: {
      ...pickHeaders(headers, (name) => NOT_INHERITED.includes(name) || REPLACED.includes(name)),
      "x-amz-copy-source": path,
      "x-amz-copy-source-if-match": headers.get("etag") ?? "",
      ...await grantHeaders(client, bucket, key),
      "x-amz-metadata-directive": "REPLACE",
      "content-type": type,
      ...Object.fromEntries(named),
    },
  });
}

export function pickHeaders(
  headers: Headers,
  isWanted: (name: string) => boolean,
): Record<string, string> {
  return Object.fromEntries([...headers].filter(([name]) => isWanted(name)));
}

/**
 * Returns the request headers that reproduce an object's ACL. Returns none if the ACL is private or
 * the user may not read it, and the copy is then private.
 */
export async function grantHeaders(
  client: Client,
  bucket: string,
  key: string,
): Promise<Record<string, string>> {
  const root = await client.read({ path: pathOf(bucket, key), query: { acl: "" } })
    .catch((error) => hasCode(error, "AccessDenied") ? undefined : Promise.reject(error));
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

export async function readTags(
  client: Client,
  bucket: string,
  key?: string,
  versionId?: string,
): Promise<Tags> {
  const root = await client.read({ path: pathOf(bucket, key), query: { tagging: "", versionId } });
  return childrenOf(childOf(root, "TagSet"), "Tag").map((tag) =>
    [textOf(tag, "Key"), textOf(tag, "Value")] as const
  );
}

export async function writeTags(
  client: Client,
  bucket: string,
  key: string | undefined,
  tags: Tags,
): Promise<void> {
  const path = pathOf(bucket, key);
  const query = { tagging: "" };
  if (tags.length === 0) {
    await client.send({ method: "DELETE", path, query });
    return;
  }
  const set = tags.map(([name, value]) => element("Tag", leaf("Key", name), leaf("Value", value)));
  const body = element("Tagging", element("TagSet", ...set));
  await client.send({ method: "PUT", path, query, body });
}

/** Lists the versions of one key, newest first. */
export async function listVersions(
  client: Client,
  bucket: string,
  key: string,
): Promise<readonly Version[]> {
  const versions: Version[] = [];
  for await (const page of versionPages(client, bucket, key)) {
    const own = page.filter((version) => version.key === key);
    versions.push(...own);
    if (own.length < page.length) break;
  }
  return versions;
}

/** Yields the versions of all keys with the prefix, one list page at a time. */
export async function* versionPages(client: Client, bucket: string, prefix: string) {
  let [keyMarker, idMarker] = ["", ""];
  do {
    const root: Element = await client.read({
      path: pathOf(bucket),
      query: {
        versions: "",
        "encoding-type": "url",
        prefix,
        "key-marker": keyMarker || undefined,
        "version-id-marker": idMarker || undefined,
      },
    });
    yield Array.from(root.children).flatMap((child) =>
      ["Version", "DeleteMarker"].includes(child.localName) ? [versionOf(child)] : []
    );
    keyMarker = decodeURIComponent(textOf(root, "NextKeyMarker"));
    idMarker = textOf(root, "NextVersionIdMarker");
  } while (keyMarker !== "");
}

function versionOf(child: Element): Version {
  return {
    key: decodeURIComponent(textOf(child, "Key")),
    versionId: textOf(child, "VersionId"),
    isLatest: textOf(child, "IsLatest") === "true",
    isDeleteMarker: child.localName === "DeleteMarker",
    modified: new Date(textOf(child, "LastModified")),
    sizeBytes: Number(textOf(child, "Size")),
  };
}
