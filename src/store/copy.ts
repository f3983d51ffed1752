/** Copies an object within a store, and reuses its bytes and hashes where it can. */

import type { FileAccess } from "../base/disk/files.ts";
import { encryptionOfNew } from "./encryption/bucket_encryption.ts";
import type { Written } from "./encryption/encrypted_blobs.ts";
import type { EncryptionRequest } from "./encryption/encryption.ts";
import {
  describeRequested,
  isAsRequested,
  requireCustomerKey,
  usesMasterKey,
  withSentForm,
} from "./encryption/object_key.ts";
import { hashStateOf, UNPROVEN } from "./etag_hash.ts";
import type { StoredObject } from "./model.ts";
import type * as api from "./object_store.ts";
import * as rules from "./rules/changes.ts";
import { cancelUnread, copyDigest, digested, findReusableMeta } from "./rules/copy_plan.ts";
import { objectOf, type StoreCore } from "./store_core.ts";

export async function copy<Blob>(
  core: StoreCore<Blob>,
  request: api.CopyRequest,
): Promise<api.ObjectInfo> {
  return await core.withObject(request.from, async (source) => {
    core.quotas?.noteRead(source.info);
    const old = source.info.meta.encryption;
    requireCustomerKey(old, request.sourceKey);
    const plan = request.plan(source.info);
    const { linkTarget } = source.info.meta;
    // The caller authorizes a link's target in `confirm`, which must then precede any work.
    if (linkTarget !== undefined) await request.confirm?.();
    await core.checkEarly(request.to, request.condition);
    const settings = core.index.knownSettings(request.to.bucket);
    const quota = core.quotaOf(settings);
    const reserve = () => quota && core.reserve(request.to.bucket, quota, source.info.size);
    const reusedMeta = findReusableMeta(source.info, plan);
    const encryption = encryptionOfNew(settings, request.encryption) ??
      (usesMasterKey(old) ? { kind: "AES256" } : undefined);
    request.onStart?.(encryption && await describeRequested(encryption, core.masterKeys));
    if (reusedMeta === undefined || !await isAsRequested(old, encryption, core.masterKeys)) {
      using _reservation = await reserve();
      return await copyHashed(core, source, plan, request, encryption);
    }
    const meta = old === undefined
      ? reusedMeta
      : { ...reusedMeta, encryption: withSentForm(old, encryption) };
    const { from, to, condition, cause } = request;
    if (from.bucket === to.bucket && from.key === to.key) {
      const own = linkTarget === undefined ? meta : { ...meta, linkTarget };
      const rule = rules.replaceMetadata<Blob>(source.info, own, condition);
      const info = await core.change(to, rule, "ObjectCreated:Copy", cause);
      if (info !== "moved") return info;
    }
    using _reservation = await reserve();
    const access = await core.blobs.findAccessOfCopy?.(source.blob, from, to);
    const blob = await core.blobs.copy(source.blob, to);
    const { etag: md5, size } = source.info;
    return await commitCopy(
      core,
      source.info,
      request,
      access,
      { blob, digest: { md5, size } },
      meta,
    );
  });
}

/** Copies by reading the source, in order to re-encrypt it or to compute a missing hash. */
async function copyHashed<Blob>(
  core: StoreCore<Blob>,
  source: StoredObject<Blob>,
  plan: api.CopyPlan,
  request: api.CopyRequest,
  encryption: EncryptionRequest | undefined,
): Promise<api.ObjectInfo> {
  using turn = await core.takeCopyTurn(source.info.size);
  const access = await core.blobs.findAccessOfCopy?.(source.blob, request.from, request.to);
  // The copy gets a new hash, which would hide any damage of the source.
  using object = await core.encryptedBlobs.open(
    source.info,
    source.blob,
    request.sourceKey,
    "verification",
  );
  const computed = copyDigest(source.info, plan);
  const bytes = object.body();
  const sizeHint = source.info.size;
  const body = digested(bytes, computed.digest);
  const target = { ...request.to, sizeHint, ignoresMd5: true };
  const writing = core.encryptedBlobs.write(target, body, encryption);
  const written = await writing.finally(() => cancelUnread(bytes));
  turn?.[Symbol.dispose](); // The commit may need a turn of its own.
  // A new hash does not make doubtful bytes trustworthy.
  const doubt = hashStateOf(source.info) === UNPROVEN && { contentHash: UNPROVEN };
  const meta = { ...plan.meta, checksum: computed.checksum(), ...doubt };
  return await commitCopy(core, source.info, request, access, written, meta);
}

async function commitCopy<Blob>(
  core: StoreCore<Blob>,
  source: api.ObjectInfo,
  { to, condition, confirm, cause }: api.CopyRequest,
  access: FileAccess | undefined,
  written: Written<Blob>,
  meta: api.ObjectMeta,
): Promise<api.ObjectInfo> {
  const blob = await core.restrict(written.blob, to, access);
  return await core.orDiscard(blob, async () => {
    const fileTimeMs = keepsFileTime(source, { to, cause }, written) &&
      core.index.tree?.findMtime(source);
    if (fileTimeMs) cause = { ...cause, fileTimeMs };
    await confirm?.();
    const info = objectOf(to, written, meta);
    return await core.put({ info, parts: undefined, blob }, condition, "ObjectCreated:Copy", cause);
  });
}

/**
 * Returns whether a copy gets the date of its source's file. A copy onto the same key changes the
 * metadata or restores a version, so it does by default. New ciphertext is the exception, because
 * programs such as rsync would overlook a file with the same size and date.
 */
function keepsFileTime(
  source: api.ObjectInfo,
  { to, cause }: { readonly to: api.KeyAddress; readonly cause: api.Cause | undefined },
  { encryption }: Written<unknown>,
): boolean {
  if (cause?.keepsFileTime) return true;
  const isSameKey = source.bucket === to.bucket && source.key === to.key;
  return isSameKey && cause?.fileTimeMs === undefined && encryption === undefined;
}
