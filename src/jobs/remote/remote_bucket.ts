/** A bucket on another S3 server, or a prefix in it. Keys are relative to that prefix. */

import { ReadRateLimiter } from "../../base/async/read_rate_limiter.ts";
import { Semaphore } from "../../base/async/semaphore.ts";
import { sleep, systemTimers, type Timers } from "../../base/async/timers.ts";
import { KiB } from "../../base/limits.ts";
import type { Body, Tags, Target } from "../../store/object_store.ts";
import { REPLICATION_HEADER } from "./marker.ts";
import { type Features, probeEncryption, probeFeatures } from "./probe_target.ts";
import { RemoteError, unlessStatus } from "./remote_error.ts";
import { parseRemoteObject, type RemoteObject, unquote } from "./remote_object.ts";
import { childrenOf, listedKey, textOf, type XmlElement } from "./response_xml.ts";
import { type RemoteResponse, S3Client } from "./s3_client.ts";
import type { RemoteRequest } from "./permissions.ts";
import type { Credentials } from "./sign_request.ts";
import { findTargetParts, type TargetParts } from "./target_url.ts";

const REMOTE_FEATURES_MS = 60_000; // how long a target's probed features are cached
const REMOTE_STREAM_CONCURRENCY = 4; // objects per target that are too large to buffer
const REMOTE_SLICE_BYTES = 16 * KiB; // the unit in which a bandwidth limit is applied

export interface RemoteTarget extends Credentials {
  /** `https://host/bucket`, optionally followed by `/prefix`. */
  readonly url: string;
  readonly region?: string | undefined;
}

export interface RemoteOptions {
  /** The limit on the rate at which object bytes are sent. */
  readonly bytesPerSecond?: number | undefined;
  /** The clock of that limit. */
  readonly timers?: Timers;
  /** A signal that has the same effect as disposing. */
  readonly signal?: AbortSignal | undefined;
}

export interface Capabilities extends Omit<Features, "origin" | "isMinio"> {
  readonly hasEncryption: boolean;
}

export interface ListedObject {
  readonly key: string;
  readonly size: number;
  readonly etag: string;
}

/** The request headers that make a HEAD or GET return everything in a `RemoteObject`. */
export const DESCRIBE_HEADERS = { "x-amz-checksum-mode": "ENABLED", [REPLICATION_HEADER]: "1" };

/** Splits a target's URL. Throws RemoteError. */
export function parseTargetUrl(text: string): TargetParts {
  const parts = findTargetParts(text);
  if (parts !== undefined) return parts;
  throw new RemoteError(
    "InvalidUrl",
    "the URL must have the form https://host/bucket or https://host/bucket/prefix, " +
      "without credentials",
  );
}

/** Every method throws RemoteError. */
export class RemoteBucket implements Disposable {
  readonly client: S3Client;
  readonly bucket: string;
  readonly prefix: string;
  /** Limits the objects that are streamed concurrently, and with them the memory in use. */
  readonly streams = new Semaphore(REMOTE_STREAM_CONCURRENCY);
  /** The observed support for If-Match and If-None-Match on writes. Some servers ignore them. */
  conditions: "unknown" | "enforced" | "refused" = "unknown";
  readonly #stop = new AbortController();
  readonly #throttle: { readonly rate: ReadRateLimiter; readonly slots: Semaphore } | undefined;
  #features: { readonly value: Promise<Features>; readonly expiresMs: number } | undefined;
  #hasEncryption = false;

