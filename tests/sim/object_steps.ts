/**
 * Object operations for simulated clients. Each object carries its version's id, so reads can be
 * verified.
 */

import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import type {
  Body,
  ByteRange,
  KeyAddress,
  ObjectInfo,
  ObjectMeta,
  ObjectStore,
  OpenObject,
  VersionAddress,
  WriteCondition,
} from "../../src/store/object_store.ts";
import type { Content, Contents } from "./contents.ts";
import { GuaranteeViolation } from "./history.ts";
import type { Version } from "./object_model.ts";

/** The part size of multipart uploads, which is the minimum that S3 allows. */
const PART_BYTES = 5 * 1024 * 1024;
const CHUNK_BYTES = 256 * 1024;
const TAG = "tag";

export function metaOf({ id }: Content): ObjectMeta {
  return { headers: {}, user: { id }, tags: {}, acl: "private" };
}

export function tagsOf(tag: string): ObjectMeta["tags"] {
  return { [TAG]: tag };
}

export async function* bodyOf(bytes: Uint8Array): Body {
  for (let start = 0; start < bytes.length; start += CHUNK_BYTES) {
    yield bytes.subarray(start, start + CHUNK_BYTES);
  }
}

export async function putContent(
  store: ObjectStore,
  target: KeyAddress,
  content: Content,
  condition: WriteCondition = {},
): Promise<ObjectInfo> {
  const { bytes } = content;
  const finalize = () => metaOf(content);
  const request = { ...target, body: bodyOf(bytes), sizeHint: bytes.length, finalize, condition };
  return await store.put(request);
}

/** Splits a body into one or more parts of at most PART_BYTES. */
export function partsOf({ bytes }: Content): readonly Uint8Array[] {
  const count = Math.max(1, Math.ceil(bytes.length / PART_BYTES));
  return Array.from(
    { length: count },
    (_, index) => bytes.subarray(index * PART_BYTES, (index + 1) * PART_BYTES),
  );
}

/**
 * Reads and verifies an object or a range of it. Throws GuaranteeViolation if the metadata and
 * bytes are not from one version.
 */
export async function readContent(
  store: ObjectStore,
  target: VersionAddress,
  contents: Contents,
  rangeOf: (info: ObjectInfo) => ByteRange | undefined = () => undefined,
): Promise<Version> {
  using object = await store.open(target);
  const version = versionOf(object.info, contents);
  const range = rangeOf(object.info);
  const expected = contents.find(version.id)?.bytes ?? new Uint8Array();
  const { start, end } = range ?? { start: 0, end: expected.length - 1 };
  const found = await bytesOf(object, range);
  if (Buffer.compare(found, expected.subarray(start, end + 1)) !== 0) {
    throw new GuaranteeViolation(
      `${target.bucket}/${target.key}: ${found.length} bytes from ${start} on aren't those of ${version.id}`,
    );
  }
  return version;
}

/** Returns the version that the info describes. Throws GuaranteeViolation if no client wrote it. */
export function versionOf(info: ObjectInfo, contents: Contents): Version {
  const { bucket, key, meta, size, etag } = info;
  const id = meta.user["id"] ?? "";
  const content = contents.find(id);
  if (content === undefined) {
    throw new GuaranteeViolation(`no client wrote ${bucket}/${key}: id "${id}"`);
  }
  // Tries the MD5 first, because multipart objects are rare and hashing their parts is slow.
  const isItsEtag = etag === content.md5 || etag === uploadedEtag(content);
  if (size !== content.bytes.length || !isItsEtag) {
    throw new GuaranteeViolation(
      `${bucket}/${key}: ${size} bytes with ETag ${etag} are not ${id}, which has ` +
        `${content.bytes.length} and ${etagsOf(content).join(" or ")}`,
    );
  }
  return { id, tag: meta.tags[TAG] ?? "" };
}

/** Returns the content's possible ETags, for a single-part and a multipart upload. */
export function etagsOf(content: Content): readonly string[] {
  return [content.md5, uploadedEtag(content)];
}

/** Returns the multipart ETag, which is based on the MD5 of the parts' MD5s. */
function uploadedEtag(content: Content): string {
  const parts = partsOf(content);
  const hash = createHash("md5");
  for (const part of parts) hash.update(createHash("md5").update(part).digest());
  return `${hash.digest("hex")}-${parts.length}`;
}

async function bytesOf(object: OpenObject, range: ByteRange | undefined): Promise<Uint8Array> {
  const body = object.body(range);
  return body instanceof Uint8Array ? body : Buffer.concat(await Array.fromAsync(body));
}
