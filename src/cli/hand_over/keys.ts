/**
 * Copies the versions of one key of a lone node. S3 can only append to a key's history, so the
 * noncurrent versions are copied only if the other store has written nothing under that key.
 */

import { isCannedAcl } from "../../api/protocol/headers/grants.ts";
import { S3Error } from "../../base/errors.ts";
import type { Account } from "../../jobs/account.ts";
import { listEntries } from "../../copies/import/remote_versions.ts";
import { copyObject } from "../../copies/remote/copy_object.ts";
import { originalOf, originOf } from "../../copies/remote/marker.ts";
import { DESCRIBE_HEADERS, type RemoteBucket } from "../../copies/remote/remote_bucket.ts";
import { RemoteError } from "../../copies/remote/remote_error.ts";
import { parseRemoteObject, type RemoteObject } from "../../copies/remote/remote_object.ts";
import { textOf } from "../../copies/remote/response_xml.ts";
import type { SourceStore } from "../../copies/remote/source_bytes.ts";
import { infoOf } from "../../store/all_versions.ts";
import type { ListedVersionEntry, ObjectInfo } from "../../store/object_store.ts";
import { NULL_VERSION } from "../../store/version_id.ts";
import type { BucketPair } from "./buckets.ts";

export interface KeyContext extends BucketPair {
  readonly store: SourceStore;
  readonly account: Account;
  /** Whether the other bucket restricts the objects' ACLs as this one does. */
  readonly copiesAcls: boolean;
}

/** A version in the other store, or undefined for a delete marker. */
type RemoteVersion = RemoteObject | undefined;

const CONFLICT = "the other store has a different object under this key";

/** Takes the key's versions, newest first, and returns the number of objects that it has copied. */
export async function copyKey(
  versions: readonly ListedVersionEntry[],
  context: KeyContext,
): Promise<number> {
  const { remote, keepsVersions, account } = context;
  const [current, ...noncurrent] = versions;
  if (current === undefined || versions.every(({ kind }) => kind !== "object")) return 0;
  const { key } = infoOf(current);
  const theirs = noncurrent.length > 0 ? await readHistory(remote, key) : [];
  const history = versions.toReversed();
  const next = keepsVersions && noncurrent.length > 0
    ? findNext(history, theirs, context)
    : undefined;
  for (const version of history.slice(0, next ?? -1)) {
    if (version.kind !== "object") continue;
    if (theirs.some((other) => isSame(version.object, other))) account.addVerified();
    else {
      const reason = keepsVersions ? "has later writes of the key" : "does not keep versions";
      const subject = subjectOf(version.object, true);
      account.add("leftOut", subject, `it is noncurrent, and the other store ${reason}`);
    }
  }
  if (next !== undefined) return await append(history.slice(next), context);
  if (current.kind === "object") {
    return await attempt(
      current.object,
      false,
      context,
      () => copyIfAbsent(current.object, context),
    );
  }
  if (theirs.at(-1) !== undefined) {
    account.add(
      "leftOut",
      `${remote.bucket}/${key}`,
      "it is deleted here, but not in the other store",
    );
  }
  return 0;
}

/** Returns the key's versions in the other store, oldest first. */
async function readHistory(remote: RemoteBucket, key: string): Promise<RemoteVersion[]> {
  const versions: RemoteVersion[] = [];
  for await (const listed of listEntries(remote, "versions", key)) {
    if (listed.key !== key) break;
    const query = { versionId: textOf(listed.entry, "VersionId") };
    const response = listed.entry.name === "Version"
      ? await remote.call(key, { method: "HEAD", query, headers: DESCRIBE_HEADERS }).catch(
        unreadable,
      )
      : undefined;
    versions.push(response && parseRemoteObject(remote.locate(key), response.headers));
  }
  return versions.reverse();
}

/** Describes a version that needs an SSE-C key in a way that matches no object. */
function unreadable(error: unknown): { readonly headers: Record<string, string> } {
  if (error instanceof RemoteError && error.status === 400) return { headers: {} };
  throw error;
}

/**
 * Returns the position in `history` at which an earlier run has stopped, or undefined if the other
 * store has a version that no such run wrote.
 */
