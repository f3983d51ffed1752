/** The HTTP cache of Bazel: https://bazel.build/remote/caching#http-caching */

import { nameOf } from "../../base/disk/paths.ts";
import { eachLimited, TimeSlice } from "../../base/async/concurrency.ts";
import { S3Error } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import { requireSoundEntry } from "../../store/cache_entries.ts";
import { findObject } from "../../store/find_object.ts";
import { INLINE_BODY_BYTES_MAX, READ_WHOLE_BYTES_MAX } from "../../store/hashed_body.ts";
import type { BodyMemory } from "../admission/body_memory.ts";
import {
  ACTION_RESULT,
  type BlobReference,
  findReferences,
  type Schema,
  TREE,
} from "./action_result.ts";
import type { Protocol } from "./protocol.ts";
import type { ObjectCall } from "../s3/call.ts";
import { openBlake3 } from "../../base/hashes/blake3.ts";
import type { Body } from "../../store/object_store.ts";
import type { Payload } from "../auth/body/payload.ts";

const DIGEST = /^(?:[0-9a-f]{64}|[0-9a-f]{40})$/;
const SHA1_CHARS = 40;
const CONCURRENT_LOOKUPS = 16;
/** The memory for a message and its parsed references, as a multiple of the message's size. */
const MEMORY_FACTOR = 3;

/** The content-addressable store, whose entries are named after their hash. */
export const BAZEL_BLOBS: Protocol = {
  keys: /(?:^|\/)cas\/[^/]+$/,
  checkWrite({ operation: { key }, payload }) {
    const name = nameOf(key);
    if (DIGEST.test(name)) return requireDigest(payload, name);
    throw new S3Error("InvalidDigest", {
      message: "The name of an entry in cas/ must be its SHA-256, BLAKE3 or SHA-1 hash, in " +
        "lowercase hex digits. Set Bazel's --digest_function to one of these.",
    });
  },
};

/**
 * The action cache, whose entries name blobs. Bazel may download those blobs much later in the
 * build, and must then start again if one is gone. An entry is therefore a miss unless all its
 * blobs exist. Looking them up counts as a use, which makes them the last to be evicted.
 */
export const BAZEL_ACTIONS: Protocol = {
  keys: /(?:^|\/)ac\/(?:[0-9a-f]{64}|[0-9a-f]{40})$/,
  checkRead: (call, memory) => new BlobCheck(call, memory).run(),
};

/** Checks the blobs of one action, and reads at most LIMITS.bazelMessageBytesMax to do so. */
class BlobCheck {
  readonly #call: ObjectCall;
  readonly #memory: BodyMemory;
  /** The prefix of the blobs' keys, which is next to the action's `ac/`. */
  readonly #prefix: string;
  readonly #trees = new Set<string>();
  readonly #turn = new TimeSlice();
  #bytesLeft: number = LIMITS.bazelMessageBytesMax;

  constructor(call: ObjectCall, memory: BodyMemory) {
    this.#call = call;
    this.#memory = memory;
    this.#prefix = call.operation.key.replace(/ac\/[^/]+$/, "cas/");
  }

  /** Throws NoSuchKey unless the action and all of its blobs exist. */
  async run(): Promise<void> {
    await this.#checkMessage(this.#call.operation.key, ACTION_RESULT);
    for (const key of this.#trees) await this.#checkMessage(key, TREE);
  }

  async #checkMessage(key: string, schema: Schema): Promise<void> {
    const { operation: { bucket }, services: { store }, caller } = this.#call;
    await requireSoundEntry(store, { bucket, key });
    using object = await store.open({ bucket, key });
    this.#bytesLeft -= object.info.size;
    if (this.#bytesLeft < 0) throw miss("The action's result is too large to be checked.");
    // Like any GET, a small message is read without a reservation, and never waits for uploads.
    const bytes = object.info.size > READ_WHOLE_BYTES_MAX ? object.info.size * MEMORY_FACTOR : 0;
    using _reservation = await this.#memory.take(bytes, caller, bytes);
    const body = object.body();
    const message = body instanceof Uint8Array ? body : await new Response(body).bytes();
    const references = await findReferences(message, schema, this.#turn);
    if (references === undefined && schema === TREE) throw miss("The action names a broken tree.");
    // Other tools, such as ccache with layout=bazel, store data in ac/ that names no blobs.
    await eachLimited(references ?? [], CONCURRENT_LOOKUPS, (blob) => this.#require(blob));
  }

  async #require({ kind, hash, size }: BlobReference): Promise<void> {
    const { operation: { bucket }, services: { store } } = this.#call;
    while (this.#turn.isOver) await this.#turn.rest();
    const key = this.#prefix + hash;
    const blob = DIGEST.test(hash) ? await findObject(store, { bucket, key }) : undefined;
    if (blob?.size !== size) throw miss("The action names a blob that is not in the cache.");
    if (kind === "tree") this.#trees.add(key);
  }
}

function miss(message: string): S3Error {
  return new S3Error("NoSuchKey", { message });
}

/**
 * Returns a payload that throws BadDigest at its end, unless `name` is its hash. Bazel's requests
 * do not say which hash the name is.
 */
function requireDigest(payload: Payload, name: string): Payload {
  payload.wantChecksum(name.length === SHA1_CHARS ? "SHA1" : "SHA256");
  return { ...payload, wantChecksum: () => {}, body: verifyBlob(payload, name) };
}

async function* verifyBlob(payload: Payload, name: string): Body {
  let blake3: ReturnType<typeof openBlake3> | undefined;
  // BLAKE3 is the slower hash here, so a small blob gets it only if its SHA-256 does not match.
  const isSmall = (payload.length ?? Infinity) <= INLINE_BODY_BYTES_MAX;
  const retained: Uint8Array[] = [];
  for await (const chunk of payload.body) {
    if (isSmall) retained.push(chunk);
    else if (name.length !== SHA1_CHARS) (blake3 ??= openBlake3()).update(chunk);
    yield chunk;
  }
  if (payload.checksum()?.value === Uint8Array.fromHex(name).toBase64()) return;
  blake3 ??= openBlake3();
  for (const chunk of retained) blake3.update(chunk);
  if (blake3.finalize().toHex() === name) return;
  throw new S3Error("BadDigest", {
    message: "The name of the entry in cas/ is not its SHA-256, BLAKE3 or SHA-1 hash.",
  });
}
