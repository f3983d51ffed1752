/** The endpoints under `/_zs3/replication`, for administrators. Replies and errors are JSON. */

import { describeFallbacks } from "../../jobs/remote/capabilities.ts";
import { S3Error } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import { listDeleted, verifyDeleted } from "../../jobs/replication/past/verify_deleted.ts";
import { isOperatorBucketName } from "../../store/names.ts";
import type { VerifiedBatch } from "../../jobs/replication/verify_batch.ts";
import {
  normalizeUrl,
  requireTarget,
  type TargetSpec,
} from "../../jobs/replication/target_store.ts";
import { isActive, type ReplicationTarget } from "../../store/rules/replication_targets.ts";
import { type AdminRequest, readCommandBody, requireAdmin } from "./admin_request.ts";
import { invalidArgument } from "../protocol/invalid_argument.ts";
import type { Services } from "../s3/call.ts";
import type { Fields } from "../protocol/json_fields.ts";
import {
  addServerTarget,
  addTarget,
  explainRemoteError,
  requireReplication,
} from "../s3/replication/add_target.ts";

/** The query of a request. `bucket` is undefined for the whole server. */
type Query = Readonly<Record<"bucket" | "id" | "after" | "read" | "origin", string | undefined>>;

export async function report(request: AdminRequest): Promise<unknown> {
  const replication = requireReplication(request.services);
  const { bucket } = parseQuery(request, { needsScope: false });
  if (bucket !== undefined) return { targets: await replication.report(bucket) };
  return { ...await replication.describe(), canChange: isAdmin(request) };
}

export async function add(request: AdminRequest): Promise<unknown> {
  const { services } = request;
  const replication = requireReplication(services);
  const { bucket } = parseQuery(request);
  const fields = await readCommandBody(request);
  if (bucket === undefined) return await addForAll(services, fields);
  const takesOver = fields.boolean("takesOver") ?? false;
  const spec = parseSpec(fields, await replication.targets.list(bucket));
  const { id, capabilities } = await addTarget(services, bucket, spec, takesOver);
  const target = (await replication.report(bucket)).find((report) => report.id === id);
  return { target, capabilities, fallbacks: describeFallbacks(capabilities) };
}

export async function remove(request: AdminRequest): Promise<unknown> {
  const replication = requireReplication(request.services);
  const { bucket, id } = parseQuery(request);
  const removed = bucket === undefined
    ? await replication.serverTargets.remove(id)
    : await replication.targets.remove(bucket, id);
  await replication.refresh();
  return { removed };
}

export async function verify(request: AdminRequest): Promise<unknown> {
  const replication = requireReplication(request.services);
  const { bucket, id, after, read, origin } = parseQuery(request);
  if (origin !== undefined) {
    return await explainRemoteError(verifyDeleted(replication, id, origin, after));
  }
  if (bucket !== undefined) return await verifyTarget(request, { deletesExtra: false });
  const states = await replication.sites.verifyStates(id);
  return { states, ...(read && { deletedBuckets: await listDeleted(replication, id) }) };
}

/** Works like `verify` for a bucket, and deletes the copies that only the target has. */
export function prune(request: AdminRequest): Promise<unknown> {
  return verifyTarget(request, { deletesExtra: true });
}

/** Parses the query. With `needsScope`, it must have either a bucket or `all=true`. */
function parseQuery({ raw }: AdminRequest, { needsScope = true } = {}): Query {
  const { bucket, all, id, after, read, origin, ...others } = Object.fromEntries(
    new URL(raw.url).searchParams,
  );
  // A misspelled `id` would otherwise remove all targets.
  const unknown = Object.keys(others).find((name) => !/^x-amz-/i.test(name));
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
  return { bucket, id, after, read, origin };
}

