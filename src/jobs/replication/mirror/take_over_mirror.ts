/** Prepares `--take-over` of the server's own mirror, whose state the data directory has lost. */

import { isDeepStrictEqual } from "node:util";
import { eachLimited } from "../../../base/async/concurrency.ts";
import { LIMITS } from "../../../base/limits.ts";
import { count } from "../../../base/quantities.ts";
import { findContentHash, storedBytesOf } from "../../../store/etag_hash.ts";
import { findObject } from "../../../store/find_object.ts";
import { IDENTITIES_KEY, SYSTEM_BUCKET } from "../../../store/names.ts";
import type { BucketInfo, KeyAddress } from "../../../store/object_store.ts";
import type { Store } from "../../../store/store.ts";
import { settingsOf } from "../../import/import_report.ts";
import { RemoteError } from "../../remote/remote_error.ts";
import { readVersions } from "../format/local_keys.ts";
import { keepPast } from "../past/past_keeper.ts";
import { findIntactBucketPast } from "../past/past_storage.ts";
import { INSPECT_CONCURRENCY } from "../targets/destination.ts";
import { NAMED_MAX } from "../targets/lost_state.ts";
import { findGap } from "./compare_versions.ts";
import type { MirrorContents } from "./mirror_contents.ts";
import { removeVersions } from "./mirror_key.ts";
import { readMd5 } from "./stored_versions.ts";

type Difference = "absent" | "changed" | "emptied" | "stale";

const LINES: Record<Difference, (name: string) => string> = {
  absent: (name) => `drop ${name}, which this server does not have`,
  changed: (name) => `replace ${name}`,
  emptied: (name) => `replace ${name}: it is empty here, and its copy is not`,
  stale: (name) => `keep ${name}: it differs and is not newer here, which prevents the take-over`,
};

/** Names what the mirror would lose if the server continued it. */
export async function listReplaced(
  store: Store<unknown>,
  mirror: MirrorContents,
): Promise<string[]> {
  const users = await findObject(store, { bucket: SYSTEM_BUCKET, key: IDENTITIES_KEY });
  const isSame = users?.etag === await mirror.findIntactEtag(IDENTITIES_KEY);
  const lines = isSame ? [] : ["replace the users and policies"];
  for (const copied of await mirror.listCopiedBuckets()) {
    const local = await store.findBucket(copied.name);
    if (local === undefined || local.isMissing) {
      lines.push(`stop updating ${copied.name}, which this server does not have`);
      continue;
    }
    const isEarlier = local.createdMs !== copied.createdMs;
    if (isEarlier && await findKeepMs(mirror, copied) === undefined) {
      lines.push(`stop updating ${local.name}, which is a new bucket here`);
      continue;
    }
    if (isEarlier) {
      lines.push(
        `drop the versions, metadata and past of ${local.name}, which is a new bucket here. ` +
          "It is copied again, and its present copy takes space until --keep has passed",
      );
    }
    const [ours, theirs] = [settingsOf(local), settingsOf(copied)];
    const names = Object.keys({ ...ours, ...theirs })
      .filter((name) => name !== "replication" && !isDeepStrictEqual(ours[name], theirs[name]));
    if (names.length > 0) lines.push(`replace settings of ${local.name}: ${names.join(", ")}`);
    const compare = isEarlier ? compareContent : compareRecords;
    const found: string[] = [];
    let total = 0;
    await eachKey(mirror, local.name, async (address) => {
      const difference = await compare(store, mirror, address);
      if (difference === undefined || total++ >= NAMED_MAX) return;
      found.push(LINES[difference](`${address.bucket}/${address.key}`));
    });
    lines.push(...found.sort());
    if (total > NAMED_MAX) {
      lines.push(`${local.name} has ${count(total - NAMED_MAX, "more difference")}`);
    }
  }
  return lines;
}

/**
 * Moves each bucket whose name the server has given to a new one into the past, as a deleted
 * bucket. Throws RemoteError, and changes nothing, if a file that is not newer would replace a
 * copy.
 */
