/**
 * Encrypts the requests to an encrypted copy, and decrypts their responses. The client applies it
 * below its caches, so every other layer sees plaintext. It sends only what it knows how to
 * protect, and refuses anything else. The manual's page on formats specifies the result.
 */

import { hash } from "node:crypto";
import { freeBytes } from "../../../base/bytes.ts";
import { MiB } from "../../../base/limits.ts";
import { bufferedResponse, readDeclaredBytes, type StreamedResponse } from "../response_body.ts";
import type { RemoteRequest } from "../permissions.ts";
import { RemoteError } from "../remote_error.ts";
import { encodeComponent } from "../sign_request.ts";
import { keyIdOf } from "./recovery_key.ts";
import { SealedNames } from "./sealed_names.ts";
import { openRecord, RECORD_OVERHEAD_BYTES, sealRecord } from "./sealed_record.ts";

type Send = (request: RemoteRequest) => Promise<StreamedResponse>;

export const COPY_SOURCE_HEADER = "x-amz-copy-source";
const RESERVED = ".zs3/";
/** The names of probes, which have fixed content. */
const PROBE = /^(?:\/?\.zs3-probe\/|zs3-replication-probe$)/;
/** The records that stay readable, so that any release can tell that the copy is encrypted. */
const READABLE = /^\.zs3\/(?:owner$|state\/)/;
const CHUNK = /^\.zs3\/buckets\/[^/]+\/[^/]+\/versions\/[0-9a-f]{32}\.(\d+)$/;
/** A folder that is never written. Listing it still proves that the target answers. */
const EMPTY_FOLDER = `${RESERVED}none/`;
const POSITIONS = ["start-after", "marker", "key-marker"];
const RECORD_BYTES_MAX = 64 * MiB + RECORD_OVERHEAD_BYTES;

export class Seal {
  /** The copy's prefix in its bucket. */
  readonly prefix: string;
  readonly keyId: string;
  readonly #recoveryKey: string;
  readonly #names: SealedNames;

  constructor(recoveryKey: string, prefix: string) {
    this.prefix = prefix;
    this.keyId = keyIdOf(recoveryKey);
    this.#recoveryKey = recoveryKey;
    this.#names = new SealedNames(recoveryKey);
  }

  /** Throws RemoteError with the code Damaged if a record that was read is not authentic. */
  async send(request: RemoteRequest, send: Send): Promise<StreamedResponse> {
    const { method, key, query = {}, headers = {} } = request;
    if (key === undefined) return await send(this.sealListing(request));
    const name = this.#relative(key);
    if (!this.encrypts(name)) return await send(request);
    const isWhole = !("range" in headers) && Object.keys(query).every((it) => it === "versionId");
    if (!name.startsWith(RESERVED) && (method === "GET" || method === "HEAD")) {
      throw new RemoteError("NoSuchKey", "the copy has no ordinary objects", { status: 404 });
    }
    if (!name.startsWith(RESERVED) || !isWhole || method === "POST") throw refusal();
    const stored = { ...request, key: this.prefix + this.#names.seal(name), headers: {} };
    if (method === "PUT") {
      return await this.#upload(name, request, (it) => send({ ...stored, ...it }));
    }
    const response = await send(stored);
    if (method === "DELETE") return response;
    const size = Number(response.headers["content-length"]) - RECORD_OVERHEAD_BYTES;
    const described = { ...response.headers, "content-length": String(Math.max(0, size)) };
    if (method === "HEAD") return { ...response, headers: described };
    using _read = response;
    const record = await readDeclaredBytes(response, RECORD_BYTES_MAX);
    const content = record && this.openRecord(name, record);
    // A small record may share its buffer with others.
    if (record !== undefined && record.length > MiB) freeBytes(record as Uint8Array<ArrayBuffer>);
    if (content === undefined) {
      throw new RemoteError("Damaged", `the object ${name} on the target is damaged`);
    }
    return bufferedResponse({ ...response, headers: described }, [content]);
  }

  /** `name` is relative to the copy's prefix. */
  encrypts(name: string): boolean {
    return !PROBE.test(name) && !READABLE.test(name);
  }

  /** Widens the prefix to a whole folder, so the caller must filter the names that are listed. */
  sealListing(request: RemoteRequest): RemoteRequest {
    if (request.query?.prefix === undefined) return request;
    const query = { ...request.query };
    const prefix = this.#relative(request.query.prefix);
    if (PROBE.test(prefix)) return request;
    const isEmpty = prefix !== "" && !prefix.startsWith(RESERVED);
    const stored = request.isWholeName ? this.#names.seal(prefix) : this.#names.sealFolder(prefix);
    query.prefix = this.prefix + (isEmpty ? EMPTY_FOLDER : stored);
    for (const name of POSITIONS) {
      const after = query[name];
      if (after !== undefined) query[name] = isEmpty ? undefined : this.positionOf(after);
    }
    return { ...request, query };
  }

  /** Returns the place of a full name in the target's order, which differs from that of names. */
  positionOf(fullName: string): string {
    const isOwn = fullName.startsWith(this.prefix + RESERVED);
    return isOwn ? this.prefix + this.#names.sealPosition(this.#relative(fullName)) : fullName;
  }

  /** Returns the full name of a listed object. */
  openName(listed: string): string {
    const isOwn = listed.startsWith(this.prefix + RESERVED);
    return isOwn ? this.prefix + this.#names.open(this.#relative(listed)) : listed;
  }

  /** `name` is relative to the copy's prefix. */
  sealRecord(name: string, content: Uint8Array): Uint8Array<ArrayBuffer> {
    return sealRecord(this.#recoveryKey, contextOf(name), content);
  }

  /** Returns undefined unless the record is authentic. */
  openRecord(name: string, record: Uint8Array): Uint8Array | undefined {
    return openRecord(this.#recoveryKey, contextOf(name), record);
  }

  async #upload(
    name: string,
    { bucket, headers, body }: RemoteRequest,
    send: (fields: Partial<RemoteRequest>) => Promise<StreamedResponse>,
  ): Promise<StreamedResponse> {
    const source = headers?.[COPY_SOURCE_HEADER];
    if (source !== undefined) {
      const from = this.#relative(decodeURIComponent(source).slice(`/${bucket}/`.length));
      if (contextOf(from) !== contextOf(name)) throw refusal();
      const path = `/${bucket}/${this.prefix}${this.#names.seal(from)}`;
      const encoded = path.split("/").map(encodeComponent).join("/");
      return await send({ headers: { [COPY_SOURCE_HEADER]: encoded } });
    }
    if (!(body instanceof Uint8Array)) throw refusal();
    const record = this.sealRecord(name, body);
    const md5 = hash("md5", record, "base64");
    const described = { "content-type": "application/octet-stream", "content-md5": md5 };
    const response = await send({ headers: described, body: record });
    // After a failure, the connection may still be sending the record.
    freeBytes(record);
    return response;
  }

  #relative(fullName: string): string {
    if (!fullName.startsWith(this.prefix)) throw refusal();
    return fullName.slice(this.prefix.length);
  }
}

/** A chunk is bound only to its index, so that the target can copy it for a moved file. */
function contextOf(name: string): string {
  const [, index] = CHUNK.exec(name) ?? [];
  return index === undefined ? `name ${name}` : `chunk ${index}`;
}

function refusal(): RemoteError {
  return new RemoteError("Unsealed", "this request cannot be encrypted, so it was not sent");
}
