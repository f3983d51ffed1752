/** Appends to an object, at a cost that does not depend on the object's size. */

import { type Appender, type Growth, retryOnBlobGone } from "./blobs.ts";
import { requireBucket } from "./find_object.ts";
import { chunksOf } from "./hashed_body.ts";
import type { Rule } from "./model.ts";
import type * as api from "./object_store.ts";
import {
  cannotAppend,
  cannotAppendTrailer,
  checkAppend,
  createByAppend,
  extendObject,
} from "./rules/append.ts";
import type { Draft } from "./rules/changes.ts";
import { objectOf, type StoreCore } from "./store_core.ts";

/** The object that an append extends. */
interface Base<Blob> extends Disposable {
  readonly info: api.ObjectInfo;
  readonly growth: Growth<Blob>;
}

/**
 * Hashes the body as a continuation of the present object while it arrives. If another object of
 * the same size has taken the key by then, the received bytes are hashed again for that one.
 */
export async function append<Blob>(
  core: StoreCore<Blob>,
  request: api.AppendRequest,
): Promise<api.ObjectInfo> {
  const { bucket, key, offset, sizeHint } = request;
  const { blobs, blobs: { appender } } = core;
  if (appender === undefined) {
    throw cannotAppend("in a cluster, because each append would rewrite the list of blocks");
  }
  appender.requireBucket(bucket);
  using first = await retryOnBlobGone(() => openBase(core, appender, request));
  // A cache should make room for the new bytes by evicting other objects.
  if (first !== undefined) core.quotas?.noteRead(first.info);
  const quota = core.quotaOf(core.index.knownSettings(bucket));
  using reservation = quota && await core.reserveForBody(bucket, quota, sizeHint);
  const body = first === undefined ? request.body : hashedBy(first.growth, request.body);
  // Only an append at offset 0 can create the object, whose ETag is then the MD5 of the body.
  const isUnhashed = request.ignoresMd5 === true && offset > 0;
  const written = await blobs.write({ bucket, key, sizeHint, isUnhashed }, body);
  return await core.orDiscard(written.blob, async () => {
    const info = objectOf(request, written, request.finalize(written.digest));
    const tail = { info, parts: undefined, blob: written.blob };
    // This throws. A cache would otherwise evict the object to make room for its own new bytes.
    if (quota && offset + info.size > quota.bytes) {
      (await core.reserve(bucket, quota, offset + info.size))?.[Symbol.dispose]();
    }
    await reservation?.fill(info.size);
    let attempts = 0;
    return await retryOnBlobGone(async () => {
      if (attempts++ === 0) return await commit(core, request, first, tail);
      using base = await openBase(core, appender, request);
      if (base !== undefined) await hashAgain(core, base.growth, tail);
      return await commit(core, request, base, tail);
    });
  });
}

/** Returns undefined if the request creates the object. The rule checks again at commit. */
async function openBase<Blob>(
  { index, blobs }: StoreCore<Blob>,
  appender: Appender<Blob>,
  request: api.AppendRequest,
): Promise<Base<Blob> | undefined> {
  const { bucket, key } = request;
  const object = await index.find({ bucket, key });
  checkAppend(await requireBucket(index, bucket), object, request);
  if (object?.kind !== "object") return undefined;
  blobs.requireSound?.(object.info, object.blob);
  const growth = await appender.open(object, request);
  return { info: object.info, growth, [Symbol.dispose]: () => growth[Symbol.dispose]() };
}

async function commit<Blob>(
  core: StoreCore<Blob>,
  request: api.AppendRequest,
  base: Base<Blob> | undefined,
  tail: Draft<Blob>,
): Promise<api.ObjectInfo> {
  const { bucket, key, cause } = request;
  const change = (rule: Rule<Blob, api.ObjectInfo>) =>
    core.change({ bucket, key }, rule, "ObjectCreated:Put", cause);
  if (base === undefined) {
    if (await core.blobs.looksEncrypted?.(tail.blob)) throw cannotAppendTrailer();
    return await change(createByAppend(tail, request));
  }
  const grown = await base.growth.extend(tail.blob, tail.info.meta.checksum);
  const rule = extendObject(base.info, tail.info, grown, request);
  if (!grown.isCopy) return await change(rule);
  const info = await core.orDiscard(grown.blob, () => change(rule));
  await core.blobs.discard(tail.blob);
  return info;
}

/** Works like `digested` for a hash that is asynchronous. */
async function* hashedBy(growth: Growth<unknown>, body: api.Body): AsyncGenerator<Uint8Array> {
  const chunks = body[Symbol.asyncIterator]();
  let next = await chunks.next();
  try {
    while (next.done !== true) {
      await growth.take(next.value);
      next = await chunks.next(yield next.value);
    }
  } finally {
    if (next.done !== true) await chunks.return?.();
  }
}

async function hashAgain<Blob>(
  { blobs }: StoreCore<Blob>,
  growth: Growth<Blob>,
  { info, blob }: Draft<Blob>,
): Promise<void> {
  using opened = await blobs.open({ ...info, modifiedMs: 0, versionId: undefined }, blob);
  for await (const chunk of chunksOf(opened)) await growth.take(chunk);
}
