/** Makes a restored server the owner of the surviving mirrors and S3 targets of the lost one. */

import { ConfiguredSecrets } from "../../api/access/identities/configured_secrets.ts";
import { SecretCipher } from "../../api/access/identities/secret_cipher.ts";
import { messageOf } from "../../base/errors.ts";
import { shell } from "../../base/shell.ts";
import type { ImportRun } from "../../copies/import/import_report.ts";
import { SiteClients } from "../../copies/replication/bucket/site_clients.ts";
import { findRemoteOnlyChange } from "../../copies/replication/setup/remote_only_change.ts";
import { inheritMirror, statMark } from "../../copies/replication/mirror/mirror_identity.ts";
import { listMirrorTargets, mirrorPathsOf } from "../../copies/replication/mirror/server_files.ts";
import { allowOwner, findOwner } from "../../copies/replication/targets/ownership.ts";
import {
  bucketUrlOf,
  listServerTargets,
  type ServerTarget,
} from "../../copies/replication/targets/server_target.ts";
import { ServerTargetStore } from "../../copies/replication/targets/server_target_store.ts";
import type { Store } from "../../store/store.ts";
import type { Config } from "../config/config.ts";
import { count } from "../../base/quantities.ts";
import { listVersionedKeys } from "../../copies/replication/format/local_keys.ts";
import { SYSTEM_BUCKET } from "../../store/names.ts";
import { openMirror } from "./open_mirror.ts";
import { requireRightKey } from "../../copies/replication/targets/recovery_keys.ts";

interface Succession {
  readonly config: Config;
  /** The mirror's path. */
  readonly from: string;
  readonly mirror: Store<unknown>;
  readonly store: Store<unknown>;
}

/** Continues the mirror from which the server was restored, and the S3 targets that it names. */
export async function continueCopies(
  succession: Succession,
  { account, print }: ImportRun,
): Promise<void> {
  const { config: { keyPairs, cluster }, from, mirror, store } = succession;
  // A backup may be much older than the targets, so it takes none of them over.
  if (statMark(from) === undefined) return;
  const cipher = new SecretCipher(keyPairs, cluster?.clusterSecret);
  const secrets = new ConfiguredSecrets(keyPairs, cluster?.clusterSecret);
  const servers = new ServerTargetStore(store, cipher);
  // A mirror lists only the targets on S3 servers as its own.
  for (const server of await listServerTargets(mirror)) {
    await servers.inherit(server);
    try {
      const clients = new SiteClients(server.url, cipher);
      using root = await clients.open(server);
      await root.features(); // This finds out how the target must be addressed.
      await requireRightKey(root);
      const owner = await findOwner(root);
      const openBucket = (name: string) =>
        clients.open({ ...server, url: bucketUrlOf(server, name) });
      const later = await findRemoteOnlyChange({ ...succession, root, openBucket, secrets });
      if (later !== undefined) {
        const reason =
          `this copy is not continued, because it has later content than the mirror, ` +
          `such as ${later}: ` +
          shell`restore with --from=${server.url} into an empty data directory instead`;
        account.add("leftOut", server.url, reason);
        continue;
      }
      if (owner !== undefined) await allowOwner(store, server.id, owner);
      print(`the restored server continues the copy at ${server.url}`);
    } catch (error) {
      const remedy = "start the server, and run " +
        shell`zs3 replication add --all --take-over --to=${server.url}`;
      const reason = `this copy is not continued (${messageOf(error)}): ${remedy}`;
      account.add("leftOut", server.url, reason);
    }
  }
  if (cluster !== undefined) return;
  const saved = await listMirrorTargets(mirror);
  const own = saved.length === 1 ? saved[0] : saved.find(({ url }) => url === from);
  if (own === undefined) {
    return print(`to continue the mirror, start the server and add ${from} as a target again`);
  }
  await addMirror(succession, own);
  print(`the restored server continues the mirror ${from}`);
}

/** Adds the mirror as a target for `--all`, with the options of `earlier`. */
async function addMirror(
  { config, from, store }: Succession,
  earlier: ServerTarget,
): Promise<void> {
  const servers = new ServerTargetStore(store, new SecretCipher(config.keyPairs, undefined));
  if (await servers.resume(from, earlier.keepMs)) return;
  const rules = [{ prefix: "", copiesDeletions: true }];
  await servers.add({ ...earlier, url: from, accessKeyId: "", secretKey: "", rules });
}

/**
 * Continues the mirrors of a server that was restored from an S3 target. `saved` has the paths in
 * the copy's state. Release 0.4.0 saved none, but settings can name them.
 */
export async function continueMirrors(
  config: Config,
  store: Store<unknown>,
  saved: readonly string[],
  run: ImportRun,
): Promise<void> {
  if (config.cluster !== undefined) return;
  for (const from of new Set([...saved, ...mirrorPathsOf(config.replicate)])) {
    try {
      if (statMark(from) === undefined) {
        const remedy = "if it has survived, mount it and run this command again. " +
          "Otherwise start the server, and add a new one with zs3 replication add --all --to=DIR";
        run.print(`the mirror ${from} was not found: ${remedy}`);
        continue;
      }
      await using mirror = await openMirror(config, from);
      await continueMirror({ config, from, mirror: mirror.store, store }, run);
    } catch (error) {
      run.account.add("leftOut", from, `this mirror is not continued: ${messageOf(error)}`);
    }
  }
}

/** Throws if the mirror belongs to another server, or if continuing it would replace newer data. */
async function continueMirror(succession: Succession, { print }: ImportRun): Promise<void> {
  const { config, from, mirror, store } = succession;
  const shared: string[] = [];
  for (const { name, createdMs, isMissing } of await mirror.listBuckets()) {
    if (name === SYSTEM_BUCKET || isMissing) continue;
    if ((await store.findBucket(name))?.createdMs === createdMs) shared.push(name);
  }
  if (shared.length === 0) {
    throw new Error(
      "it has none of this server's buckets: mount the right disk, or unmount this one",
    );
  }
  for (const bucket of shared) {
    const extras = await countExtras(succession, bucket);
    if (extras === 0) continue;
    const remedy = shell`run zs3 restore ${bucket} on the started server if they were not deleted`;
    print(`${bucket}: ${from} has ${count(extras, "more object")}: ${remedy}`);
  }
  await inheritMirror(config.dataDir, from);
  // The mirror of single buckets has no such target, and the buckets' settings name it.
  const own = (await listMirrorTargets(mirror)).find(({ url }) => url === from);
  if (own !== undefined) await addMirror(succession, own);
  print(`the restored server continues the mirror ${from}`);
}

/** Counts the keys that only the mirror has, which it retains. Throws if it has a later object. */
async function countExtras({ from, mirror, store }: Succession, bucket: string): Promise<number> {
  let extras = 0;
  const keys = listVersionedKeys(mirror, bucket, { prefix: "", after: undefined });
  for await (const { key, versions } of keys) {
    const [copy] = versions.values();
    if (copy?.kind !== "object") continue;
    const local = await store.index.find({ bucket, key });
    if (local === undefined) extras++;
    if (local === undefined || local.info.modifiedMs >= copy.info.modifiedMs) continue;
    if (local.kind === "object" && local.info.etag === copy.info.etag) continue;
    throw new Error(
      `it has later content than the restored server, such as ${bucket}/${key}: ` +
        shell`restore with --from=${from} into an empty data directory instead`,
    );
  }
  return extras;
}
