/**
 * `POST /_zs3/consequences` says whether an action can finish, which data it will delete and which
 * protection it will end. It changes nothing.
 */

import { TimeSlice } from "../../base/async/concurrency.ts";
import { accessDenied, invalidArgument, S3Error } from "../../base/errors.ts";
import { openIncomingRequest } from "../../base/http/incoming_request.ts";
import { LIMITS } from "../../base/limits.ts";
import { count, DAY_MS, formatBytes } from "../../base/quantities.ts";
import {
  chooseRules,
  describeUnprotected,
  findUnprotected,
  withRules,
} from "../../copies/replication/targets/rule_changes.ts";
import { normalizeUrl } from "../../copies/replication/targets/target_store.ts";
import { allUploads, allVersions, infoOf } from "../../store/all_versions.ts";
import { isOperatorBucketName } from "../../store/names.ts";
import type { BucketInfo } from "../../store/object_store.ts";
import { isRecorder } from "../../store/quota.ts";
import { findExpiration, findRemovals, findUploadRule } from "../../store/rules/lifecycle.ts";
import { isLocked } from "../../store/rules/object_lock.ts";
import {
  copiesDeletions,
  followsRemovals,
  isActive,
  targetsOf,
} from "../../store/rules/replication_targets.ts";
import { mayExcludeFromVersioning } from "../../store/rules/versioning_exclusions.ts";
import { parseAnswer } from "../../base/answer.ts";
import { compose, type Marked } from "../../base/marks.ts";
import { Store } from "../../store/store.ts";
import { NULL_VERSION, versionIdOf } from "../../store/version_id.ts";
import { type AdminRequest, readCommandBody, requireAdmin } from "../admin/admin_request.ts";
import type { Authentication } from "../auth/authenticate.ts";
import type { Fields } from "../protocol/json_fields.ts";
import { type Access, type AuthorizationContext, isAllowed } from "../s3/access.ts";
import { type Announcement, approvalOf, scaleOf } from "../s3/approval.ts";
import { requireAvailableBucket } from "../s3/buckets/bucket.ts";
import { announceEviction, findServedPath } from "../s3/buckets/eviction_effects.ts";
import { parseLifecycleXml } from "../s3/buckets/lifecycle_rules.ts";
import type { Services } from "../s3/call.ts";
import { requireReplication } from "../s3/replication/add_target.ts";

export type PlannedAction =
  & { readonly bucket: string }
  & (
    | { readonly action: "deleteBucket" | "clearCache" }
    | { readonly action: "accept"; readonly only?: string }
    | { readonly action: "evict"; readonly bytes: number; readonly dropsUnsent?: boolean }
    | {
      readonly action: "addRule";
      readonly url: string;
      readonly prefix: string | undefined;
      readonly copiesDeletions: boolean | undefined;
    }
    | { readonly action: "removeRule"; readonly url: string; readonly id: string }
    /** `rules` is a lifecycle configuration. */
    | { readonly action: "expire"; readonly rules: string }
    /** A key that ends in a slash, or is empty, stands for everything below it. */
    | { readonly action: "delete" | "overwrite"; readonly keys: readonly string[] }
  );

export interface Consequences {
  /** The sentences for the user. */
  readonly effects: readonly string[];
  /** The marks of all `effects`. */
  readonly marks?: Marked["marks"];
  /** The digest of the effects, for the header `x-zs3-approval`. */
  readonly approval: string;
  /** The time of the newest version that the effects count. */
  readonly newestMs?: number;
  /** Whether versioning keeps everything that is deleted. */
  readonly isVersioned?: boolean;
  /** The number of noncurrent versions that are lost. It is absent if no write can lose one. */
  readonly lostVersions?: number;
}

interface Asking extends AuthorizationContext {
  readonly services: Services;
  readonly admin: AdminRequest;
}

type Preview = (
  asking: Asking,
  bucket: BucketInfo,
  fields: Fields,
) => Promise<Announcement & Omit<Consequences, "approval">>;

const LATEST_DATE_MS = Date.parse("9999-12-31");
/** The size of a list page for the versions of one key, which keeps other keys mostly unread. */
const KEY_PAGE = 16;

