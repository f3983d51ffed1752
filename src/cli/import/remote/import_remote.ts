/** `zs3 import --from=URL` and `zs3 replication restore`: copy from a running S3 server. */

import { StartError } from "../../../base/start_error.ts";
import type { RemoteConfig } from "../../../server/config/remote.ts";
import { findDeploymentKind } from "../../../server/deployments/deployment_kinds.ts";
import { infoOf } from "../../../store/all_versions.ts";
import { NOT_HASHED, UNPROVEN } from "../../../store/etag_hash.ts";
import { findObject } from "../../../store/find_object.ts";
import { isOperatorBucketName } from "../../../store/names.ts";
import type { ObjectMeta, ObjectStore } from "../../../store/object_store.ts";
import { RemoteBucket, type RemoteTarget } from "../../../jobs/remote/remote_bucket.ts";
import { childrenOf, textOf } from "../../../jobs/remote/response_xml.ts";
import { S3Client } from "../../../jobs/remote/s3_client.ts";
import { findTargetParts } from "../../../jobs/remote/target_url.ts";
import {
  describeImport,
  type ImportRun,
  importStore,
  type ImportTotals,
} from "../../../jobs/import/import_store.ts";
import { type ImportSink, UNFINISHED_UPLOAD } from "../../../jobs/import/import_contract.ts";
import { runImport } from "../import_run.ts";
import { storeSink } from "../../../jobs/import/store_sink.ts";
import type { Transfer } from "../../print.ts";
import type { Account } from "../../../jobs/account.ts";
import { RemoteAttributes } from "../../../jobs/import/remote_attributes.ts";
import { listEntries } from "../../../jobs/import/remote_versions.ts";
import { isServerDown, RemoteError } from "../../../jobs/remote/remote_error.ts";
import { findDocument, readAllSettings, readStorageSettings } from "./remote_settings.ts";
import { RemoteSource, type SourceBucket } from "../../../jobs/import/remote_source.ts";
import { listGenerations } from "../../../jobs/replication/server/server_state.ts";

const HIDDEN_KEYS = "MinIO does not list a key a/b if it also has a key a, so such objects are " +
  "neither copied nor counted: if you have any, copy them by name";
const HIDDEN_COPIES =
  "if zs3 0.3.0 copied both a key a and a key a/b to this MinIO, and no later " +
  "release has compared the copy, a/b is not listed and not restored: copy it by name";

/**
 * Imports the bucket that the URL names, or all buckets if it names none. With `restoredBucket`,
 * restores that bucket from its replication target instead. Returns the exit code.
 */
export async function importRemote(
  transfer: Transfer,
  { target }: RemoteConfig,
  restoredBucket?: string,
): Promise<number> {
  return await runImport(
    transfer,
    describeImport,
    (run) => copyBuckets(transfer, target, restoredBucket, run),
  );
}

async function copyBuckets(
  { config, log }: Transfer,
  target: RemoteTarget,
  restoredBucket: string | undefined,
  run: ImportRun,
): Promise<ImportTotals> {
  using remotes = new DisposableStack();
  const buckets: SourceBucket[] = [];
  const deniedSettings = new Map<string, ReadonlySet<string>>();
  let isMinio = false;
  for (const url of await listBucketUrls(target)) {
    const remote = remotes.use(new RemoteBucket({ ...target, url }));
    const name = restoredBucket ?? remote.bucket;
    if (!isOperatorBucketName(name)) {
      run.account.add(
        "leftOut",
        name,
        "the bucket cannot be imported, because its name is not valid",
      );
      continue;
    }
    try {
      await remote.ping();
    } catch (error) {
      // One bucket of an account may be denied, or be served by another endpoint.
      if (url === target.url || !(error instanceof RemoteError) || isServerDown(error)) throw error;
      run.account.add("leftOut", name, `the bucket cannot be listed: ${error.message}`);
      continue;
    }
    isMinio ||= (await remote.features()).isMinio;
    if (restoredBucket !== undefined && await isEmpty(remote)) {
      throw new StartError(`${url} has no objects to restore: check the bucket and the prefix`);
    }
    if (restoredBucket !== undefined && await isWholeServer(remote)) {
      throw new StartError(
        `${url} is the copy of a whole server: use zs3 replication restore --all, or ` +
          `--from=${url.replace(/\/$/, "")}/${name} for only the current objects of ${name}`,
      );
    }
    // The policy and the lifecycle rules of a replication target are meant for the copy.
    const { found, denied, hasAcls } = restoredBucket === undefined
      ? await readAllSettings(remote, run.account)
      : {
        found: await readStorageSettings(remote, run.account),
        denied: new Set<string>(),
        hasAcls: false,
      };
    if (restoredBucket === undefined) await leaveOutUploads(remote, run.account);
    deniedSettings.set(name, denied);
    const fresh = { name, createdMs: Date.now(), owner: undefined, region: undefined };
    const attributes = new RemoteAttributes({
      hasLock: found.settings?.lock !== undefined,
      hasAcls,
    });
    buckets.push({ remote, attributes, info: { ...fresh, acl: "private", ...found } });
  }
  await using opened = await (await findDeploymentKind(config)).openOffline(config, log);
  const { store } = opened;
  const source = new RemoteSource(buckets, async (version) => {
    const copy = await store.index.find(version);
    return copy?.kind === "object" ? copy.info.meta : undefined;
  });
  const sink = restoredBucket === undefined
    ? keepingSink(storeSink(store), store, deniedSettings)
    : restoreSink(storeSink(store), store);
  if (findTargetParts(target.url) === undefined) {
    run.print(
      "users, their policies, quotas, and buckets that are hidden from this access key are not imported",
    );
  }
  if (isMinio) run.print(restoredBucket === undefined ? HIDDEN_KEYS : HIDDEN_COPIES);
  const totals = await importStore(source, sink, run);
  for (const { info, attributes } of buckets) attributes.enterOmissions(run.account, info.name);
  return totals;
}

