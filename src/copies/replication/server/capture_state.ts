/** Collects the state that a server-wide target stores besides objects. */

import { hash } from "node:crypto";
import { bandwidthOf } from "../../../base/bandwidth.ts";
import { IDENTITIES_KEY, SYSTEM_BUCKET } from "../../../store/names.ts";
import type { BucketInfo } from "../../../store/object_store.ts";
import {
  keepSettingsOf,
  ownTargets,
  type ReplicationTarget,
  targetsOf,
} from "../../../store/rules/replication_targets.ts";
import { findObject } from "../../../store/find_object.ts";
import { mirrorPathsOf } from "../mirror/server_files.ts";
import type { SiteContext } from "../targets/site.ts";
import { manifestRecordKeyOf, withManifests } from "../targets/manifest_record.ts";
import type { ServerState } from "../format/server_state.ts";
import {
  covers,
  listServerTargets,
  SERVER_TARGETS_KEY,
  type ServerTarget,
} from "../targets/server_target.ts";
import { listSavedChanges } from "../targets/saved_changes.ts";
import { findSystemRecord } from "../../../jobs/system_record.ts";
import { describeSetup } from "../format/server_setup.ts";
import { fingerprintOf } from "../../../store/encryption/key_record.ts";
import { formatMasterKey } from "../../../store/encryption/master_keys.ts";

export interface CapturedState {
  /** A hash that changes with the state. It covers no plaintext secret. */
  readonly hash: string;
  /** Reads the rest of the state and decrypts its secrets, which is slow. */
  complete(): Promise<ServerState>;
}

export async function captureState(
  context: Pick<SiteContext, "store" | "cipher" | "secrets" | "mirroring">,
  server: ServerTarget,
  all: readonly BucketInfo[],
): Promise<CapturedState> {
  const { store, cipher, secrets, mirroring } = context;
  const setup = mirroring && describeSetup(mirroring.dataDir);
  const { copiesDeletions, excluded, included } = server;
  const options = {
    ...bandwidthOf(server),
    ...keepSettingsOf(server),
    copiesDeletions,
    excluded,
    included,
  };
  const buckets = all.filter(({ name }) => name !== SYSTEM_BUCKET)
    .map((info) => ({
      info: withOwnTargets(info),
      hasObjects: covers(server, info),
      folder: store.index.tree?.findServedFolder(info.name),
    }));
  const hasRecords = await store.findBucket(SYSTEM_BUCKET) !== undefined;
  const etags = [];
  const records = [IDENTITIES_KEY, SERVER_TARGETS_KEY, manifestRecordKeyOf(server.id)];
  for (const key of hasRecords ? records : []) {
    etags.push((await findObject(store, { bucket: SYSTEM_BUCKET, key }))?.etag);
  }
  const masterKeys = server.isEncrypted ? store.masterKeys.all : undefined;
  const keyIds = masterKeys?.map((key) => [key.name, fingerprintOf(key)]);
  const isOwn = ({ serverTargetId }: ReplicationTarget): boolean => serverTargetId === server.id;
  const changes = hasRecords ? await listSavedChanges(store, isOwn) : [];
  const massChanges = changes.length > 0 ? changes : undefined;
  // Absent values are left out, so that the nodes of a cluster with a plain copy and no unanswered
  // mass change agree on the hash during a rolling upgrade.
  const extras = [keyIds, setup, massChanges].filter((it) => it !== undefined);
  return {
    hash: hash("sha256", JSON.stringify([options, buckets, etags, server.addedMs, ...extras])),
    async complete() {
      const record = await findSystemRecord(store, IDENTITIES_KEY);
      const identities = record && await secrets.exportIdentities(JSON.stringify(record.value));
      const credentials: Record<string, string> = {};
      const own = buckets.flatMap(({ info }) => targetsOf(info.settings));
      for (const { sealed } of own) {
        const opened = await cipher.decrypt(sealed);
        if (opened !== undefined) credentials[sealed] = opened.text;
      }
      return {
        buckets: await withManifests(store, server.id, buckets),
        identities,
        credentials,
        mirrors: mirrorPathsOf([...await listServerTargets(store), ...own]),
        masterKeys: masterKeys?.map(formatMasterKey),
        setup,
        massChanges,
        options,
      };
    },
  };
}

function withOwnTargets({ isMissing: _, ...info }: BucketInfo): BucketInfo {
  const { replication: _all, ...settings } = info.settings ?? {};
  const own = ownTargets(targetsOf(info.settings));
  const replication = own.length > 0 && { replication: JSON.stringify(own) };
  return { ...info, settings: { ...settings, ...replication } };
}