const PREVIEWS = new Map<string | undefined, Preview>([
  ["deleteBucket", previewBucketDeletion],
  ["accept", previewAcceptance],
  ["clearCache", previewClearing],
  ["evict", previewEviction],
  ["addRule", previewRuleChange],
  ["removeRule", previewRuleChange],
  ["expire", previewExpiry],
  ["delete", previewDeletion],
  ["overwrite", previewOverwriting],
]);

/** Throws the error with which the action would fail. */
export async function answerConsequences(
  admin: AdminRequest,
  authentication: Authentication,
): Promise<Consequences> {
  const { raw, requestId, progress, services } = admin;
  const fields = await readCommandBody(admin, authentication);
  const preview = PREVIEWS.get(fields.string("action"));
  const name = fields.string("bucket") ?? "";
  if (preview === undefined) throw invalidArgument("The request needs a known action.");
  if (!isOperatorBucketName(name)) throw new S3Error("InvalidBucketName");
  const request = openIncomingRequest(raw, requestId, progress.sender);
  const asking = { caller: authentication.caller, request, services, admin, turn: new TimeSlice() };
  const bucket = await services.store.findBucket(name);
  if (bucket === undefined) throw new S3Error("NoSuchBucket");
  const announced = await preview(asking, bucket, fields);
  const { terms: _, ...shown } = announced;
  return { ...shown, approval: approvalOf(announced) };
}

async function previewBucketDeletion(asking: Asking, bucket: BucketInfo) {
  const { store, clock } = asking.services;
  const { name } = bucket;
  await requireAccess(asking, { need: "own", actions: ["DeleteBucket"], bucket: name });
  await requireAccess(asking, listingOf(name));
  if (store instanceof Store) await store.index.tree?.requireRemovable(name);
  await requireAvailableBucket(store, name);
  const total = { files: 0, versions: 0, bytes: 0, locked: 0, newestMs: 0 };
  for await (const versions of allVersions(store, name, { skipsHashing: true })) {
    for (const [at, version] of versions.entries()) {
      const { key, versionId, modifiedMs } = infoOf(version);
      // The console deletes by version ID, which is "null" in a bucket without versioning.
      const actions = ["DeleteObjectVersion"];
      await requireAccess(asking, { need: "write", actions, bucket: name, key, versionId });
      total.newestMs = Math.max(total.newestMs, modifiedMs);
      if (version.kind !== "object") continue;
      total[at === 0 ? "files" : "versions"]++;
      total.bytes += version.object.size;
      if (isLocked(version.object.meta.lock ?? {}, clock.now())) total.locked++;
    }
  }
  if (total.locked > 0) {
    throw accessDenied(`Object Lock protects ${count(total.locked, "version")} in ${name}.`);
  }
  let uploads = 0;
  for await (const _ of allUploads(store, name)) uploads++;
  const effects = [
    `${count(total.files, "file")} and ${count(total.versions, "noncurrent version")} ` +
    `(${formatBytes(total.bytes)}) will be permanently deleted.`,
    ...uploads > 0 ? [`${count(uploads, "incomplete upload")} will be aborted.`] : [],
    ...describeCopyLosses(bucket),
  ];
  return { effects, newestMs: total.newestMs };
}

/**
 * Describes what the deletion of a bucket does to its copies. The files are deleted before their
 * bucket, so its targets still receive those deletions.
 */
function describeCopyLosses({ settings }: BucketInfo): string[] {
  const targets = targetsOf(settings).filter(isActive);
  const loses = targets.some((it) => !it.keepMs && copiesDeletions(it));
  const expires = targets.some(followsRemovals);
  return [
    targets.length > 0 && "The bucket's replication ends.",
    loses && "A target copies deletions until then, and can permanently lose these files too. " +
      "To keep them there, remove that target first.",
    expires && "A copy that keeps earlier states deletes these files when its period has passed.",
  ].filter((text) => text !== false);
}

async function previewAcceptance(
  { admin, services }: Asking,
  { name }: BucketInfo,
  fields: Fields,
) {
  requireAdmin(admin);
  const refuse = (reason: string) => invalidArgument(`only ${reason}.`);
  const answer = { ...parseAnswer(name, fields.string("only"), refuse), bucket: name };
  const ended = await (await requireReplication(services)).previewAccept(answer);
  if (ended.length === 0) throw invalidArgument(`${name} has no unanswered change any more.`);
  return { effects: ended.map(({ message }) => message), marks: compose(...ended).marks };
}

