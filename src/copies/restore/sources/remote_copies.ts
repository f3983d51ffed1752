/** Presents the two kinds of S3 target as sources of a restore. */

import type { BucketInfo } from "../../../store/object_store.ts";
import { RemoteAttributes } from "../../import/remote_attributes.ts";
import { checkCompleteness, type ServerCopy } from "./completeness.ts";
import { reportHiddenInBucket } from "./hidden_copies.ts";
import { startReadAhead } from "../../remote/read_ahead.ts";
import type { RemoteBucket } from "../../remote/remote_bucket.ts";
import { readRetainedVersions, type RetainedVersions } from "../../remote/retained_versions.ts";
import { openRemotePast } from "../../replication/server/remote_past.ts";
import { type FolderRequest, isSelected, type Selection } from "../plan/restore_contract.ts";
import type { CheckedReader } from "./source.ts";
import { requireListedKeys, withTargetVersions } from "./target_versions.ts";
import { ManifestExpectations } from "../../replication/format/manifest_expectations.ts";
import { Manifests } from "../../replication/format/manifest.ts";

/** The caller has redirected `root` to the versions that the target retains, if it has any. */
export async function openServerCopy(
  copy: ServerCopy,
  { path, atMs }: Selection,
  retained: RetainedVersions | undefined,
): Promise<CheckedReader> {
  const { root, remote, bucket: { info, manifest }, options: { keepMs } } = copy;
  if (retained) retained.keepsPast = Boolean(keepMs);
  startReadAhead(root.client);
  const retainedMs = retained && !keepMs ? atMs : undefined;
  const expectations = root.isSealed && atMs === undefined ? new ManifestExpectations() : undefined;
  const reader = await openRemotePast(root, remote, info, { manifest, retainedMs, expectations });
  const expected = { ...copy, reader, path, atMs, expectations };
  return {
    ...reader,
    check: (account, keys) => checkCompleteness({ ...expected, scope: "bucket", keys }, account),
    enterOmissions: (account) => expectations?.enterStrays(account, info.name),
    async sumManifest(isCurrentOnly) {
      if (manifest === undefined) return 0;
      let bytes = 0;
      for await (const entries of new Manifests(root, info).read(manifest, path)) {
        for (const { versions } of entries.filter(({ key }) => isSelected(path, key))) {
          for (const [, , size = 0] of isCurrentOnly ? versions.slice(0, 1) : versions) {
            bytes += size;
          }
        }
      }
      return bytes;
    },
  };
}

/** Opens the target of a single bucket, which has no manifest. Its only past is its versions. */
export async function openBucketCopy(
  remote: RemoteBucket,
  selection: Selection & Pick<FolderRequest, "isDownload">,
  attributes = new RemoteAttributes({
    hasLock: false,
    hasAcls: false,
    target: {},
    probesTags: true,
  }),
): Promise<CheckedReader> {
  const { bucket: name, atMs = Infinity } = selection;
  const retainedMs = await readRetainedVersions(remote, atMs) && atMs;
  startReadAhead(remote.client);
  // Plain files have no tags.
  const options = { retainedMs, ...(!selection.isDownload && { attributes }) };
  return {
    ...requireListedKeys(await openRemotePast(remote, remote, { name, createdMs: 0 }, options)),
    isComplete: true,
    returnsRemoved: true,
    // The objects may have no tags, and replication then needs no permission for them.
    enterOmissions: (account) => attributes.enterOmissions(account, name, "notVerified"),
    async check(account) {
      await reportHiddenInBucket(remote, selection, account);
      account.add("notVerified", name, "the copy has no manifest, so completeness is not verified");
      return undefined;
    },
  };
}

/**
 * Opens the target of a single bucket for the restore of all its objects, with their versions and
 * locks. `target` has the target's own settings. The caller states the lack of a manifest.
 */
export async function openWholeBucketCopy(
  remote: RemoteBucket,
  bucket: string,
  target: Pick<BucketInfo, "versioning" | "settings">,
): Promise<CheckedReader> {
  const selection = { bucket, path: "" };
  const hasLock = target.settings?.lock !== undefined;
  const attributes = new RemoteAttributes({ hasLock, hasAcls: false, target });
  const reader = await openBucketCopy(remote, selection, attributes);
  return {
    ...target.versioning === undefined
      ? reader
      : withTargetVersions(reader, { remote, bucket, attributes }),
    check: (account) => reportHiddenInBucket(remote, selection, account).then(() => undefined),
    enterOmissions: (account) => attributes.enterOmissions(account, bucket),
  };
}
