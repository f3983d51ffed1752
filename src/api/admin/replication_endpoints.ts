/** The endpoints under `/_zs3/replication`, for administrators. Replies and errors are JSON. */

import {
  type Bandwidth,
  bandwidthOf,
  findBandwidth,
  TIMETABLE_FORM,
} from "../../base/bandwidth.ts";
import { describeFallbacks, describeLock } from "../../copies/remote/capabilities.ts";
import { parseAnswer } from "../../base/answer.ts";
import { invalidArgument, S3Error, unlessThrown } from "../../base/errors.ts";
import { compose, markCommand } from "../../base/marks.ts";
import { listDeleted, verifyDeleted } from "../../copies/replication/verify/verify_deleted.ts";
import { isUnreachable } from "../../copies/replication/targets/check.ts";
import { omitPlainFailures } from "../../copies/replication/sync/plain_failures.ts";
import { isKey, isOperatorBucketName } from "../../store/names.ts";
import type { VerifiedBatch, VerifyQuery } from "../../copies/replication/verify/verify_batch.ts";
import { chooseRules } from "../../copies/replication/targets/rule_changes.ts";
import {
  idOfName,
  normalizeUrl,
  requireTarget,
  type TargetSpec,
} from "../../copies/replication/targets/target_store.ts";
import {
  isActive,
  isDirectory,
  ownTargets,
  type ReplicationTarget,
} from "../../store/rules/replication_targets.ts";
import { type AdminRequest, readCommandBody, requireAdmin } from "./admin_request.ts";
import type { OperatorView } from "./operator_endpoints.ts";
import type { RestoreJob } from "../../copies/restore_job.ts";
import { APPROVAL_HEADER, requireApproved } from "../s3/approval.ts";
import type { Services } from "../s3/call.ts";
import type { Fields } from "../protocol/json_fields.ts";
import {
  addServerTarget,
  addTarget,
  explainRemoteError,
  previewServerTarget,
  requireReplication,
} from "../s3/replication/add_target.ts";
import { findCopiesOfTarget } from "../../copies/replication/setup/copy_loops.ts";
import { deriveTarget } from "../../copies/replication/targets/server_target.ts";
import { findRecoveryKey, MALFORMED_KEY } from "../../copies/remote/seal/recovery_key.ts";
import type { EncryptedCopy } from "../../copies/replication/targets/server_target_store.ts";

/** The query of a request. `bucket` is undefined for the whole server. */
type Query = Readonly<Partial<Record<(typeof PARAMETERS)[number], string | undefined>>>;

/** A request of a server that runs restores. */
export interface ServerRequest extends AdminRequest {
  readonly state: { readonly admin?: { readonly operator: OperatorView } | undefined };
}

const PARAMETERS = [
  "bucket",
  "id",
  "after",
  "read",
  "origin",
  "confirmed",
  "failures",
  "only",
] as const;

export async function report(request: AdminRequest): Promise<unknown> {
  const replication = await requireReplication(request.services);
  const { bucket, id, failures } = parseQuery(request, { needsScope: false });
  const removedPast = id && await replication.findRemovedPast(normalizeUrl(id), bucket);
  if (bucket !== undefined) return { targets: await replication.report(bucket), removedPast };
  const overview = await replication.describe();
  if (failures === "encrypted") {
    return { targets: await omitPlainFailures(request.services.store, overview.targets) };
  }
  // The console hides its buttons unless the caller may add and remove targets.
  const canChange = unlessThrown(S3Error, () => requireAdmin(request)) !== undefined;
  return { ...overview, canChange, removedPast, namedId: id && idOfName(id) };
}

export async function add(request: AdminRequest): Promise<unknown> {
  const { services } = request;
  const replication = await requireReplication(services);
  const { bucket } = parseQuery(request);
  const fields = await readCommandBody(request);
  if (bucket === undefined) return await addForAll(services, fields);
  const takesOver = fields.boolean("takesOver") ?? false;
  const spec = parseSpec(fields, await replication.targets.list(bucket));
  const { id, capabilities } = await addTarget(services, bucket, spec, takesOver);
  const target = (await replication.report(bucket)).find((report) => report.id === id);
  const omissions = await replication.previewOmissions(id, bucket);
  const sharing = target?.sharesFileSystem ? [bucket] : [];
  return { target, capabilities, fallbacks: describeFallbacks(capabilities), omissions, sharing };
}

export async function remove(request: AdminRequest): Promise<unknown> {
  const replication = await requireReplication(request.services);
  const { bucket, id } = parseQuery(request);
  return { removed: await replication.remove(bucket, id) };
}

