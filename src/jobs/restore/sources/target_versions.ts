/** Takes the versions of each key from the listing of a target that has no histories. */

import { NULL_VERSION } from "../../../store/version_id.ts";
import { Unsupported } from "../../import/import_contract.ts";
import type { RemoteAttributes } from "../../import/remote_attributes.ts";
import { describeRemote, NO_META } from "../../import/remote_source.ts";
import { listsInOrder, listVersioned, type RemoteVersion } from "../../import/remote_versions.ts";
import type { RemoteBucket } from "../../remote/remote_bucket.ts";
import type { CopyReader } from "../../replication/past/copy_reader.ts";
import type { RestorableVersion } from "../../replication/past/past_storage.ts";

interface Target {
  readonly remote: RemoteBucket;
  /** The name of the bucket that is restored. */
  readonly bucket: string;
  readonly attributes: RemoteAttributes;
}

const UNREADABLE = {
  outcome: "leftOut",
  reason: "the target lists it, but has deleted it since or refuses it, as it does with SSE-C",
} as const;

/** Adds the target's noncurrent versions and delete markers. It always lists the whole target. */
export function withTargetVersions(reader: CopyReader, target: Target): CopyReader {
  async function* list(): AsyncGenerator<RemoteVersion[]> {
    yield* listVersioned(target.remote, await listsInOrder(target.remote));
  }
  return {
    ...reader,
    async measure() {
      let bytes = 0;
      for await (const listed of list()) for (const { size } of listed) bytes += size;
      return bytes;
    },
    async *listKeys() {
      for await (const listed of list()) {
        const listVersions = async () => ({
          versions: await Array.fromAsync(listed, (version) => describeVersion(target, version)),
        });
        if (listed[0]) yield { ...await reader.openKey(listed[0].key), listVersions };
      }
    },
  };
}

/** Reports a listed key that has no object, which no manifest would reveal. */
export function requireListedKeys(reader: CopyReader): CopyReader {
  return {
    ...reader,
    async *listKeys(prefix, onDamaged) {
      for await (const found of reader.listKeys(prefix, onDamaged)) {
        const listVersions = async (sinceMs: number) => {
          const listed = await found.listVersions(sinceMs);
          return listed.versions.length > 0 ? listed : { versions: [], problem: UNREADABLE };
        };
        const at = async (atMs: number) => {
          const state = await found.at(atMs);
          if (state.kind === "object" || (await found.listVersions(Infinity)).versions.length > 0) {
            return state;
          }
          throw new Unsupported(UNREADABLE.reason);
        };
        yield { ...found, at, listVersions };
      }
    },
  };
}

async function describeVersion(
  { remote, bucket, attributes }: Target,
  { key, size, isMarker, modifiedMs, remoteId, versionId = NULL_VERSION }: RemoteVersion,
): Promise<RestorableVersion> {
  const address = { bucket, key, versionId, modifiedMs };
  if (isMarker) return { kind: "marker", info: address };
  const listed = { ...address, size, etag: "", meta: NO_META, partCount: undefined };
  const opening = describeRemote({ remote, key, versionId: remoteId }, listed, attributes);
  // Only the object's metadata has the time of the original write. Its task reports a failure.
  const { info } = await opening.catch(() => ({ info: listed }));
  return { kind: "object", info, open: () => opening };
}
