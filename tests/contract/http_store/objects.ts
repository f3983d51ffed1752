/**
 * Implements the object methods of HttpStore. Bodies are buffered before they are sent, because the
 * result of `finalize` goes into the headers.
 */

import { createHash } from "node:crypto";
import { S3Error } from "../../../src/base/errors.ts";
import type {
  Body,
  BodyDigest,
  ByteRange,
  CopyRequest,
  Deletion,
  KeyAddress,
  LockPatch,
  ObjectInfo,
  ObjectPart,
  ObjectPatch,
  ObjectStore,
  OpenObject,
  PutRequest,
  VersionAddress,
  WriteCondition,
} from "../../../src/store/object_store.ts";
import { joined } from "../object_store/support.ts";
import { encode } from "./signer.ts";
import type { S3Connection, S3Reply, S3Request } from "./connection.ts";
import {
  aclOf,
  bypassHeader,
  conditionHeaders,
  findChecksum,
  metaHeaders,
  parseTags,
  readMeta,
  taggingXml,
} from "./metadata.ts";
import { parseRoot, textOf } from "./xml.ts";

type ObjectHalf = Pick<
  ObjectStore,
  "head" | "open" | "findParts" | "put" | "delete" | "copy" | "update"
>;

const CHECKSUM_MODE = { "x-amz-checksum-mode": "ENABLED" };

export class HttpObjects implements ObjectHalf {
  readonly #connection: S3Connection;

  constructor(connection: S3Connection) {
    this.#connection = connection;
  }

  async head(target: VersionAddress): Promise<ObjectInfo> {
    const reply = await this.#head(target);
    return await this.#describe(target, reply, Number(reply.header("content-length")));
  }

