/** Uploads an object in parts, and continues with the parts that an earlier attempt has sent. */

import { hash } from "node:crypto";
import { ignoreThrown } from "../../base/errors.ts";
import { checksumHeaderName } from "../../base/hashes/checksum.ts";
import type { Checksum, ObjectInfo } from "../../store/object_store.ts";
import { copyMovedPart, type MovedCopy } from "./moved_copy.ts";
import { Multipart } from "./multipart.ts";
import { overlapped } from "./overlapped.ts";
import { isInterruption, type PartialMultipart, type PartialUploads } from "./partial_uploads.ts";
import type { RemoteRequest } from "./permissions.ts";
import type { RemoteBucket } from "./remote_bucket.ts";
import { RemoteError } from "./remote_error.ts";
import type { SourceBytes, SourcePart } from "./source_bytes.ts";

export interface UploadContent {
  readonly info: ObjectInfo;
  readonly bytes: SourceBytes;
  /** The ETag of the object to replace, or undefined if the key must not exist. */
  readonly replaces: string | undefined;
  readonly moved?: MovedCopy | undefined;
  /** The copy that is being replaced, if the object may start with its bytes. */
  readonly shorter?: MovedCopy | undefined;
  /** The list that keeps an interrupted upload. Without it, that upload is aborted. */
  readonly uploads?: PartialUploads | undefined;
}

type Headers = Record<string, string>;

const PARTS_IN_FLIGHT_MAX = 3;
/** The codes of a target that no longer has the parts, as after its lifecycle rule. */
const LOST_CODES = ["NoSuchUpload", "InvalidPart"];

/** Returns the size of the parts that the target did not copy from its own objects. */
export async function uploadParts(
  remote: RemoteBucket,
  content: UploadContent,
  headers: Headers,
  condition: Headers,
): Promise<number> {
  const { info, bytes, uploads } = content;
  const { checksum } = info.meta;
  const type = checksum && { "x-amz-checksum-type": checksum.type };
  const algorithm = checksum && { "x-amz-checksum-algorithm": checksum.algorithm };
  const whole = checksum?.type === "FULL_OBJECT" &&
    { ...type, [checksumHeaderName(checksum.algorithm)]: checksum.value };
  uploads?.backoff.requireRoom(info.size);
  const partial = await findOrCreate(remote, content, { ...headers, ...algorithm, ...type });
  const upload = multipartOf(remote, partial);
  const isResumed = partial.etags.length > 0;
  try {
    const copiedBytes = await sendMissing(remote, content, partial);
    const list = bytes.parts.map((part, index) => ({
      ETag: partial.etags[index] || quotedMd5Of(part),
      ...(checksum && { [`Checksum${checksum.algorithm}`]: part.checksum ?? "" }),
    }));
    await upload.complete(list, { ...condition, ...whole });
    uploads?.remove(partial.id);
    uploads?.backoff.noteStored(info.size);
    return info.size - copiedBytes;
  } catch (error) {
    const sent = bytes.parts.filter((_, index) => typeof partial.etags[index] === "string");
    uploads?.backoff.noteFailure(error, info.size, sent.reduce((sum, it) => sum + it.size, 0));
    const isLost = error instanceof RemoteError && LOST_CODES.includes(error.code);
    if (uploads !== undefined && isInterruption(error) && !isLost) throw error;
    // The first error is the one to report. The abort fails too if the target is down.
    const isAborted = await upload.abort().catch(() => Promise.reject(error));
    uploads?.remove(partial.id);
    // No attempt continues an upload with this id, so it is discarded later.
    if (!isAborted) uploads?.add({ ...partial, id: partial.uploadId });
    if (!isLost || !isResumed) throw error;
    // The caller looks at the target again, which may have completed the upload after all.
    throw new RemoteError("UploadLost", error.message, { isRetryable: true, cause: error });
  }
}

export function multipartOf(remote: RemoteBucket, { name, uploadId }: PartialMultipart): Multipart {
  return new Multipart(remote.client, { bucket: remote.bucket, key: name }, uploadId);
}

export function integrityHeaders(part: SourcePart, checksum: Checksum | undefined): Headers {
  return {
    "content-md5": part.md5,
    ...(checksum && part.checksum && { [checksumHeaderName(checksum.algorithm)]: part.checksum }),
  };
}

async function findOrCreate(
  remote: RemoteBucket,
  { info: { key, modifiedMs, size }, bytes, replaces, uploads }: UploadContent,
  headers: Headers,
): Promise<PartialMultipart> {
  const to = remote.locate(key);
  // An upload is dated by its start, so it cannot replace an object that was written after that.
  const id = hash("sha256", JSON.stringify([to, headers, bytes.etag, replaces]));
  const earlier = uploads?.find(id);
  if (earlier?.kind === "parts") return earlier;
  const { uploadId } = await Multipart.create(remote.client, to, headers);
  const version = { id, key, modifiedMs, size };
  const partial: PartialMultipart = {
    kind: "parts",
    ...version,
    name: to.key,
    uploadId,
    etags: [],
  };
  uploads?.add(partial);
  await uploads?.save();
  return partial;
}

/** Returns the number of bytes that the target has copied from its own objects. */
async function sendMissing(
  remote: RemoteBucket,
  { info, bytes, moved, shorter }: UploadContent,
  partial: PartialMultipart,
): Promise<number> {
  let hasDiffered = false;
  const copy = async (request: RemoteRequest, part: SourcePart): Promise<string | undefined> => {
    if (moved !== undefined) return await copyMovedPart(moved, request, part);
    if (!shorter || hasDiffered || part.start + part.size > shorter.object.size) return undefined;
    // A target that cannot copy must still get the upload, which also reports any outage.
    const etag = await copyMovedPart(shorter, request, part).catch(ignoreThrown(RemoteError));
    hasDiffered ||= etag === undefined;
    return etag;
  };
  const send = async ([index, part]: [number, SourcePart]): Promise<number> => {
    const request = multipartOf(remote, partial).requestOf(index);
    const copied = await copy(request, part);
    const put = {
      ...request,
      headers: integrityHeaders(part, info.meta.checksum),
      body: part.body,
    };
    const etag = copied || (await remote.call(info.key, put)).headers.etag;
    partial.etags[index] = etag === quotedMd5Of(part) ? "" : etag ?? "";
    return copied ? part.size : 0;
  };
  const missing = bytes.parts.entries().filter(([at]) => typeof partial.etags[at] !== "string");
  const limits = { streams: remote.streams, callsMax: PARTS_IN_FLIGHT_MAX };
  let copiedBytes = 0;
  for await (const size of overlapped(missing, limits, send)) copiedBytes += size;
  return copiedBytes;
}

function quotedMd5Of({ md5 }: SourcePart): string {
  return `"${Uint8Array.fromBase64(md5).toHex()}"`;
}