function findNext(
  history: readonly ListedVersionEntry[],
  theirs: readonly RemoteVersion[],
  { info }: KeyContext,
): number | undefined {
  const isCopy = (version: ListedVersionEntry, other: RemoteVersion): boolean => {
    if (version.kind !== "object" || other === undefined) {
      return version.kind !== "object" && !other;
    }
    const { origin, modifiedMs } = originalOf(version.object, originOf(info));
    return other.marker?.origin === origin && other.marker.modifiedMs === modifiedMs &&
      isSame(version.object, other);
  };
  let next = 0;
  for (const other of theirs) {
    next = history.findIndex((version, at) => at >= next && isCopy(version, other)) + 1;
    if (next === 0) return undefined;
  }
  return next;
}

/** Writes the versions in order. One that fails is named, and does not hold back the later ones. */
async function append(
  versions: readonly ListedVersionEntry[],
  context: KeyContext,
): Promise<number> {
  const { store, remote } = context;
  let copied = 0;
  for (const version of versions) {
    const { key, versionId = NULL_VERSION } = infoOf(version);
    if (version.kind !== "object") {
      await remote.call(key, { method: "DELETE" });
      continue;
    }
    const pinned: SourceStore = {
      findBucket: (name) => store.findBucket(name),
      list: (...query) => store.list(...query),
      head: (address) => store.head({ ...address, versionId }),
      open: (address) => store.open({ ...address, versionId }),
      findParts: (address) => store.findParts({ ...address, versionId }),
    };
    const isNoncurrent = version !== versions.at(-1);
    copied += await attempt(version.object, isNoncurrent, context, async () => {
      requireCopied(await copyObject(pinned, version.object, remote, { isResend: true }));
      return true;
    });
  }
  return copied;
}

/** Returns whether it has copied the object. Throws RemoteError "Exists" for a conflict. */
async function copyIfAbsent(info: ObjectInfo, { store, remote }: KeyContext): Promise<boolean> {
  const existing = await remote.head(info.key);
  if (existing !== undefined && !isSame(info, existing)) throw conflict();
  if (existing !== undefined) return false;
  const beforeReplace = () => Promise.reject(conflict());
  requireCopied(await copyObject(store, info, remote, { beforeReplace }));
  return true;
}

/** Runs `copy`, adds the object's ACL, and accounts for the result. Returns 1 for a copy. */
async function attempt(
  info: ObjectInfo,
  isNoncurrent: boolean,
  { remote, account, copiesAcls }: KeyContext,
  copy: () => Promise<boolean>,
): Promise<number> {
  const subject = subjectOf(info, isNoncurrent);
  const { acl } = info.meta;
  let isCopied = false;
  try {
    isCopied = await copy();
    if (isCopied && acl !== "private") {
      if (!copiesAcls || !isCannedAcl(acl)) {
        throw new RemoteError("Skipped", "it might grant more there");
      }
      await remote.call(info.key, {
        method: "PUT",
        query: { acl: "" },
        headers: { "x-amz-acl": acl },
      });
    }
    account.addVerified();
  } catch (error) {
    if (error instanceof RemoteError ? error.isRetryable : !(error instanceof S3Error)) throw error;
    const { code, message } = error as RemoteError | S3Error;
    if (isCopied) account.add("leftOut", subject, `its ACL is not copied: ${message}`);
    else account.add(code === "Exists" ? "leftOut" : "failed", subject, message);
  }
  return isCopied ? 1 : 0;
}

function requireCopied({ outcome }: Awaited<ReturnType<typeof copyObject>>): void {
  if (outcome === "newer") throw conflict();
  if (outcome !== "replica" && outcome !== "gone") return;
  throw new RemoteError("Skipped", "the object is a replica of one that the other store had");
}

function isSame({ size, etag }: ObjectInfo, other: RemoteVersion): boolean {
  return other?.size === size && !other.isDamaged &&
    [other.etag, other.marker?.etag].includes(etag);
}

function subjectOf(
  { bucket, key, versionId = NULL_VERSION }: ObjectInfo,
  isNoncurrent: boolean,
): string {
  return `${bucket}/${key}${isNoncurrent ? ` (version ${versionId})` : ""}`;
}

function conflict(): RemoteError {
  return new RemoteError("Exists", CONFLICT);
}
