/** Prepares `--take-over` of the server's own mirror, whose state the data directory has lost. */

import { isDeepStrictEqual } from "node:util";
import { eachLimited, inBatches } from "../../../base/async/concurrency.ts";
import { LIMITS } from "../../../base/limits.ts";
import { shell } from "../../../base/shell.ts";
import { findObject } from "../../../store/find_object.ts";
import { IDENTITIES_KEY, SYSTEM_BUCKET } from "../../../store/names.ts";
import type { BucketInfo, ObjectInfo } from "../../../store/object_store.ts";
import type { Store } from "../../../store/store.ts";
import { settingsOf } from "../../import/import_report.ts";
import { RemoteError } from "../../remote/remote_error.ts";
import { keepPast } from "../past/past_keeper.ts";
import { findIntactBucketPast } from "../past/past_storage.ts";
import { INSPECT_CONCURRENCY } from "../targets/destination.ts";
import { withInheritedPolicy } from "../targets/lost_state.ts";
import type { MirrorContents } from "./mirror_contents.ts";
import { removeVersions } from "./mirror_key.ts";
import { readMd5 } from "./stored_versions.ts";
import {
  compareKey,
  describeDifferences,
  type Difference,
  listDifferences,
} from "../sync/compare_copy.ts";

/** The settings that describe the server itself, and that a mirror does not preserve. */
const OWN_SETTINGS = ["replication", "rebuilt"];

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
    const ours = settingsOf(withInheritedPolicy(local, copied));
    const theirs = settingsOf(copied);
    const names = Object.keys({ ...ours, ...theirs })
      .filter((name) =>
        !OWN_SETTINGS.includes(name) && !isDeepStrictEqual(ours[name], theirs[name])
      );
    if (names.length > 0) lines.push(`replace settings of ${local.name}: ${names.join(", ")}`);
    const differences = listMirrorDifferences(store, mirror, local.name, isEarlier);
    lines.push(...await describeDifferences(local.name, differences));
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
    for await (const { key, kind } of listMirrorDifferences(store, mirror, copied.name, true)) {
      if (kind !== "stale") continue;
      const message = `${copied.name}/${key} differs from its copy and is not newer: ` +
        shell`get the copy with zs3 restore BUCKET/KEY --from=${path} --to=DIR, upload the right one, ` +
        "and repeat this command";
      throw new RemoteError("Superseded", message);
    }
    const deletedMs = local.createdMs > copied.createdMs ? Math.min(local.createdMs, nowMs) : nowMs;
    earlier.push({ copied, keepMs, deletedMs });
  }
  for (const { copied, keepMs, deletedMs } of earlier) {
    const past = await mirror.openPast(copied);
    const keeping = { keepMs, nowMs, changesMs: [deletedMs], usage: { objects: 0, bytes: 0 } };
    for await (const keys of inBatches(listKeys(mirror, copied.name), LIMITS.listKeysMax)) {
      await eachLimited(keys, INSPECT_CONCURRENCY, async (key) => {
        await keepPast(past, { key, next: undefined, isDestructive: true }, keeping);
        await removeVersions(mirror, { bucket: copied.name, key });
      });
    }
    await mirror.deleteBucket(copied, deletedMs);
  }
}

/** Returns undefined if the bucket must stay in place, because it keeps no past or has locks. */
async function findKeepMs(mirror: MirrorContents, copied: BucketInfo): Promise<number | undefined> {
  if (copied.isMissing || copied.settings?.lock !== undefined) return undefined;
  return (await findIntactBucketPast(await mirror.openPast(copied)))?.keepMs || undefined;
}

function listMirrorDifferences(
  store: Store<unknown>,
  mirror: MirrorContents,
  bucket: string,
  isOfEarlierBucket: boolean,
): AsyncIterable<Difference> {
  return listDifferences(listKeys(mirror, bucket), async (key) => {
    const versions = [...(await mirror.readVersions({ bucket, key }, !isOfEarlierBucket)).values()];
    const [copy] = versions;
    const hasBytesOf = async (info: ObjectInfo) =>
      copy?.kind === "object" && await readMd5(store, info) === await mirror.readMd5(copy.info);
    const found = await compareKey(store, { bucket, key, versions, isOfEarlierBucket, hasBytesOf });
    if (found?.kind !== "stale") return found;
    if (!await mirror.areIntact(versions.slice(0, 1))) return { key, kind: "changed" };
    return { ...found, reason: `${found.reason}, which prevents the take-over` };
  });
}

async function* listKeys(mirror: MirrorContents, bucket: string): AsyncGenerator<string> {
  let after: string | undefined;
  do {
    const keys: string[] = await mirror.listKeys(bucket, { prefix: "", after }, LIMITS.listKeysMax);
    yield* keys;
    after = keys[LIMITS.listKeysMax - 1];
  } while (after !== undefined);
}
