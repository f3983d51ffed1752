/** A bucket on another S3 server, or a prefix in it. Keys are relative to that prefix. */

import type { Bandwidth } from "../../base/bandwidth.ts";
import { Semaphore } from "../../base/async/semaphore.ts";
import { systemTimers, type Timers } from "../../base/async/timers.ts";
import type { KeyAddress, Tags } from "../../store/object_store.ts";
import type { ListPage } from "./bucket_view.ts";
import type { Capabilities } from "./capabilities.ts";
import { KeyListing, type ListedObject, type ObjectPage } from "./key_listing.ts";
import { listNames, readListPage } from "./list_page.ts";
import { REPLICATION_HEADER } from "./marker.ts";
import { aliasOf, needsOf, ObjectNames } from "./object_names.ts";
import type { Features } from "./probe_target.ts";
import { RemoteError, unlessStatus } from "./remote_error.ts";
import { parseRemoteObject, type RemoteObject } from "./remote_object.ts";
import { childrenOf, textOf, type XmlElement } from "./response_xml.ts";
import { type RemoteResponse, S3Client } from "./s3_client.ts";
import type { RemoteRequest } from "./permissions.ts";
import { Seal } from "./seal/seal.ts";
import type { Credentials } from "./sign_request.ts";
import type { ProbedCapability } from "./round_trip.ts";
import { TargetKnowledge } from "./target_knowledge.ts";
import { parseTargetUrl } from "./target_url.ts";
import { Throttle } from "./throttle.ts";
import type { OutageRetries } from "./outage_retries.ts";
import { STREAM_UNITS } from "./overlapped.ts";

const REMOTE_STREAM_CONCURRENCY = 4; // objects of at least 4 MiB per target

export interface RemoteTarget extends Credentials {
  /** `https://host/bucket`, optionally followed by `/prefix`. */
  readonly url: string;
  readonly region?: string | undefined;
  /** The recorded result of `check`. A capability that it lacks is probed when it is needed. */
  readonly capabilities?: Capabilities | undefined;
  /** The key of an encrypted copy, in its canonical form. It must never be logged. */
  readonly recoveryKey?: string | undefined;
  /** Present during a restore or an import. */
  readonly outageRetries?: OutageRetries | undefined;
}

/** The bandwidth limits the rate at which object bytes are sent. */
export interface RemoteOptions extends Bandwidth {
  /** The clock of that limit. */
  readonly timers?: Timers;
  /** A signal that has the same effect as disposing. */
  readonly signal?: AbortSignal | undefined;
  /** Another prefix of the same bucket, whose limits and probe results this one shares. */
  readonly sharesWith?: RemoteBucket | undefined;
}

/** The request headers that make a HEAD or GET return everything in a `RemoteObject`. */
export const DESCRIBE_HEADERS = { "x-amz-checksum-mode": "ENABLED", [REPLICATION_HEADER]: "1" };