/** Warns if a cache holds files that no build can make again. Other caches are not counted. */
async function previewClearing({ admin, services: { store } }: Asking, bucket: BucketInfo) {
  requireAdmin(admin);
  const folder = findServedPath(store, bucket.name);
  const places = [
    ...folder === undefined ? [] : [`That deletes the files in the folder ${folder}.`],
    ...isRecorder(bucket.settings) ? ["That includes files that have not been replicated."] : [],
  ];
  if (places.length === 0) return { effects: [] };
  let files = 0;
  for await (const versions of allVersions(store, bucket.name, { skipsHashing: true })) {
    files += versions.filter(({ kind }) => kind === "object").length;
  }
  const loss = `${count(files, "file")} will be permanently deleted. ` +
    "Files that arrive in the meantime can be deleted too.";
  return { effects: [loss, ...places], terms: [scaleOf(files), ...places] };
}

async function previewEviction(asking: Asking, bucket: BucketInfo, fields: Fields) {
  await requireAccess(asking, { need: "own", actions: ["PutBucketQuota"], bucket: bucket.name });
  const bytes = fields.integer("bytes", 1, Number.MAX_SAFE_INTEGER) ?? 0;
  const quota = { bytes, ...(fields.boolean("dropsUnsent") && { dropsUnsent: true as const }) };
  return await announceEviction(asking.services, bucket, quota);
}

/** Names what a target starts to copy or delete. With an `id`, that rule is removed. */
async function previewRuleChange(asking: Asking, { name, settings }: BucketInfo, fields: Fields) {
  const actions = ["PutReplicationConfiguration"];
  await requireAccess(asking, { need: "own", actions, bucket: name });
  const url = normalizeUrl(fields.string("url") ?? "");
  const rules = targetsOf(settings).find((target) => target.url === url)?.rules ?? [];
  const id = fields.string("id");
  const added = chooseRules(rules, fields.string("prefix"), fields.boolean("copiesDeletions"));
  const changed = id === undefined
    ? withRules(rules, added, "", [])
    : rules.filter((it) => it.id !== id);
  const resumed = changed.filter(({ id, isEnabled }) =>
    isEnabled && rules.some((old) => old.id === id && !old.isEnabled)
  ).map(({ prefix }) =>
    `The disabled rule for ${prefix || "all objects"} will copy objects again.`
  );
  return { effects: [...resumed, ...findUnprotected(rules, changed).map(describeUnprotected)] };
}

/** Applies the rules with the code of the lifecycle job, at the time of its next daily run. */
async function previewExpiry(asking: Asking, bucket: BucketInfo, fields: Fields) {
  const { store, clock, expirations: { dayMs } } = asking.services;
  const { name } = bucket;
  const actions = ["PutLifecycleConfiguration"];
  await requireAccess(asking, { need: "own", actions, bucket: name });
  const rules = parseLifecycleXml(new TextEncoder().encode(fields.string("rules")));
  if (!await isAllowed(asking, listingOf(name))) {
    return { effects: ["The existing files were not counted, because you may not list them."] };
  }
  const time = { nowMs: clock.now() + Math.min(dayMs, DAY_MS), dayMs };
  const prefix = rules.length === 1 ? rules[0]?.filter.prefix ?? "" : "";
  const due = { files: 0, versions: 0, uploads: 0, bytes: 0 };
  let firstMs = Infinity;
  for await (const versions of allVersions(store, name, { prefix, skipsHashing: true })) {
    const [current] = versions;
    const expiry = current?.kind === "object" && findExpiration(current.object, rules, dayMs);
    if (expiry) firstMs = Math.min(firstMs, expiry.atMs);
    const removed = findRemovals(versions, rules, time)
      .flatMap((it) => it.what === "all" ? versions : it.version);
    for (const version of removed.filter((it) => it.kind === "object")) {
      due[version === current ? "files" : "versions"]++;
      due.bytes += version.object.size;
    }
  }
  for await (const upload of allUploads(store, name)) {
    if (findUploadRule(upload, rules, time) !== undefined) due.uploads++;
  }
  const counts = [
    ...due.files > 0 ? [count(due.files, "object")] : [],
    ...due.versions > 0 ? [count(due.versions, "noncurrent version")] : [],
    ...due.uploads > 0 ? [count(due.uploads, "incomplete upload")] : [],
  ];
  const keepsVersions = bucket.versioning === "Enabled" &&
    !mayExcludeFromVersioning(bucket, prefix, true) &&
    rules.every(({ noncurrent, expiration }) =>
      !noncurrent && expiration?.kind === "days" && !expiration.isAllVersions
    );
  const first = new Date(Math.min(firstMs, LATEST_DATE_MS)).toISOString().slice(0, 10);
  const folder = findServedPath(store, name);
  const effects = [
    counts.length > 0
      ? `${counts.join(" and ")} (${formatBytes(due.bytes)}) will be deleted within a day.`
      : firstMs < LATEST_DATE_MS
      ? `Nothing is old enough yet. The first existing object expires on ${first} (UTC).`
      : "Nothing that exists is old enough yet.",
    ...folder === undefined ? [] : ["The rule deletes the files in the served folder."],
    keepsVersions
      ? "Versioning keeps the deleted objects as noncurrent versions."
      : "Versioning will not keep everything that this rule deletes.",
  ];
  return { effects };
}