export async function retireEarlierBuckets(
  store: Store<unknown>,
  mirror: MirrorContents,
  path: string,
  nowMs: number,
): Promise<void> {
  const earlier: { copied: BucketInfo; keepMs: number; deletedMs: number }[] = [];
  for (const copied of await mirror.listCopiedBuckets()) {
    const local = await store.findBucket(copied.name);
    if (local === undefined || local.isMissing || local.createdMs === copied.createdMs) continue;
    const keepMs = await findKeepMs(mirror, copied);
    if (keepMs === undefined) continue;
    await eachKey(mirror, copied.name, async (address) => {
      if (await compareContent(store, mirror, address) !== "stale") return;
      const message = `${address.bucket}/${address.key} differs from its copy and is not newer: ` +
        `get the copy with zs3 restore BUCKET/KEY --from=${path} --to=DIR, upload the right one, ` +
        "and repeat this command";
      throw new RemoteError("Superseded", message);
    });
    const deletedMs = local.createdMs > copied.createdMs ? Math.min(local.createdMs, nowMs) : nowMs;
    earlier.push({ copied, keepMs, deletedMs });
  }
  for (const { copied, keepMs, deletedMs } of earlier) {
    const past = await mirror.openPast(copied);
    const keeping = { keepMs, nowMs, changesMs: [deletedMs], usage: { objects: 0, bytes: 0 } };
    await eachKey(mirror, copied.name, async (address) => {
      await keepPast(past, { key: address.key, next: undefined, isDestructive: true }, keeping);
      await removeVersions(mirror, address);
    });
    await mirror.deleteBucket(copied, deletedMs);
  }
}

/** Returns undefined if the bucket must stay in place, because it keeps no past or has locks. */
async function findKeepMs(mirror: MirrorContents, copied: BucketInfo): Promise<number | undefined> {
  if (copied.isMissing || copied.settings?.lock !== undefined) return undefined;
  return (await findIntactBucketPast(await mirror.openPast(copied)))?.keepMs || undefined;
}

async function compareRecords(
  store: Store<unknown>,
  mirror: MirrorContents,
  address: KeyAddress,
): Promise<Difference | undefined> {
  const versions = await readVersions(store, address, true);
  if (versions.size === 0) return "absent";
  return findGap(await mirror.readVersions(address, true), versions) ? "changed" : undefined;
}

/** Compares only the current bytes, because a rebuilt object has lost its times and its parts. */
async function compareContent(
  store: Store<unknown>,
  mirror: MirrorContents,
  address: KeyAddress,
): Promise<Difference | undefined> {
  const [copy] = (await mirror.readVersions(address, false)).values();
  if (copy?.kind !== "object") return undefined;
  const info = await findObject(store, { ...address, isBackground: true });
  if (info === undefined) return "absent";
  if (storedBytesOf(info).size === storedBytesOf(copy.info).size) {
    const hash = findContentHash(info);
    if (hash !== undefined && hash === findContentHash(copy.info)) return undefined;
    if (await readMd5(store, info) === await mirror.readMd5(copy.info)) return undefined;
  }
  const isEmptied = info.size === 0 && copy.info.size > 0;
  if (info.modifiedMs > copy.info.modifiedMs) return isEmptied ? "emptied" : "changed";
  return await mirror.areIntact([copy]) ? "stale" : "changed";
}

async function eachKey(
  mirror: MirrorContents,
  bucket: string,
  visit: (address: KeyAddress) => Promise<void>,
): Promise<void> {
  let after: string | undefined;
  do {
    const keys: string[] = await mirror.listKeys(bucket, { prefix: "", after }, LIMITS.listKeysMax);
    await eachLimited(keys, INSPECT_CONCURRENCY, (key) => visit({ bucket, key }));
    after = keys[LIMITS.listKeysMax - 1];
  } while (after !== undefined);
}