async function addForAll(services: Services, fields: Fields): Promise<unknown> {
  const excluded = parseBucketNames(fields, "excluded");
  const included = parseBucketNames(fields, "included");
  const both = excluded.find((name) => included.includes(name));
  if (both !== undefined) throw invalidArgument(`${both} cannot be both excluded and included.`);
  const takesOver = fields.boolean("takesOver") ?? false;
  const spec = { ...parseSpec(fields, []), excluded, included };
  if (spec.rules.some(({ prefix }) => prefix !== "")) {
    throw invalidArgument("A target for all buckets cannot have a prefix rule.");
  }
  const { id, capabilities } = await addServerTarget(services, spec, takesOver);
  const { serverTargets, targets } = await requireReplication(services).describe();
  const copied = new Set(targets.filter((it) => it.serverTargetId === id).map((it) => it.bucket));
  const skipped = (await services.store.listBuckets()).map(({ name }) => name)
    .filter((name) => isOperatorBucketName(name) && !copied.has(name));
  const target = serverTargets.find((report) => report.id === id);
  // Histories record the locks, and hold the objects that the target cannot encrypt.
  const fallbacks = describeFallbacks({ ...capabilities, hasLock: true, hasEncryption: true });
  return { target, capabilities, fallbacks, skipped, usesDefaultKeys: services.usesDefaultKeys };
}

function parseBucketNames(fields: Fields, name: string): string[] {
  const value = fields.take(name) ?? [];
  const isName = (item: unknown): boolean => typeof item === "string" && isOperatorBucketName(item);
  if (Array.isArray(value) && value.every(isName)) return value;
  throw invalidArgument(`${name} must be a list of bucket names.`);
}

/** Returns whether the caller may add and remove targets. The console hides its buttons if not. */
function isAdmin(request: AdminRequest): boolean {
  try {
    requireAdmin(request);
    return true;
  } catch (error) {
    if (error instanceof S3Error) return false;
    throw error;
  }
}

/**
 * Parses the body of `add`. Without a prefix, a known target keeps its prefixes, so that it never
 * receives excluded keys. With a new prefix, it keeps its bandwidth limit unless another is given.
 */
function parseSpec(fields: Fields, known: readonly ReplicationTarget[]): TargetSpec {
  const copiesDeletions = fields.boolean("copiesDeletions") ?? false;
  const url = fields.string("url") ?? "";
  const prefix = fields.string("prefix");
  const old = known.find((target) => target.url === normalizeUrl(url));
  const kept = old?.rules.filter(({ isEnabled }) => isEnabled).map((rule) => rule.prefix) ?? [];
  const isNewPrefix = prefix !== undefined && kept.length > 0 && !kept.includes(prefix);
  const prefixes = prefix === undefined && kept.length > 0 ? kept : [prefix ?? ""];
  const spec = {
    url,
    accessKeyId: fields.string("accessKeyId") ?? "",
    secretKey: fields.string("secretKey") ?? "",
    sessionToken: fields.string("sessionToken"),
    region: fields.string("region"),
    bytesPerSecond: fields.integer("bytesPerSecond", LIMITS.replicationBytesPerSecondMin) ??
      (isNewPrefix ? old?.bytesPerSecond : undefined),
    keepMs: fields.integer("keepMs", 0),
    rules: prefixes.map((prefix) => ({ prefix, copiesDeletions })),
  };
  fields.refuseOthers();
  return spec;
}

async function verifyTarget(
  request: AdminRequest,
  { deletesExtra }: { deletesExtra: boolean },
): Promise<VerifiedBatch> {
  const { bucket, id, after, read } = parseQuery(request);
  if (bucket === undefined) throw new S3Error("InvalidBucketName");
  if (read !== undefined && read !== "true") throw invalidArgument("read must be true or absent.");
  const replication = requireReplication(request.services);
  const target = requireTarget(await replication.targets.list(bucket), id);
  if (!isActive(target)) throw invalidArgument("The target has no enabled rule.");
  const query = { depth: read ? "bytes" : "hash", after, deletesExtra } as const;
  return await explainRemoteError(replication.verify({ bucket, target }, query));
}