  async open(target: VersionAddress): Promise<OpenObject> {
    const { bucket, key } = target;
    const reply = await this.#connection.send({
      method: "GET",
      bucket,
      key,
      query: versionQuery(target),
      headers: CHECKSUM_MODE,
    });
    const info = await this.#describe(
      target,
      reply,
      Number(reply.header("content-length")),
    );
    let isPassedOn = false;
    return {
      info,
      body: (range) => {
        if (range !== undefined) return this.#readRange(info, range);
        isPassedOn = true;
        return reply.stream();
      },
      [Symbol.dispose]: () => isPassedOn || reply.cancel(),
    };
  }

  async findParts(target: VersionAddress): Promise<readonly ObjectPart[] | undefined> {
    const first = await this.#head(target, { partNumber: "1" });
    const count = first.headers.get("x-amz-mp-parts-count");
    if (count === undefined) return undefined;
    const parts: ObjectPart[] = [];
    for (let number = 1; number <= Number(count); number++) {
      const reply = await this.#head(target, { partNumber: String(number) });
      const checksum = findChecksum(reply)?.value;
      const size = Number(reply.header("content-length"));
      parts.push({ number, size, ...(checksum !== undefined && { checksum }) });
    }
    return parts;
  }

  async put({ bucket, key, body, finalize, condition }: PutRequest): Promise<ObjectInfo> {
    const headers = conditionHeaders(condition);
    const request = { method: "PUT", bucket, key, headers } as const;
    const { bytes, finalized } = await receiveToSend(this.#connection, request, body, finalize);
    const reply = await this.#connection.send({
      ...request,
      headers: { ...headers, ...metaHeaders(finalized) },
      body: bytes,
    });
    const etag = reply.etag();
    const versionId = reply.headers.get("x-amz-version-id");
    reply.cancel();
    const written = { size: bytes.length, meta: finalized, versionId };
    return await this.infoOf({ bucket, key }, etag, written);
  }

  async delete(target: VersionAddress, condition?: WriteCondition): Promise<Deletion> {
    const { bucket, key } = target;
    const headers = conditionHeaders(condition);
    const query = versionQuery(target);
    const reply = await this.#connection.send({ method: "DELETE", bucket, key, query, headers });
    reply.cancel();
    return {
      versionId: reply.headers.get("x-amz-version-id"),
      isMarker: reply.headers.get("x-amz-delete-marker") === "true",
    };
  }

  async copy({ from, to, plan, condition }: CopyRequest): Promise<ObjectInfo> {
    const source = await this.head(from);
    const { meta, checksum } = plan(source);
    const text = await this.#connection.sendForXml({
      method: "PUT",
      bucket: to.bucket,
      key: to.key,
      headers: {
        ...metaHeaders(meta),
        ...conditionHeaders(condition),
        "x-amz-copy-source": encode(`${from.bucket}/${from.key}`) +
          (from.versionId === undefined ? "" : `?versionId=${from.versionId}`),
        "x-amz-copy-source-if-match": `"${source.etag}"`,
        "x-amz-metadata-directive": "REPLACE",
        "x-amz-tagging-directive": "REPLACE",
        ...(checksum !== "keep" && { "x-amz-checksum-algorithm": checksum }),
      },
    });
    const etag = textOf(parseRoot(text, "CopyObjectResult"), "ETag").replaceAll('"', "");
    return await this.infoOf(to, etag, { size: source.size, meta });
  }

  async update(target: VersionAddress, { tags, acl, lock }: ObjectPatch): Promise<ObjectInfo> {
    const { bucket, key } = target;
    const request = { method: "PUT", bucket, key } as const;
    if (tags !== undefined) {
      const query = { tagging: "", ...versionQuery(target) };
      await this.#connection.sendForXml({ ...request, query, body: taggingXml(tags) });
    }
    if (acl !== undefined) {
      const query = { acl: "", ...versionQuery(target) };
      await this.#connection.sendForXml({ ...request, query, headers: { "x-amz-acl": acl } });
    }
    if (lock !== undefined) await this.#updateLock(target, lock);
    return await this.head(target);
  }

  async #updateLock(target: VersionAddress, lock: LockPatch): Promise<void> {
    const { bucket, key } = target;
    const put = async (name: string, xml: string) => {
      const query = { [name]: "", ...versionQuery(target) };
      const body = new TextEncoder().encode(xml);
      const headers = bypassHeader(lock);
      await this.#connection.sendForXml({ method: "PUT", bucket, key, query, body, headers });
    };
    const { retention, isHeld } = lock;
    if (retention !== undefined) {
      const elements = retention === null
        ? ""
        : `<Mode>${retention.mode}</Mode><RetainUntilDate>${
          new Date(retention.untilMs).toISOString()
        }</RetainUntilDate>`;
      await put("retention", `<Retention>${elements}</Retention>`);
    }
    if (isHeld !== undefined) {
      await put("legal-hold", `<LegalHold><Status>${isHeld ? "ON" : "OFF"}</Status></LegalHold>`);
    }
  }

  /**
   * Returns the HEAD result for the version just written. If it was already replaced, returns the
   * locally known values.
   */
  async infoOf(
    { bucket, key }: KeyAddress,
    etag: string,
    written: Pick<ObjectInfo, "size" | "meta"> & Partial<Pick<ObjectInfo, "versionId">>,
  ): Promise<ObjectInfo> {
    const current = await this.head({ bucket, key }).catch(undefinedIfMissing);
    const { versionId } = written;
    const isCurrent = current?.etag === etag &&
      (versionId === undefined || versionId === current.versionId);
    if (isCurrent) return current;
    const facts = { etag, modifiedMs: Date.now(), partCount: undefined };
    return { bucket, key, ...written, ...facts, versionId };
  }

  /**
   * Sends a HEAD. A 404 does not say whether the key or the bucket is missing, so a second HEAD
   * checks.
   */
  async #head(target: VersionAddress, part: Record<string, string> = {}): Promise<S3Reply> {
    const { bucket, key } = target;
    const query = { ...part, ...versionQuery(target) };
    const request = { method: "HEAD", bucket, headers: CHECKSUM_MODE } as const;
    try {
      return await this.#connection.send({ ...request, key, query });
    } catch (cause) {
      if (!isCode(cause, "NoSuchKey")) throw cause;
      if (target.versionId !== undefined) throw new S3Error("NoSuchVersion", { cause });
      throw await this.#bucketExists(bucket) ? cause : new S3Error("NoSuchBucket", { cause });
    }
  }

  /** Returns whether the bucket exists. Any other failure is thrown. */
  async #bucketExists(bucket: string): Promise<boolean> {
    try {
      await this.#connection.send({ method: "HEAD", bucket });
      return true;
    } catch (error) {
      if (isCode(error, "NoSuchKey")) return false;
      throw error;
    }
  }

  async #describe(target: VersionAddress, reply: S3Reply, size: number): Promise<ObjectInfo> {
    const { bucket, key } = target;
    const etag = reply.etag();
    const parts = /-(\d+)$/.exec(etag)?.[1];
    return {
      bucket,
      key,
      size,
      etag,
      modifiedMs: Date.parse(reply.header("last-modified")),
      meta: { ...readMeta(reply), ...await this.#readTagsAndAcl(target, reply) },
      partCount: parts === undefined ? undefined : Number(parts),
      versionId: reply.headers.get("x-amz-version-id"),
    };
  }

  /** Reads the tags and ACL with separate requests, by which time the key may have been deleted. */
  async #readTagsAndAcl(
    target: VersionAddress,
    reply: S3Reply,
  ): Promise<Pick<ObjectInfo["meta"], "tags" | "acl">> {
    const read = (query: Record<string, string>) =>
      this.#connection.sendForXml({
        method: "GET",
        bucket: target.bucket,
        key: target.key,
        query: { ...query, ...versionQuery(target) },
      }).catch(undefinedIfMissing);
    const isTagged = reply.headers.has("x-amz-tagging-count");
    const tagging = isTagged ? await read({ tagging: "" }) : undefined;
    const policy = await read({ acl: "" });
    return {
      tags: tagging === undefined ? {} : parseTags(tagging),
      acl: policy === undefined ? "private" : aclOf(policy),
    };
  }

  #readRange(info: ObjectInfo, { start, end }: ByteRange): ReadableStream<Uint8Array<ArrayBuffer>> {
    const { bucket, key, etag } = info;
    const headers = { range: `bytes=${start}-${end}`, "if-match": `"${etag}"` };
    const { readable, writable } = new TransformStream<Uint8Array<ArrayBuffer>>();
    this.#connection.send({ method: "GET", bucket, key, headers }).then(
      (reply) => reply.stream().pipeTo(writable),
    ).catch((error) => writable.abort(error));
    return readable;
  }
}

