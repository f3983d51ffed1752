/** `zs3 rm-minio`: deletes MinIO's files from a volume after verifying zs3's copy of them. */

import { createHash } from "node:crypto";
import { dirname } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { count } from "../../../base/quantities.ts";
import { StartError, systemReason } from "../../../base/start_error.ts";
import { exists, findDataDir, findMinioFormat } from "../../../server/deployments/data_dir.ts";
import { openSnapshot } from "../../../server/deployments/standalone.ts";
import { MINIO_VOLUME_FOLDER } from "../../../server/config/minio/volume_folder.ts";
import { Account, type AccountItem } from "../../../jobs/account.ts";
import { nameOf, settingsOf } from "../../../copies/import/import_report.ts";
import { infoOf } from "../../../store/all_versions.ts";
import { findBucketEncryption } from "../../../store/encryption/bucket_encryption.ts";
import { isOperatorBucketName } from "../../../store/names.ts";
import type { BucketInfo, ListedVersionEntry } from "../../../store/object_store.ts";
import type { SourceObject } from "../../../jobs/import_contract.ts";
import type { Store } from "../../../store/store.ts";
import type { Transfer } from "../../print.ts";
import { orMissing, readBucketFolders } from "../../../copies/minio_drives/layout.ts";
import { compareUsers } from "./compare_users.ts";
import { findFoldersInUse } from "./folders_in_use.ts";
import { readUsers } from "./users.ts";
import { MinioDir } from "./minio_dir.ts";
import { openLayout } from "../../../copies/minio_drives/open_layout.ts";
import { findMinioStart, findState, saveState, STATE_FILE } from "./volume_state.ts";
import {
  changesOf,
  hasSameFields,
  hasVersion,
} from "../../../copies/restore/writers/compare_records.ts";
import { IdentityStore } from "../../../api/access/identities/identity_store.ts";
import { secretsOf } from "../../../api/access/identities/secret_cipher.ts";

/** Returns the exit code. `config.dataDir` is zs3's folder inside the volume. */
export async function removeMinioFiles(transfer: Transfer): Promise<number> {
  const { config, print } = transfer;
  const { dataDir: folder } = config;
  const volume = dirname(folder);
  if (!folder.endsWith(`/${MINIO_VOLUME_FOLDER}`) || !await exists(`${volume}/.minio.sys`)) {
    throw new StartError(`${folder} is not a MinIO volume that zs3 has imported: check --data-dir`);
  }
  const state = await findState(folder);
  if (state?.phase === "importing") {
    throw new StartError(`the import of ${volume} is not complete: start the server to finish it`);
  }
  await findDataDir(folder);
  // The snapshot holds the folder's lock, so no server can start during the removal.
  await using copy = await openSnapshot(config);
  const minioStart = await findMinioStart(volume);
  const isResumed = state?.phase === "removing" &&
    (state.minioStart === minioStart || await findMinioFormat(volume) === undefined);
  const names = [...(await readBucketFolders(volume, () => {})).keys()].filter(
    isOperatorBucketName,
  );
  const kept = await findFoldersInUse(volume, names, copy.store, config);
  if (isResumed) {
    // A half-deleted volume cannot be compared, and may have gained a folder in the meantime.
    for (const name of names) {
      if (!kept.has(name) && await copy.store.findBucket(name) === undefined) {
        kept.set(name, "zs3 has no such bucket");
      }
    }
  } else {
    const account = new Account(print);
    await verify(volume, copy.store, kept, account, transfer);
    print(account.summarize("compared MinIO's data with zs3's copy", transfer.style));
    // The comparison does not detect an idle MinIO.
    const hasMinioRun = state !== undefined && state.minioStart !== minioStart;
    refuseLosses(volume, account, hasMinioRun, config.isForced);
    if (minioStart !== await findMinioStart(volume)) {
      throw new StartError(`MinIO is using ${volume}: stop it first. Nothing was deleted`);
    }
    await saveState(folder, { phase: "removing", minioStart });
  }
  for (const name of names) {
    if (kept.has(name)) print(`kept ${volume}/${name}, because ${kept.get(name)}`);
    else await Deno.remove(`${volume}/${name}`, { recursive: true });
  }
  await orMissing(Deno.remove(`${volume}/.minio.sys/format.json`));
  await Deno.remove(`${volume}/.minio.sys`, { recursive: true });
  await Deno.remove(`${folder}/${STATE_FILE}`);
  print(`removed MinIO's files from ${volume}`);
  return 0;
}

/** Throws one StartError with all the reasons that --force overrides. */
function refuseLosses(
  volume: string,
  { counts: { leftOut, failed } }: Account,
  hasMinioRun: boolean,
  isForced: boolean,
): void {
  if (failed > 0) {
    throw new StartError(`the copy of ${count(failed, "version")} is damaged: nothing was deleted`);
  }
  if (isForced || (leftOut === 0 && !hasMinioRun)) return;
  const used = `MinIO has used ${volume} since zs3 imported it, and may still be running`;
  const lost = `only MinIO has ${count(leftOut, "item")}, listed above`;
  const reasons = [...hasMinioRun ? [used] : [], ...leftOut > 0 ? [lost] : []];
  const goal = leftOut > 0
    ? "To destroy those items too"
    : "zs3 has a copy of everything. To go on";
  throw new StartError(
    `${reasons.join(", and ")}: nothing was deleted. ${goal}, ` +
      `${hasMinioRun ? "stop MinIO and " : ""}add --force`,
  );
}

