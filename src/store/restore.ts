/** Stores bytes under an ETag that is already given, for imports and repairs. */

import { BlobGone } from "./blobs.ts";
import { identify } from "./damaged_objects.ts";
import { encryptedSize } from "./encryption/chunk_format.ts";
import {
  EtagHash,
  findContentHash,
  storedBytesOf,
  UNPROVEN,
  verifiedCopy,
  withHashState,
} from "./etag_hash.ts";
import type { NewObject, Rule } from "./model.ts";
import type { Body, ObjectInfo, ObjectPart, WriteCondition } from "./object_store.ts";
import { putObject, withMeta } from "./rules/changes.ts";
import { digested } from "./rules/copy_plan.ts";
import { withReplication } from "./rules/replication_queue.ts";
import type { StoreCore } from "./store_core.ts";

type Parts = readonly ObjectPart[] | undefined;

/** Changes a written blob before it is committed, such as to give its file an earlier time. */
export type FinishBlob<Blob> = (blob: Blob) => Promise<Blob>;

/** The bytes did not have the expected hash, and nothing was stored. */
export class WrongHash extends Error {
  constructor() {
    super("it does not have the recorded hash");
  }
}

export async function restore<Blob>(
  core: StoreCore<Blob>,
  info: ObjectInfo,
  parts: Parts,
  body: Body,
  expectedHash: string | undefined,
  finish?: FinishBlob<Blob>,
): Promise<void> {
  const isCiphertext = info.meta.encryption?.bytes !== undefined;
  const written = await write(core, info, parts, body, isCiphertext, expectedHash);
  const object = await finished(core, written, finish);
  const commit = (add: NewObject<Blob>) => {
    const rule: Rule<Blob, void> = () => ({ change: { add }, answer: undefined });
    return core.index.change(info, withReplication(rule, info.key, {}));
  };
  await core.orDiscard(object.blob, () => core.commit(object, commit));
  core.blobs.forgetDamage?.(info);
}

/** Stores an earlier state as a new write, to which versioning, quotas and events apply. */
export async function rewrite<Blob>(
  core: StoreCore<Blob>,
  info: ObjectInfo,
  parts: Parts,
  body: Body,
  condition: WriteCondition,
  finish?: FinishBlob<Blob>,
): Promise<void> {
  const { bucket, key, size } = info;
  const quota = core.quotaOf(core.index.knownSettings(bucket));
  using reservation = quota && await core.reserveForBody(bucket, quota, size, { kind: "restore" });
  const fresh = { ...withMeta(info, info.meta), arrivedMs: undefined };
  const written = await write(core, fresh, parts, body, info.meta.encryption?.bytes !== undefined);
  const object = await finished(core, written, finish);
  await core.orDiscard(object.blob, async () => {
    await reservation?.fill(size);
    await core.commit(
      object,
      (draft) =>
        core.change({ bucket, key }, putObject(draft, condition), "ObjectCreated:Put", {
          by: "restore",
        }),
    );
  });
}

export async function replaceBytes<Blob>(
  core: StoreCore<Blob>,
  damaged: ObjectInfo,
  copy: Body,
  beforeCommit: () => Promise<void>,
  isStored: boolean,
  finish?: FinishBlob<Blob>,
): Promise<void> {
  const { bucket, key } = damaged;
  const parts = await core.index.findParts({ bucket, key });
  const isEncrypted = damaged.meta.encryption !== undefined;
  const written = isStored
    ? await write(core, damaged, parts, copy, isEncrypted, findContentHash(damaged) ?? "")
    : await write(core, damaged, parts, verifiedCopy(copy, damaged, parts), false);
  const object = await finished(core, written, finish);
  const { encryption, contentHash } = object.info.meta;
  await core.orDiscard(object.blob, async () => {
    await beforeCommit();
    await core.index.change({ bucket, key }, ({ newest }) => {
      const isCurrent = newest?.kind === "object" && identify(newest.info) === identify(damaged);
      if (!isCurrent) throw new BlobGone();
      const { contentHash: _, ...others } = newest.info.meta;
      const meta = {
        ...others,
        ...(encryption && { encryption }),
        ...(contentHash && { contentHash }),
      };
      const info = withMeta(newest.info, meta);
      return { change: { add: { ...object, info } }, answer: undefined };
    });
  });
  core.blobs.forgetDamage?.(damaged);
}

async function finished<Blob>(
  core: StoreCore<Blob>,
  object: NewObject<Blob>,
  finish: FinishBlob<Blob> | undefined,
): Promise<NewObject<Blob>> {
  if (finish === undefined) return object;
  return { ...object, blob: await core.orDiscard(object.blob, () => finish(object.blob)) };
}

/** Writes the body, and returns the object with the hash of the bytes that were stored. */
export async function write<Blob>(
  core: StoreCore<Blob>,
  given: ObjectInfo,
  parts: Parts,
  body: Body,
  isCiphertext: boolean,
  expectedHash?: string,
): Promise<NewObject<Blob>> {
  const { bucket, key, size: sizeHint, meta } = given;
  const describe = (info: ObjectInfo, hash: string): ObjectInfo =>
    withMeta(info, withHashState(info, meta.contentHash === UNPROVEN ? UNPROVEN : hash));
  if (meta.encryption !== undefined && !isCiphertext) {
    const { blob, encryption } = await core.encryptedBlobs.writeRestored(
      given,
      meta.encryption,
      parts,
      body,
    );
    const info = withMeta(given, { ...meta, encryption });
    return { kind: "object", info: describe(info, storedBytesOf(info).etag), parts, blob };
  }
  const sizes = parts?.map(({ size }) => isCiphertext ? encryptedSize(size) : size);
  // An engine that hashes the parts saves a second pass. The expected hash confirms the size.
  const isHashedByEngine = expectedHash !== undefined && core.blobs.hashesParts?.(sizeHint);
  const hash = sizes === undefined || isHashedByEngine ? undefined : new EtagHash(sizes);
  let partsHash: string | undefined;
  const contentHash = hash && (() => partsHash ??= hash.digest());
  const written = await core.blobs.write(
    { bucket, key, sizeHint, partSizes: isHashedByEngine ? sizes : undefined, contentHash },
    hash ? digested(body, hash) : body,
  );
  const actualHash = contentHash?.() ?? written.digest.md5;
  if (actualHash !== (expectedHash ?? actualHash)) {
    await core.blobs.discard(written.blob);
    throw new WrongHash();
  }
  const info = describe(given, actualHash);
  const isEtagEnough = info.meta.contentHash === undefined && parts === undefined;
  const blob = isEtagEnough
    ? written.blob
    : await core.blobs.withOwnHash?.(written.blob) ?? written.blob;
  return { kind: "object", info, parts, blob };
}