/** Returns what the copies lack of the state at `sinceMs`, or without it of the present state. */
export async function wait(request: AdminRequest): Promise<unknown> {
  const { bucket } = parseQuery(request, { needsScope: false });
  const fields = await readCommandBody(request);
  const sinceMs = fields.take("sinceMs");
  fields.refuseOthers();
  if (sinceMs !== undefined && typeof sinceMs !== "number") {
    throw invalidArgument("sinceMs must be the number from the previous response.");
  }
  return await (await requireReplication(request.services)).reportWait(bucket, sinceMs);
}

/** Ends the problems that wait for an answer: all, those of a bucket, or `only` one kind. */
export async function accept(request: AdminRequest): Promise<unknown> {
  const { bucket, only } = parseQuery(request, { needsScope: false });
  const answer = parseAnswer(bucket, only, (reason) => invalidArgument(`only ${reason}.`));
  const replication = await requireReplication(request.services);
  const approval = request.raw.headers.get(APPROVAL_HEADER);
  if (approval !== null && bucket === undefined) {
    throw invalidArgument("An approval needs a bucket.");
  }
  const check = (effects: string[]) => approval === null || requireApproved(approval, { effects });
  return { accepted: await replication.accept(answer, check) };
}

/** Lets removed objects and buckets expire on the targets that have kept them so far. */
export async function expire(request: AdminRequest): Promise<unknown> {
  const replication = await requireReplication(request.services);
  const { targets, serverTargets } = replication;
  const { bucket, id } = parseQuery(request);
  const all = bucket === undefined
    ? await serverTargets.list()
    : ownTargets(await targets.list(bucket));
  const chosen = all.filter((it) => it.keepMs !== undefined && it.id === idOfName(id ?? it.id));
  if (chosen.length === 0) {
    throw invalidArgument(
      compose("No such target keeps a past. See ", markCommand("zs3 replication status"), "."),
    );
  }
  const switched = chosen.filter((it) => !it.expiresRemovals);
  for (const { id } of switched) {
    if (bucket === undefined) await serverTargets.restart(id, { expiresRemovals: true });
    else await targets.restart(bucket, id, { expiresRemovals: true });
  }
  await replication.refresh();
  return { expiring: switched.map(({ url }) => url) };
}

/** Returns the sheet of each encrypted copy, with its recovery key. */
export async function sheet(request: AdminRequest): Promise<unknown> {
  const replication = await requireReplication(request.services);
  const describe = async (copy: EncryptedCopy) => ({
    url: copy.server.url,
    sheet: await replication.describeSheet(copy),
  });
  return { sheets: await Array.fromAsync(await listEncrypted(request), describe) };
}

/** Asks each encrypted copy whether a recovery key belongs to it. */
export async function checkKey(request: AdminRequest): Promise<unknown> {
  const replication = await requireReplication(request.services);
  const fields = await readCommandBody(request);
  const key = parseRecoveryKey(fields);
  fields.refuseOthers();
  if (key === undefined) throw invalidArgument("The request needs a recoveryKey.");
  const check = async (copy: EncryptedCopy) => ({
    url: copy.server.url,
    isRight: await explainRemoteError(replication.isKeyOfCopy(copy, key)),
  });
  // A former copy may have been deleted, so its key must not pass for that of a present one.
  const chosen = await listEncrypted(request);
  const present = chosen.filter(({ isFormer }) => !isFormer);
  return { copies: await Array.fromAsync(present.length > 0 ? present : chosen, check) };
}

export async function verify(request: ServerRequest): Promise<unknown> {
  const replication = await requireReplication(request.services);
  const { bucket, id, after, read, origin } = parseQuery(request);
  if (origin !== undefined) {
    const { store } = request.services;
    return await explainCheck(verifyDeleted(store, replication, id, origin, after));
  }
  if (bucket !== undefined) return await verifyTarget(request, {});
  await replication.requireCatalog();
  const states = await replication.sites.verifyStates(id, read ? "read" : "verify");
  if (!read) return { states };
  return { states, deletedBuckets: await explainCheck(listDeleted(replication, id)) };
}

/** Works like `verify` for a bucket, and deletes the copies that only the target has. */
export function prune(request: ServerRequest): Promise<unknown> {
  const isConfirmed = parseQuery(request).confirmed === "true";
  return verifyTarget(request, { deletesExtra: true, isConfirmed });
}

