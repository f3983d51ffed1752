/**
 * Keeps the files that were deleted or renamed by hand out of a restored server. A copy retains
 * them as current objects, because the server cannot tell a removal from a loss.
 */

import { infoOf } from "../../store/all_versions.ts";
import type { DeleteMarker, ObjectInfo } from "../../store/object_store.ts";
import { findObject } from "../../store/find_object.ts";
import { idAfter, NULL_VERSION, versionIdOf } from "../../store/version_id.ts";
import type { ImportDestination, ImportSink } from "../import/import_contract.ts";
import type { ImportRun } from "../import/import_store.ts";
import type { PastSource } from "../replication/past/past_source.ts";
import { subjectOfVersion } from "./folder_restore.ts";
import type { ServerSelection } from "./restore_contract.ts";
import { hasSurvived } from "./served_folders.ts";

export interface RemovalEvidence extends Pick<ServerSelection, "atMs" | "isSuccession"> {
  /** The past of each bucket whose objects the copy has. */
  readonly pasts: ReadonlyMap<string, PastSource | undefined>;
}

const HIDDEN = "it was deleted or renamed, so its versions are restored under a delete marker. " +
  "To recover it, run zs3 restore BUCKET/KEY with an earlier --at";
const UNRECORDED = "the copy keeps no past, so it also returns the files that were deleted or " +
  "renamed by hand, except in folders that have survived";

export function omitRemoved(
  sink: ImportSink,
  destination: ImportDestination,
  { pasts, atMs, isSuccession }: RemovalEvidence,
  { account, print }: Pick<ImportRun, "account" | "print">,
): ImportSink {
  const { store, files } = destination;
  /** The test for the bucket that is being imported. */
  let wasRemoved: ((key: string) => Promise<boolean>) | undefined;
  /** The versions in progress that are left out, and those that get a delete marker. */
  const [toOmit, toHide] = [new Set<string>(), new Set<string>()];
  let hasWarned = false;
  const isGone = async ({ bucket, key }: ObjectInfo): Promise<boolean> => {
    if (files?.findServed(bucket)?.isReadOnly || !await wasRemoved?.(key)) return false;
    const { tree } = store.index;
    return !(tree ? tree.findPath({ bucket, key }) : await findObject(store, { bucket, key }));
  };
  return {
    ...sink,
    async createBucket(info) {
      const past = pasts.get(info.name);
      wasRemoved = undefined;
      if (past?.reachMs !== undefined) wasRemoved = await past.openRemovals(atMs);
      // A copy without a past records no removals, so a surviving folder is the only evidence.
      else if (isSuccession && hasSurvived(destination, info.name)) {
        wasRemoved = () => Promise.resolve(true);
      } else if (pasts.has(info.name) && files !== undefined && !hasWarned) {
        print(UNRECORDED);
        hasWarned = true;
      }
      return await sink.createBucket(info);
    },
    async prepareKey(versions, listed, source) {
      const latest = versions.at(-1);
      if (latest?.kind === "object" && await isGone(latest.object)) {
        // Omitting the version would expose its predecessor, and the copies could then drop it.
        (versions.length > 1 ? toHide : toOmit).add(subjectOfVersion(latest.object));
      }
      await sink.prepareKey?.(versions, listed, source);
    },
    async compare(version) {
      const [state, subject] = [await sink.compare(version), subjectOfVersion(infoOf(version))];
      // A surviving predecessor must not pass for an edit by hand.
      if (toHide.has(subject) && state === "outdated") return "missing";
      return toOmit.delete(subject) && state === "missing" ? "removed" : state;
    },
    async importObject(info, ...content) {
      await sink.importObject(info, ...content);
      if (!toHide.delete(subjectOfVersion(info))) return;
      await sink.importMarker(markerAfter(info));
      account.add("notVerified", `${info.bucket}/${info.key}`, HIDDEN);
    },
  };
}

function markerAfter(info: ObjectInfo): DeleteMarker {
  const [id, modifiedMs] = [versionIdOf(info), Date.now()];
  const versionId = idAfter(modifiedMs, id === NULL_VERSION ? undefined : id, "0".repeat(12));
  return { bucket: info.bucket, key: info.key, modifiedMs, versionId };
}