/** Every method throws RemoteError. */
export class RemoteBucket implements Disposable {
  readonly client: S3Client;
  readonly bucket: string;
  readonly prefix: string;
  /** The bucket, and the prefix that probes use. */
  readonly root: KeyAddress;
  /** Limits the objects that are streamed concurrently, and with them the memory in use. */
  readonly streams: Semaphore;
  readonly knowledge: TargetKnowledge;
  readonly #stop = new AbortController();
  readonly #names: ObjectNames = new ObjectNames({
    can: (capability) => this.can(capability),
    exists: (name) => this.isOccupied(name),
    hasChildren: async (name) => {
      const query = { bucket: this.bucket, prefix: `${this.prefix}${name}/`, keysMax: 2 };
      for await (const child of listNames(this.client, query)) {
        if (child !== query.prefix) return true;
      }
      return false;
    },
  });
  readonly #listing: KeyListing;

  constructor(target: RemoteTarget, options: RemoteOptions = {}) {
    const { bytesPerSecond, timers = systemTimers, signal, sharesWith: other } = options;
    const { origin, bucket, prefix } = parseTargetUrl(target.url);
    const own = bytesPerSecond === undefined ? undefined : new Throttle(options, timers);
    const throttle = other === undefined ? own : other.client.throttle;
    // Only a condition can prove that a server has applied a write after the previous one.
    const reordersWrites = () => this.knowledge.lacks("hasConditions");
    const endpoint = { ...target, origin, throttle, reordersWrites };
    this.client = new S3Client(endpoint, undefined, other?.client.dialect);
    this.bucket = bucket;
    this.prefix = prefix;
    const { dialect } = this.client;
    if (target.recoveryKey !== undefined) dialect.seal ??= new Seal(target.recoveryKey, prefix);
    // Probes are not encrypted, so their prefix must not have the name of a copied bucket.
    this.root = { bucket, key: dialect.seal?.prefix ?? prefix };
    this.streams = other?.streams ?? new Semaphore(REMOTE_STREAM_CONCURRENCY * STREAM_UNITS);
    this.knowledge = other?.knowledge ?? new TargetKnowledge(target.capabilities);
    this.#listing = new KeyListing(this.client, { bucket, key: prefix }, this.#names);
    signal?.addEventListener("abort", () => this[Symbol.dispose](), { signal: this.signal });
    if (signal?.aborted) this[Symbol.dispose]();
  }

  /** Whether this is a part of an encrypted copy, which has no ordinary objects. */
  get isSealed(): boolean {
    return this.client.dialect.seal !== undefined;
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

  /** Returns the bucket and the object's full name on the server. Call `features` first. */
  locate(key: string): KeyAddress {
    return { bucket: this.bucket, key: this.prefix + this.#names.nameOf(key) };
  }

  /**
   * Shares the lookups of a key until the result is disposed of. If no other server writes the key,
   * listings of its `prefixes` may replace them.
   */
  hold(key: string, prefixes: readonly string[] = []): Disposable {
    const { client, bucket } = this;
    const name = this.locate(key).key;
    // An escaped name does not have the prefixes of its key.
    const own = prefixes.map((it) => this.prefix + it).filter((it) => name.startsWith(it));
    const list = (prefix: string): Promise<ListPage> => readListPage(client, { bucket, prefix });
    return client.reads.hold(name, () => client.dialect.listed.isAbsent(name, own, list));
  }

  /** Returns the key of a listed object, or undefined if it is not a copy of any key. */
  findKey(fullName: string): string | undefined {
    const isInside = fullName.startsWith(this.prefix) && fullName !== this.prefix;
    return isInside ? this.#names.findKey(fullName.slice(this.prefix.length)) : undefined;
  }

  /** Prepares a write of the key, and escapes its name if the target cannot hold the key. */
  async place(key: string): Promise<void> {
    if ((await this.features()).origin === undefined) await this.#names.place(key);
  }

  /** Returns whether the name has an object or a delete marker. On MinIO, both hide `name/…`. */
  async isOccupied(name: string): Promise<boolean> {
    const address = { bucket: this.bucket, key: this.prefix + name };
    const lookup = this.client.call({ method: "HEAD", ...address, isUnshared: true })
      .catch((error) =>
        error instanceof RemoteError && error.isDeleteMarker || Promise.reject(error)
      );
    return await unlessStatus([400, 404], lookup) !== undefined;
  }

  /** Records that the key's object was deleted. Returns whether its name was escaped. */
  forget(key: string): boolean {
    return this.#names.forget(key);
  }

  /** Checks that the bucket can be listed. Any failure concerns all objects, so it is retryable. */
  async ping(options: Pick<RemoteRequest, "isSingleAttempt"> = {}): Promise<void> {
    await this.#listing.readNames({ ...options, prefix: "", keysMax: 1 });
  }

  /** Proves that objects can be written and read back, and returns what the target supports. */
  check(): Promise<Capabilities> {
    return this.knowledge.check(this);
  }

  /** Returns the cached features. The first call also discovers the region and the escaped keys. */
  async features(): Promise<Features> {
    const features = await this.knowledge.features(this);
    if (features.origin === undefined) await this.#listing.readEscaped(false);
    return features;
  }

  /** Returns whether the target has a capability. Finding that out may write a probe object. */
  can(capability: ProbedCapability): Promise<boolean> {
    return this.knowledge.can(this, capability);
  }

  hasEncryption(): Promise<boolean> {
    return this.knowledge.hasEncryption(this);
  }

  /** Sends a request for an object. */
  async call(key: string, request: RemoteRequest): Promise<RemoteResponse> {
    // The response to a HEAD has no body that could correct the region.
    await this.features();
    try {
      return await this.client.call({ ...request, ...this.locate(key) });
    } catch (error) {
      // Revoked credentials and a policy that denies one key have the same status.
      if (error instanceof RemoteError && error.status === 403) await this.ping();
      throw error;
    }
  }

  async head(key: string): Promise<RemoteObject | undefined> {
    await this.features();
    // The target would refuse such a name, or answer for another key.
    const isImpossible = this.#names.nameOf(key) === key &&
      needsOf(key).some((need) => this.knowledge.lacks(need));
    if (isImpossible) return undefined;
    const request = this.call(key, { method: "HEAD", headers: DESCRIBE_HEADERS });
    const response = await unlessStatus([404], request);
    if (response === undefined) return undefined;
    const address = this.locate(key);
    // A restore does not know the target's limits, but the marker shows whose copy has answered.
    const alias = { ...address, key: aliasOf(address.key) };
    if (alias.key !== address.key && parseRemoteObject(alias, response.headers).marker) {
      return undefined;
    }
    return parseRemoteObject(address, response.headers);
  }

  /** Returns an object's tags, or undefined if the server does not support tags. */
  async findTags(key: string): Promise<Tags | undefined> {
    if (!(await this.features()).hasTags) return undefined;
    const request = { method: "GET", ...this.locate(key), query: { tagging: "" } } as const;
    return parseTags(await unlessStatus([404], this.client.callXml(request, "Tagging")));
  }

  /**
   * Yields the objects after the key `after`, holding one list page in memory. Some servers list in
   * another order than S3, or omit keys, so confirm any conclusion with `head`.
   */
  async *list(prefix: string, after?: string, keysMax?: number): AsyncGenerator<ListedObject> {
    yield* this.#listing.merge(prefix, after, await this.#findEscaped(prefix), keysMax);
  }

  /**
   * Returns one page of objects, and the continuation token unless it is the last one. The first
   * page also has all escaped keys.
   */
  async listPage(prefix: string, token: string | undefined): Promise<ObjectPage> {
    const escaped = token === undefined ? await this.#findEscaped(prefix) : [];
    if (token !== undefined) await this.features();
    const page = await this.#listing.readPlain({ prefix, token });
    return { ...page, objects: [...escaped, ...page.objects] };
  }

  async #findEscaped(prefix: string): Promise<ListedObject[]> {
    if ((await this.knowledge.features(this)).origin !== undefined) return [];
    return (await this.#listing.readEscaped(true)).filter(({ key }) => key.startsWith(prefix));
  }
}

/** Parses a Tagging document. */
export function parseTags(tagging: XmlElement | undefined): Tags {
  const tags = childrenOf(childrenOf(tagging, "TagSet")[0], "Tag");
  return Object.fromEntries(tags.map((tag) => [textOf(tag, "Key"), textOf(tag, "Value") ?? ""]));
}