/** Works like `verify` for a bucket, and accepts the records that the copy's past has lost. */
export function acceptLosses(request: ServerRequest): Promise<unknown> {
  return verifyTarget(request, { acceptsLosses: true });
}

/** Erases a file or a folder from the past of all copies, or shows what that would erase. */
export async function erase(request: ServerRequest): Promise<unknown> {
  const { bucket, id } = parseQuery(request);
  const fields = await readCommandBody(request);
  const path = fields.string("path") ?? "";
  const isDryRun = fields.boolean("isDryRun") ?? false;
  fields.refuseOthers();
  if (bucket === undefined || id !== undefined || !isKey(path)) {
    throw invalidArgument("bucket and path must name a file or a folder, and no target.");
  }
  const replication = await requireReplication(request.services);
  return await replication.erase(bucket, { path, isDryRun }, () => listRestores(request));
}

async function listRestores({ state }: ServerRequest): Promise<readonly RestoreJob[]> {
  return await state.admin?.operator.restores.list() ?? [];
}

/** Parses the query. With `needsScope`, it must have either a bucket or `all=true`. */
function parseQuery({ raw }: AdminRequest, { needsScope = true } = {}): Query {
  const { all, ...query } = Object.fromEntries(new URL(raw.url).searchParams);
  const { bucket } = query;
  // A misspelled `id` would otherwise remove all targets.
  const unknown = Object.keys(query)
    .find((name) => !/^x-amz-/i.test(name) && !PARAMETERS.some((known) => known === name));
  if (unknown !== undefined) {
    throw invalidArgument(`There is no parameter ${JSON.stringify(unknown)}.`);
  }
  if (all !== undefined && (all !== "true" || bucket !== undefined || !needsScope)) {
    throw invalidArgument("all=true takes the place of the bucket in add, remove and verify.");
  }
  const isValid = bucket === undefined
    ? all !== undefined || !needsScope
    : isOperatorBucketName(bucket);
  if (!isValid) throw new S3Error("InvalidBucketName");
  return query;
}

async function addForAll(services: Services, fields: Fields): Promise<unknown> {
  const replication = await requireReplication(services);
  const excluded = parseBucketNames(fields, "excluded");
  const included = parseBucketNames(fields, "included");
  const both = excluded.find((name) => included.includes(name));
  if (both !== undefined) throw invalidArgument(`${both} cannot be both excluded and included.`);
  const takesOver = fields.boolean("takesOver") ?? false;
  const isPreview = fields.boolean("isPreview") ?? false;
  const known = (await replication.serverTargets.list())
    .map((server) => ({ ...deriveTarget(server, "", 0), url: server.url }));
  const encrypts = fields.boolean("encrypts") ?? false;
  const recoveryKey = parseRecoveryKey(fields);
  const spec = { ...parseSpec(fields, known), excluded, included, recoveryKey };
  if (spec.rules.some(({ prefix }) => prefix !== "")) {
    throw invalidArgument("A target for all buckets cannot have a prefix rule.");
  }
  if (isPreview) return { takeOver: await previewServerTarget(services, spec) };
  // A target that exists already has had its buckets chosen.
  if (!isDirectory(spec) && !known.some(({ url }) => url === normalizeUrl(spec.url))) {
    const copies = await explainRemoteError(findCopiesOfTarget(services.store, spec));
    excluded.push(...copies.filter((name) => !included.includes(name)));
  }
  const earlier = await replication.serverTargets.listEncrypted();
  const { id, capabilities } = await addServerTarget(services, spec, takesOver, encrypts);
  const { serverTargets, targets } = await replication.describe();
  const copied = new Set(targets.filter((it) => it.serverTargetId === id).map((it) => it.bucket));
  const skipped = (await services.store.listBuckets()).map(({ name }) => name)
    .filter((name) => isOperatorBucketName(name) && !copied.has(name));
  const target = serverTargets.find((report) => report.id === id);
  // Histories record the locks, and hold the objects that the target cannot encrypt.
  const fallbacks = describeFallbacks({ ...capabilities, hasLock: true, hasEncryption: true });
  const omissions = await replication.previewOmissions(id);
  const { usesDefaultKeys } = services;
  const sharing = targets.filter((it) => it.serverTargetId === id && it.sharesFileSystem)
    .map((it) => it.bucket);
  const copy = (await replication.serverTargets.listEncrypted())
    .find(({ server, isFormer }) => server.id === id && !isFormer);
  if (copy === undefined) {
    return { target, capabilities, fallbacks, skipped, omissions, sharing, usesDefaultKeys };
  }
  const sheet = await replication.describeSheet(copy);
  const isKnown = earlier.some(({ key }) => key === copy.key);
  const hasNewKey = recoveryKey === undefined && !isKnown;
  // A key has no checksum, so only this comparison reveals a typing mistake.
  const others = isKnown || hasNewKey ? [] : earlier.filter(({ key }) => key !== undefined);
  const keyFields = { sheet, hasNewKey, keyDiffersFrom: others.map(({ server }) => server.url) };
  // An encrypted copy needs none of the capabilities.
  const lock = describeLock(capabilities);
  return { target, capabilities, fallbacks: lock, skipped, omissions, ...keyFields };
}