/**
 * Compares MinIO's identities, settings and versions with the copy. It reads the bytes of both, and
 * relies on nothing that the import recorded. An item that only MinIO has is left out, because
 * clients may have deleted or changed it on purpose. Only a damaged copy fails.
 */
async function verify<Blob>(
  volume: string,
  store: Store<Blob>,
  kept: ReadonlyMap<string, string>,
  account: Account,
  { config, log, print }: Transfer,
): Promise<void> {
  const layout = await openLayout([volume], config, print);
  // Damage to MinIO's own files must not prevent their removal with --force.
  const unreadable: Pick<Account, "add"> = { add: (_, ...item) => account.add("leftOut", ...item) };
  const source = new MinioDir(layout, unreadable);
  const identities = new IdentityStore(store, secretsOf(config.keyPairs, undefined), log);
  const users = await readUsers(layout, config, unreadable);
  compareUsers(users, (await identities.current()).identities, account, "leftOut");
  await source.enterUploads(account, "notVerified");
  for (const bucket of await source.listBuckets()) {
    const { name } = bucket;
    const copy = await store.findBucket(name);
    // A folder in use is not deleted. If it was also imported, its metadata in .minio.sys will be.
    if (kept.has(name) && (!copy || store.index.tree?.findServedFolder(name))) continue;
    if (copy === undefined) {
      const files = count(await countFiles(`${volume}/${name}`), "file");
      account.add("leftOut", name, `zs3 does not have this bucket, whose folder has ${files}`);
      continue;
    }
    for await (
      const path of layout.isVersioned && !kept.has(name) ? foreignFiles(volume, name) : []
    ) {
      account.add("leftOut", path, "this file is not part of an object, and was not imported");
    }
    compareSettings(bucket, copy, account);
    for await (const versions of source.listKeys(name)) {
      for (const version of versions) {
        const problem = await compare(source, store, version);
        if (problem === undefined) account.addVerified();
        else account.add(problem.outcome, nameOf(version), problem.reason);
      }
    }
  }
}

function compareSettings(original: BucketInfo, copy: BucketInfo, account: Account): void {
  // A set-up script may have sent the same encryption again, which adds only its spelling.
  const { sent: _sent, ...effective } = findBucketEncryption(copy.settings) ?? {};
  const encryption = JSON.stringify(effective);
  const stored: Record<string, unknown> = { ...settingsOf(copy), encryption };
  // `fromMinio` is a record of the import, and not one of MinIO's settings.
  const { fromMinio: _, ...settings } = settingsOf(original);
  for (const [name, value] of Object.entries(settings)) {
    if (value === undefined) continue;
    if (isDeepStrictEqual(withoutIds(value), withoutIds(stored[name]))) account.addVerified();
    else account.add("leftOut", original.name, `its ${name} setting differs in zs3`);
  }
}

/** Removes the random IDs that the parsers give to rules without an ID. */
function withoutIds(setting: unknown): unknown {
  return typeof setting === "string"
    ? setting.replace(/(?<="id":"|<ID>)[\da-f-]{36}/g, "")
    : setting;
}

async function countFiles(path: string): Promise<number> {
  let files = 0;
  for await (const { name, isDirectory } of Deno.readDir(path)) {
    files += isDirectory ? await countFiles(`${path}/${name}`) : 1;
  }
  return files;
}

/** Yields the files that another program has put into a bucket of the "xl" format. */
async function* foreignFiles(volume: string, path: string): AsyncGenerator<string> {
  for await (const { name, isDirectory } of Deno.readDir(`${volume}/${path}`)) {
    if (isDirectory) yield* foreignFiles(volume, `${path}/${name}`);
    else if (!/^(?:xl\.meta(?:\.bkp)?|part\.\d+)$/.test(name)) yield `${path}/${name}`;
  }
}

async function compare<Blob>(
  source: MinioDir,
  store: Store<Blob>,
  version: ListedVersionEntry,
): Promise<Omit<AccountItem, "subject"> | undefined> {
  const wanted = infoOf(version);
  const found = await store.index.find(wanted);
  if (found?.kind !== version.kind || found.info.modifiedMs !== wanted.modifiedMs) {
    const reason = "zs3 does not have this version: it was deleted, overwritten or never imported";
    return { outcome: "leftOut", reason };
  }
  if (version.kind === "marker") return undefined;
  const [original, copy] = await Promise.allSettled([
    source.open(wanted).then(hashOf),
    store.open(wanted).then(hashOf),
  ]);
  if (copy.status === "rejected") {
    return { outcome: "failed", reason: `the copy cannot be read: ${systemReason(copy.reason)}` };
  }
  if (original.status === "rejected") {
    const reason = `it cannot be compared: ${systemReason(original.reason)}`;
    return { outcome: "leftOut", reason };
  }
  if (original.value !== copy.value) return { outcome: "failed", reason: "the copy differs" };
  const { meta } = await store.head(version.object);
  const { meta: theirs } = version.object;
  const isSame = await hasVersion(store, version) &&
    hasSameFields(meta, theirs, ["headers", "user"]) &&
    Object.keys(changesOf(meta, theirs)).length === 0;
  if (isSame) return undefined;
  return { outcome: "leftOut", reason: "its metadata, tags or lock differ in zs3" };
}

async function hashOf(opened: Pick<SourceObject, "body"> & Disposable): Promise<string> {
  using object = opened;
  const hash = createHash("sha256");
  const body = object.body();
  for await (const chunk of body instanceof Uint8Array ? [body] : body) hash.update(chunk);
  return hash.digest("hex");
}