function versionQuery({ versionId }: VersionAddress): Record<string, string> {
  return versionId === undefined ? {} : { versionId };
}

/**
 * Buffers the body and calls `finalize`. If either fails, the server is still sent a truncated or
 * wrongly hashed body, so that its own rejection is tested. The original error is then rethrown.
 */
export async function receiveToSend<Finalized>(
  connection: S3Connection,
  request: S3Request,
  body: Body,
  finalize: (digest: BodyDigest) => Finalized,
): Promise<{ bytes: Uint8Array; finalized: Finalized }> {
  const chunks: Uint8Array[] = [];
  try {
    for await (const chunk of body) chunks.push(chunk);
  } catch (error) {
    await connection.sendBroken({ ...request, body: joined(chunks) });
    throw error;
  }
  const bytes = joined(chunks);
  try {
    const md5 = createHash("md5").update(bytes).digest("hex");
    return { bytes, finalized: finalize({ md5, size: bytes.length }) };
  } catch (error) {
    await connection.sendForged({ ...request, body: bytes });
    throw error;
  }
}

function undefinedIfMissing(error: unknown): undefined {
  if (!isCode(error, "NoSuchKey") && !isCode(error, "NoSuchBucket")) throw error;
}

function isCode(error: unknown, code: S3Error["code"]): error is S3Error {
  return error instanceof S3Error && error.code === code;
}