async function previewDeletion(asking: Asking, bucket: BucketInfo, fields: Fields) {
  const actions = ["GetBucketVersioning"];
  await requireAccess(asking, { need: "inspect", actions, bucket: bucket.name });
  const isExcluded = keysOf(fields)
    .some((key) => mayExcludeFromVersioning(bucket, key, isFolder(key)));
  return {
    effects: isExcluded ? ["Versioning excludes some or all of these files."] : [],
    isVersioned: bucket.versioning === "Enabled" && !isExcluded,
  };
}

/**
 * Counts the noncurrent versions "null" that a write or a deletion of the keys destroys. It reveals
 * nothing about a key that the caller may not change. A policy for `*.jpg` covers files but not
 * their folder, so a folder is also searched for a caller who may only list it.
 */
async function previewOverwriting(asking: Asking, bucket: BucketInfo, fields: Fields) {
  const { name, versioning, settings } = bucket;
  const isSuspended = versioning === "Suspended";
  const mayChange = async (key: string) =>
    await hasAccess(asking, { need: "write", actions: ["PutObject"], bucket: name, key }) ||
    await hasAccess(asking, { need: "write", actions: ["DeleteObject"], bucket: name, key });
  const mayLose = isSuspended || settings?.versioningExclusions !== undefined;
  const lost = new Set<string>();
  for (const prefix of keysOf(fields)) {
    if (await mayChange(prefix)) {
      if (!mayLose) return { effects: [] };
    } else if (!(mayLose && isFolder(prefix) && await mayList(asking, name, prefix))) continue;
    const query = { prefix, skipsHashing: true, ...(!isFolder(prefix) && { limit: KEY_PAGE }) };
    for await (const [current, ...rest] of allVersions(asking.services.store, name, query)) {
      const key = current === undefined ? prefix : infoOf(current).key;
      // An action on a folder skips the objects that are already deleted.
      const isLost = (isFolder(prefix) ? current?.kind === "object" : key === prefix) &&
        (isSuspended || mayExcludeFromVersioning(bucket, key, false)) &&
        rest.some((it) => it.kind === "object" && versionIdOf(it.object) === NULL_VERSION);
      if (isLost && await mayChange(key)) lost.add(key);
      if (!isFolder(prefix)) break;
    }
  }
  return { effects: [], lostVersions: lost.size };
}

function keysOf(fields: Fields): string[] {
  return [fields.take("keys") ?? ""].flat().map(String);
}

function isFolder(key: string): boolean {
  return key === "" || key.endsWith("/");
}

function listingOf(bucket: string): Access {
  return { need: "listAll", actions: ["ListBucketVersions"], bucket };
}

function mayList(asking: Asking, bucket: string, prefix: string): Promise<boolean> {
  const request = { ...asking.request, query: [{ name: "prefix", value: prefix }] };
  return hasAccess({ ...asking, request }, { need: "list", actions: ["ListBucket"], bucket });
}

/** Gives each check its own budget, as if it were a request of its own. */
async function hasAccess(asking: Asking, access: Access): Promise<boolean> {
  const request = { ...asking.request, effort: { left: LIMITS.policyStepsMax } };
  return await isAllowed({ ...asking, request }, access);
}

async function requireAccess(asking: Asking, access: Access): Promise<void> {
  if (await hasAccess(asking, access)) return;
  const place = [access.bucket, access.key].filter(Boolean).join("/");
  throw accessDenied(`You lack the permission s3:${access.actions.join()} for ${place}.`);
}
