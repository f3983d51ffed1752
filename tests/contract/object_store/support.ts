/** Provides the fixture type, bodies and request helpers of the ObjectStore suite. */

import { IS_EXHAUSTIVE } from "../../support/exhaustive.ts";
import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { assert, assertEquals, AssertionError, assertRejects } from "@std/assert";
import { S3Error, type S3ErrorCode } from "../../../src/base/errors.ts";
import type {
  Body,
  ByteRange,
  KeyAddress,
  ListPosition,
  ListQuery,
  ObjectInfo,
  ObjectMeta,
  ObjectStore,
  OpenObject,
  PartInfo,
  PutRequest,
  UploadAddress,
  UploadInfo,
} from "../../../src/store/object_store.ts";

/** A store without buckets. Disposal removes the store. */
export interface StoreFixture extends AsyncDisposable {
  readonly store: ObjectStore;
}

/** A feature that a store may lack, usually because it is accessed through the S3 protocol. */
export type Capability =
  /** Buckets and uploads with any owner or none. Over S3, the signer is the owner. */
  | "anyOwner"
  /** Arbitrary strings as CORS configuration, policy or region. Over S3, they are validated. */
  | "opaqueSettings"
  /** The metadata of an incomplete upload, which S3 never returns. */
  | "uploadMeta"
  /** The original part numbers, and part checksums for an object with a full-object checksum. */
  | "partDetails"
  /** Noncurrent versions. */
  | "versions"
  /** Stored settings and write conditions that have no counterpart in the S3 API. */
  | "internals"
  /** Locked versions, which cannot be cleaned up after a test. */
  | "locks"
  /**
   * Encryption parameters on each call. Their S3 headers are tested in
   * tests/api/s3/objects/encryption.test.ts.
   */
  | "encryption"
  /** Reading a range of a replaced version. Over S3, each range is a separate request. */
  | "pinnedRange";

export interface SuiteOptions {
  /** Capabilities that the store lacks, each with the reason. */
  readonly lacks?: Partial<Record<Capability, string>>;
  /**
   * Whether all tests share one server. Its output is read between tests, which Deno would report
   * as a leak.
   */
  readonly isServerShared?: boolean;
  /** Whether the stores share connections that outlive a test, which disables the leak checks. */
  readonly keepsConnections?: boolean;
  /** A pattern for the names of slow tests to skip. */
  readonly skips?: RegExp;
  /** Registers only the tests that need this capability. */
  readonly only?: Capability;
}

/**
 * Tests that make thousands of requests or directories to explore an engine. CI runs them against
 * every engine directly, so they run through a server process only with `ZS3_TEST_EXHAUSTIVE`.
 */
const EXHAUSTIVE =
  /in any order|any sequence of operations|a large bucket|however many versions|hundreds of levels/;

export class Suite {
  readonly #name: string;
  readonly #open: () => Promise<StoreFixture>;
  readonly #options: SuiteOptions;

  constructor(name: string, open: () => Promise<StoreFixture>, options: SuiteOptions) {
    this.#name = name;
    this.#open = open;
    this.#options = options;
  }