async function leaveOutUploads(remote: RemoteBucket, account: Account): Promise<void> {
  const { bucket } = remote;
  try {
    if (await findDocument(remote, "uploads") === undefined) return;
    for await (const { key } of listEntries(remote, "uploads")) {
      account.add("leftOut", `${bucket}/${key}`, UNFINISHED_UPLOAD);
    }
  } catch (error) {
    if (!(error instanceof RemoteError) || error.isRetryable) throw error;
    account.add("leftOut", bucket, `its unfinished uploads cannot be listed: ${error.message}`);
  }
}

async function isEmpty(remote: RemoteBucket): Promise<boolean> {
  const first = await remote.list("").next();
  return first.done === true;
}

async function isWholeServer(remote: RemoteBucket): Promise<boolean> {
  return (await listGenerations(remote)).length > 0;
}

async function listBucketUrls(target: RemoteTarget): Promise<string[]> {
  if (findTargetParts(target.url) !== undefined) return [target.url];
  const { origin } = new URL(target.url);
  using client = new S3Client({ ...target, origin });
  const list = await client.callXml({ method: "GET" }, "ListAllMyBucketsResult");
  const [buckets] = childrenOf(list, "Buckets");
  const names = childrenOf(buckets, "Bucket").map((bucket) => textOf(bucket, "Name") ?? "");
  if (names.length > 0) return names.map((name) => `${origin}/${encodeURIComponent(name)}`);
  throw new StartError(`${origin} lists no bucket for these credentials: add a bucket to the URL`);
}

/** Keeps the destination's value of each setting that may not be read in the source. */
function keepingSink(
  sink: ImportSink,
  store: ObjectStore,
  deniedSettings: ReadonlyMap<string, ReadonlySet<string>>,
): ImportSink {
  return {
    ...sink,
    async createBucket(info) {
      const { policy, cors, tags, settings } = await store.findBucket(info.name) ?? {};
      const denied = [...deniedSettings.get(info.name) ?? []];
      // A prefix also matches companions such as `lifecycleDocument` and `policyPrincipals`.
      const pick = (fields: object = {}) =>
        Object.fromEntries(
          Object.entries(fields).filter(([name]) => denied.some((start) => name.startsWith(start))),
        );
      const kept = {
        ...pick({ policy, cors, tags }),
        settings: { ...info.settings, ...pick(settings) },
      };
      return await sink.createBucket({ ...info, ...kept });
    },
  };
}

/** Protects what is already in the store: settings, metadata, and objects that are newer. */
export function restoreSink(
  sink: ImportSink,
  store: ObjectStore,
): ImportSink {
  return {
    ...sink,
    listBuckets: () => Promise.resolve([]),
    listVersions: () => Promise.resolve({ entries: [], next: undefined }),
    async createBucket(info) {
      const old = await store.findBucket(info.name);
      await sink.createBucket(
        old === undefined ? info : {
          ...old,
          versioning: info.versioning === "Enabled" ? "Enabled" : old.versioning ?? info.versioning,
          settings: { ...info.settings, ...old.settings },
        },
      );
      return info;
    },
    async inspect(info) {
      const { hash, isCurrent } = await sink.inspect(info);
      // The local bytes are read, because damage to them may be the reason for the restore. An
      // original may have metadata that its replica lacks.
      return { hash: hash === UNPROVEN ? hash : NOT_HASHED, isCurrent, hasSameMetadata: true };
    },
    async updateObject(info) {
      const { meta } = await store.head(info);
      await sink.updateObject({ ...info, meta: fillGaps(meta, info.meta) });
    },
    async compare(version) {
      const state = await sink.compare(version);
      if (state === "changed" && version.kind === "object") {
        const { meta } = await store.head(version.object);
        const object = { ...version.object, meta: fillGaps(meta, version.object.meta) };
        return await sink.compare({ ...version, object });
      }
      if (state !== "missing") return state;
      const { bucket, key, modifiedMs } = infoOf(version);
      const current = await findObject(store, { bucket, key });
      return current === undefined || current.modifiedMs <= modifiedMs ? state : "outdated";
    },
  };
}

/** Takes the tags and the lock of a replica only if the local object has none. */
function fillGaps(local: ObjectMeta, { tags, lock }: ObjectMeta): ObjectMeta {
  return { ...(lock && { lock }), ...local, ...(Object.keys(local.tags).length === 0 && { tags }) };
}