/** Returns the encrypted copies that the query selects. Throws if there is none. */
async function listEncrypted(request: AdminRequest): Promise<EncryptedCopy[]> {
  const { id } = parseQuery(request);
  const all = await (await requireReplication(request.services)).serverTargets.listEncrypted();
  const chosen = all.filter(({ server }) => server.id === idOfName(id ?? server.id))
    .filter(({ key, isFormer }) => key !== undefined || !isFormer);
  if (chosen.length > 0) return chosen;
  throw invalidArgument(
    compose(
      "The server has no such encrypted copy. See ",
      markCommand("zs3 replication list"),
      ".",
    ),
  );
}

function parseRecoveryKey(fields: Fields): string | undefined {
  const typed = fields.string("recoveryKey");
  const key = findRecoveryKey(typed ?? "");
  if (typed === undefined || key !== undefined) return key;
  throw invalidArgument(`The key is wrong, because ${MALFORMED_KEY}.`);
}

function parseBucketNames(fields: Fields, name: string): string[] {
  const value = fields.take(name) ?? [];
  const isName = (item: unknown): boolean => typeof item === "string" && isOperatorBucketName(item);
  if (Array.isArray(value) && value.every(isName)) return value;
  throw invalidArgument(`${name} must be a list of bucket names.`);
}

/** Parses the body of `add`. A known target keeps every setting that the body does not name. */
function parseSpec(fields: Fields, known: readonly ReplicationTarget[]): TargetSpec {
  const copiesDeletions = fields.boolean("copiesDeletions");
  const url = fields.string("url") ?? "";
  const prefix = fields.string("prefix");
  const old = known.find((target) => target.url === normalizeUrl(url));
  const spec = {
    url,
    accessKeyId: fields.string("accessKeyId") ?? "",
    secretKey: fields.string("secretKey") ?? "",
    sessionToken: fields.string("sessionToken"),
    region: fields.string("region") ?? old?.region,
    ...parseBandwidth(fields) ?? bandwidthOf(old ?? {}),
    keepMs: fields.integer("keepMs", 0),
    rules: chooseRules(old?.rules ?? [], prefix, copiesDeletions),
  };
  fields.refuseOthers();
  return spec;
}

/** Returns undefined if the body names no limit. A timetable takes precedence over a rate. */
function parseBandwidth(fields: Fields): Bandwidth | undefined {
  const bytesPerSecond = fields.integer("bytesPerSecond", 0);
  const timetable = fields.string("timetable");
  if (timetable === undefined) {
    return bytesPerSecond === undefined
      ? undefined
      : { bytesPerSecond: bytesPerSecond || undefined };
  }
  const bandwidth = findBandwidth(timetable);
  if (bandwidth === undefined) throw invalidArgument(`timetable must be ${TIMETABLE_FORM}.`);
  return bandwidth;
}

async function verifyTarget(
  request: ServerRequest,
  options: Omit<VerifyQuery, "depth" | "after">,
): Promise<VerifiedBatch> {
  const { bucket, id, after, read } = parseQuery(request);
  if (bucket === undefined) throw new S3Error("InvalidBucketName");
  if (read !== undefined && read !== "true") throw invalidArgument("read must be true or absent.");
  const replication = await requireReplication(request.services);
  const target = requireTarget(await replication.targets.list(bucket), id);
  if (!isActive(target)) throw invalidArgument("The target has no enabled rule.");
  const query = { depth: read ? "bytes" : "hash", after, ...options } as const;
  return await explainCheck(
    replication.verify({ bucket, target }, query, () => listRestores(request)),
  );
}

function explainCheck<T>(check: Promise<T>): Promise<T> {
  return explainRemoteError(check.catch((error) => {
    if (!isUnreachable(error)) throw error;
    throw invalidArgument(`The check could not reach the copy: ${error.message}`);
  }));
}