  /** Registers a test that gets its own empty store. */
  test(name: string, run: (store: ObjectStore) => Promise<void>, needs?: Capability): void {
    if (this.#options.only !== undefined && this.#options.only !== needs) return;
    if (this.#options.isServerShared && EXHAUSTIVE.test(name) && !IS_EXHAUSTIVE) return;
    // These tests do not apply to this store on any machine, so they do not count as skipped.
    if (needs !== undefined && this.#options.lacks?.[needs] !== undefined) return;
    if (this.#options.skips?.test(name)) return;
    Deno.test({
      name: `${this.#name}: ${name}`,
      sanitizeOps: !this.#options.isServerShared && !this.#options.keepsConnections,
      sanitizeResources: !this.#options.keepsConnections,
      fn: async () => {
        try {
          await using fixture = await this.#open();
          await run(fixture.store);
        } catch (error) {
          // Work left running by a failed test can make the cleanup fail too. Report the original
          // error.
          throw error instanceof SuppressedError ? error.suppressed : error;
        }
      },
    });
  }

  /** Registers a test that gets its own store with one bucket, named BUCKET. */
  testInBucket(name: string, run: (store: ObjectStore) => Promise<void>, needs?: Capability): void {
    this.test(name, async (store) => {
      await createBucket(store, BUCKET);
      await run(store);
    }, needs);
  }
}

export const BUCKET = "bucket";
export const MiB = 1024 * 1024;

export const PLAIN_META: ObjectMeta = { headers: {}, user: {}, tags: {}, acl: "private" };

export function at(key: string, bucket = BUCKET): KeyAddress {
  return { bucket, key };
}

export function createBucket(store: ObjectStore, bucket: string): Promise<void> {
  return store.createBucket(bucket, { owner: "minioadmin", acl: "private" });
}

export type BodyLike = string | Uint8Array | readonly Uint8Array[] | Body;

export function bodyOf(content: BodyLike): Body {
  if (typeof content === "string") return bodyOf([new TextEncoder().encode(content)]);
  if (content instanceof Uint8Array) return bodyOf([content]);
  return isIterable(content) ? passing(content) : content;
}

function isIterable(content: readonly Uint8Array[] | Body): content is readonly Uint8Array[] {
  return Symbol.iterator in content;
}

async function* passing(chunks: readonly Uint8Array[]): Body {
  for (const chunk of chunks) yield await Promise.resolve(chunk);
}

/** Yields the chunks, and then throws instead of ending. */
export async function* breakingBody(error: Error, chunks: readonly Uint8Array[]): Body {
  yield* passing(chunks);
  throw error;
}

export interface PutOptions extends Partial<Omit<PutRequest, "body" | "finalize" | "key">> {
  readonly meta?: Partial<ObjectMeta>;
}

export function put(
  store: ObjectStore,
  key: string,
  content: BodyLike,
  { meta = {}, ...options }: PutOptions = {},
): Promise<ObjectInfo> {
  const finalize = () => ({ ...PLAIN_META, ...meta });
  return store.put({ bucket: BUCKET, key, body: bodyOf(content), finalize, ...options });
}

export async function readBytes(
  store: ObjectStore,
  target: KeyAddress,
  range?: ByteRange,
): Promise<Uint8Array> {
  using object = await store.open(target);
  return await bytesOf(object, range);
}

export async function bytesOf(object: OpenObject, range?: ByteRange): Promise<Uint8Array> {
  return new Uint8Array(await new Response(object.body(range)).arrayBuffer());
}

export async function readText(
  store: ObjectStore,
  key: string,
  versionId?: string,
): Promise<string> {
  const target = { ...at(key), ...(versionId !== undefined && { versionId }) };
  return new TextDecoder().decode(await readBytes(store, target));
}

export function md5Of(content: string | Uint8Array): string {
  return createHash("md5").update(content).digest("hex");
}

/** Returns pseudorandom bytes for a seed, so that misplaced data is detected. */
export function pattern(length: number, seed = 1): Uint8Array<ArrayBuffer> {
  const words = new Uint32Array(Math.ceil(length / 4));
  let state = seed >>> 0 || 1;
  for (let i = 0; i < words.length; i++) {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    words[i] = state;
  }
  return new Uint8Array(words.buffer, 0, length);
}

export function joined(chunks: readonly Uint8Array[]): Uint8Array {
  return new Uint8Array(Buffer.concat(chunks));
}

/** Returns the value, and fails the test if it is undefined. */
export function present<T>(value: T | undefined, what: string): T {
  if (value === undefined) throw new AssertionError(`${what} is missing`);
  return value;
}

/** Asserts that two large byte arrays are equal, quickly and without printing them. */
export function assertBytes(actual: Uint8Array, expected: Uint8Array, message = ""): void {
  assertEquals(actual.length, expected.length, `length ${message}`);
  assert(Buffer.compare(actual, expected) === 0, `bytes differ ${message}`);
}

/** Asserts that two long lists of names are equal, and prints only the first difference. */
export function assertNames(
  actual: readonly string[],
  expected: readonly string[],
  message = "",
): void {
  const length = Math.max(actual.length, expected.length);
  for (let i = 0; i < length; i++) {
    if (actual[i] === expected[i]) continue;
    const [found, wanted] = [actual[i], expected[i]].map((name) => shortened(JSON.stringify(name)));
    throw new AssertionError(`name ${i} is ${found} instead of ${wanted} ${message}`);
  }
}

/** Copies `info` to a plain object, because a store may implement its fields as getters. */
export function plain(info: ObjectInfo): ObjectInfo {
  const { bucket, key, size, etag, modifiedMs, meta, partCount, versionId } = info;
  return { bucket, key, size, etag, modifiedMs, meta, partCount, versionId };
}

/** Asserts that both arguments describe the same object version. */
export function assertSameInfo(actual: ObjectInfo, expected: ObjectInfo): void {
  assertEquals(plain(actual), plain(expected));
}

/** Asserts that the promise rejects with an S3Error that has one of the codes, and returns it. */
export async function assertCode(
  promise: Promise<unknown>,
  ...codes: readonly S3ErrorCode[]
): Promise<S3Error> {
  const error: S3Error = await assertRejects(() => promise, S3Error);
  assert(codes.includes(error.code), `${error.code} is none of ${codes.join(", ")}`);
  return error;
}

export const WHOLE_LIST: ListQuery = {
  prefix: "",
  delimiter: "",
  after: { kind: "start" },
  limit: 1000,
};

/** Returns the keys and common prefixes of one page. */
export async function listNames(
  store: ObjectStore,
  query: Partial<ListQuery> = {},
): Promise<string[]> {
  const page = await store.list(BUCKET, { ...WHOLE_LIST, ...query });
  return page.entries.map((entry) => entry.kind === "object" ? entry.object.key : entry.prefix);
}

/** Returns the keys and common prefixes of all pages, and checks that only the last is not full. */
export async function listAllNames(
  store: ObjectStore,
  query: Partial<Omit<ListQuery, "after">>,
): Promise<string[]> {
  const full = { ...WHOLE_LIST, ...query };
  const names: string[] = [];
  let after: ListPosition | undefined = { kind: "start" };
  while (after !== undefined) {
    const page = await store.list(BUCKET, { ...full, after });
    names.push(
      ...page.entries.map((entry) => entry.kind === "object" ? entry.object.key : entry.prefix),
    );
    assert(page.next === undefined || page.entries.length === full.limit, "a page isn't full");
    after = page.next;
  }
  return names;
}

/** Yields to the event loop. A loop of immediately resolved calls would starve timers and I/O. */
export function nextTurn(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, 0));
}

export function createUpload(
  store: ObjectStore,
  key: string,
  init: Partial<Pick<UploadInfo, "meta" | "checksum" | "initiator">> = {},
): Promise<UploadInfo> {
  const plain = { initiator: "minioadmin", meta: PLAIN_META, checksum: undefined };
  return store.createUpload({ bucket: BUCKET, key, ...plain, ...init });
}

export function putPart(
  store: ObjectStore,
  upload: UploadAddress,
  number: number,
  content: BodyLike,
  checksum?: PartInfo["checksum"],
): Promise<PartInfo> {
  const { bucket, key, uploadId } = upload;
  const finalize = () => checksum;
  const bytes = typeof content === "string" ? new TextEncoder().encode(content) : content;
  const sizeHint = bytes instanceof Uint8Array ? { sizeHint: bytes.length } : {};
  return store.putPart({
    bucket,
    key,
    uploadId,
    number,
    body: bodyOf(content),
    finalize,
    ...sizeHint,
  });
}

export function targetOf({ bucket, key, uploadId }: UploadAddress): UploadAddress {
  return { bucket, key, uploadId };
}

function shortened(text: string | undefined): string {
  if (text === undefined) return "missing";
  return text.length <= 60 ? text : `${text.slice(0, 60)}… (${text.length})`;
}