  constructor(target: RemoteTarget, options: RemoteOptions = {}) {
    const { bytesPerSecond, timers = systemTimers, signal } = options;
    const { origin, bucket, prefix } = parseTargetUrl(target.url);
    this.client = new S3Client({ ...target, origin });
    this.bucket = bucket;
    this.prefix = prefix;
    this.#throttle = bytesPerSecond === undefined ? undefined : {
      rate: new ReadRateLimiter(bytesPerSecond, timers, (ms, stop) => sleep(timers, ms, stop)),
      // Each running upload sends a slice per second, so that the server does not time it out.
      slots: new Semaphore(Math.ceil(bytesPerSecond / REMOTE_SLICE_BYTES)),
    };
    signal?.addEventListener("abort", () => this[Symbol.dispose](), { signal: this.signal });
    if (signal?.aborted) this[Symbol.dispose]();
  }

  /** The signal that aborts when the bucket is disposed of. */
  get signal(): AbortSignal {
    return this.#stop.signal;
  }

  [Symbol.dispose](): void {
    this.#stop.abort(new RemoteError("Stopped", "the copy was stopped", { isRetryable: true }));
    this.client[Symbol.dispose]();
  }

  /** Waits for requests of this bucket. If they take longer, disposes of it and throws. */
  async within<T>(timeoutMs: number, requests: Promise<T>): Promise<T> {
    const timer = setTimeout(() => this[Symbol.dispose](), timeoutMs);
    try {
      return await requests;
    } catch (cause) {
      if (!this.signal.aborted) throw cause;
      const message = `${this.client.origin} did not respond within ${timeoutMs / 1000} seconds`;
      throw new RemoteError("Unreachable", message, { isRetryable: true, cause });
    } finally {
      clearTimeout(timer);
    }
  }

  /** Returns the bucket and the full key on the server. */
  locate(key: string): Target {
    return { bucket: this.bucket, key: this.prefix + key };
  }

  /** Checks that the bucket can be listed. Any failure concerns all objects, so it is retryable. */
  async ping(): Promise<void> {
    await this.#list({ prefix: this.prefix, "max-keys": "1" });
  }

  /** Checks that the bucket is writable, and returns what it supports. It leaves no object. */
  async check(): Promise<Capabilities> {
    const { hasTags, hasLock, isLockDenied } = await this.features();
    return { hasTags, hasLock, isLockDenied, hasEncryption: await this.hasEncryption() };
  }

  /** Returns the cached features. The first call also discovers the region. */
  features(): Promise<Features> {
    if (this.#features === undefined || performance.now() > this.#features.expiresMs) {
      const value = this.ping().then(() => probeFeatures(this.client, this.locate("")));
      this.#features = { value, expiresMs: performance.now() + REMOTE_FEATURES_MS };
      value.catch(() => this.#features = undefined);
    }
    return this.#features.value;
  }

  async hasEncryption(): Promise<boolean> {
    return this.#hasEncryption ||= await probeEncryption(this.client, this.locate(""));
  }

  /** Sends a request for an object. Bytes in its body count towards the bandwidth limit. */
  async call(key: string, request: RemoteRequest): Promise<RemoteResponse> {
    // The response to a HEAD has no body that could correct the region.
    await this.features();
    const { body } = request;
    const isLimited = this.#throttle !== undefined && typeof body === "object";
    using _slot = isLimited ? await this.#throttle.slots.acquire(1, this.signal) : undefined;
    const size = body instanceof Uint8Array ? body.length : isLimited ? body.size : 0;
    const limited = isLimited &&
      { size, open: () => this.#throttled(body instanceof Uint8Array ? [body] : body.open()) };
    try {
      return await this.client.call({
        ...request,
        ...this.locate(key),
        ...(limited && { body: limited }),
      });
    } catch (error) {
      // Revoked credentials and a policy that denies one key have the same status.
      if (error instanceof RemoteError && error.status === 403) await this.ping();
      throw error;
    }
  }

  async head(key: string): Promise<RemoteObject | undefined> {
    const request = this.call(key, { method: "HEAD", headers: DESCRIBE_HEADERS });
    const response = await unlessStatus([404], request);
    return response && parseRemoteObject(this.locate(key), response.headers);
  }

  /** Returns an object's tags, or undefined if the server does not support tags. */
  async findTags(key: string, versionId?: string): Promise<Tags | undefined> {
    if (!(await this.features()).hasTags) return undefined;
    const query = { tagging: "", versionId };
    const request = { method: "GET", ...this.locate(key), query } as const;
    return parseTags(await unlessStatus([404], this.client.callXml(request, "Tagging")));
  }

  /**
   * Yields the objects after the key `after`, holding one list page in memory. Some servers list in
   * another order than S3, or omit keys, so confirm any conclusion with `head`.
   */
  async *list(prefix: string, after?: string): AsyncGenerator<ListedObject> {
    const start = after ? this.prefix + after : undefined;
    for (let page = await this.listPage(prefix, { "start-after": start });;) {
      yield* page.objects;
      if (page.token === undefined) return;
      page = await this.listPage(prefix, { "continuation-token": page.token });
    }
  }

  /** Returns one page of `list`, and the continuation token unless it is the last one. */
  async listPage(
    prefix: string,
    position: Readonly<Partial<Record<"start-after" | "continuation-token", string | undefined>>>,
  ): Promise<{ objects: ListedObject[]; token?: string }> {
    const page = await this.#list({ prefix: this.prefix + prefix, ...position });
    const decode = listedKey(page);
    const objects = childrenOf(page, "Contents").flatMap((entry) => {
      const name = decode(textOf(entry, "Key"));
      const key = name.slice(this.prefix.length);
      if (key === "" || !name.startsWith(this.prefix + prefix)) return [];
      return { key, size: Number(textOf(entry, "Size")), etag: unquote(textOf(entry, "ETag")) };
    });
    if (textOf(page, "IsTruncated") !== "true") return { objects };
    const token = textOf(page, "NextContinuationToken");
    if (token && token !== position["continuation-token"]) return { objects, token };
    const message = `the listing of ${this.client.origin} does not advance`;
    throw new RemoteError("NotS3", message, { isRetryable: true });
  }

  async #list(parameters: RemoteRequest["query"]): Promise<XmlElement> {
    const query = { "list-type": "2", "encoding-type": "url", ...parameters };
    try {
      const request = { method: "GET", bucket: this.bucket, query } as const;
      return await this.client.callXml(request, "ListBucketResult");
    } catch (cause) {
      if (!(cause instanceof RemoteError) || cause.isRetryable) throw cause;
      throw new RemoteError(cause.code, cause.message, { isRetryable: true, cause });
    }
  }

  async *#throttled(body: Body | Iterable<Uint8Array>): Body {
    for await (const chunk of body) {
      for (let at = 0; at < chunk.length; at += REMOTE_SLICE_BYTES) {
        const slice = chunk.subarray(at, at + REMOTE_SLICE_BYTES);
        await this.#throttle?.rate.spend(slice.length, this.signal);
        this.signal.throwIfAborted();
        yield slice;
      }
    }
  }
}

/** Parses a Tagging document. */
export function parseTags(tagging: XmlElement | undefined): Tags {
  const tags = childrenOf(childrenOf(tagging, "TagSet")[0], "Tag");
  return Object.fromEntries(tags.map((tag) => [textOf(tag, "Key"), textOf(tag, "Value") ?? ""]));
}
