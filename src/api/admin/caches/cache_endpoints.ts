/** The endpoints that create, clear and remove caches, and manage artifact buckets. */

import { invalidArgument } from "../../../base/errors.ts";
import { compose, markCommand } from "../../../base/marks.ts";
import { shell } from "../../../base/shell.ts";
import { measureBucket } from "../../../jobs/quotas/bucket_size.ts";
import { findSpecialNameRule, isOperatorBucketName } from "../../../store/names.ts";
import { isCache } from "../../../store/quota.ts";
import { findServedPath } from "../../s3/buckets/eviction_effects.ts";
import { accessKeyIdOf } from "../../auth/keyring.ts";
import type { Fields } from "../../protocol/json_fields.ts";
import { type AdminRequest, readCommandBody } from "../admin_request.ts";
import type { OperatorView } from "../operator_endpoints.ts";
import { findPublicAddress, type PublicAddress } from "../public_address.ts";
import {
  ARTIFACT_DAYS_MAX,
  type ArtifactBucket,
  type ClearedBatch,
  type CreatedCache,
  type ListedArtifacts,
  type RemovedBatch,
} from "./cache_types.ts";
import { listArtifactBuckets, putArtifactBucket } from "./artifact_bucket.ts";
import { type BatchRequest, clearCache, removeCache } from "./clear_cache.ts";
import { putCache, putWithUsers, requireEmptyForCache } from "./provision.ts";
import { listToolSettings, splitToken } from "./tool_settings.ts";

export async function create(view: OperatorView, request: AdminRequest): Promise<CreatedCache> {
  const { services, progress: { caller } } = request;
  const fields = await readCommandBody(request);
  const name = parseName(fields);
  const spec = {
    name,
    ...view.caches.parseLimits({ size: fields.string("size"), unused: fields.string("unused") }),
    rotates: fields.boolean("rotates"),
    converts: fields.boolean("converts"),
    mustBeNew: fields.boolean("mustBeNew"),
  };
  const address = checkTarget(view, request, fields, name, "a cache");
  const folder = findServedPath(services.store, name);
  const isOrdinary = !isCache((await services.store.findBucket(name))?.settings);
  if (folder !== undefined && isOrdinary && !spec.converts && !spec.mustBeNew) {
    await requireEmptyForCache(services.store, name);
    throw invalidArgument(compose(
      `The bucket ${name} is the folder ${folder}, and a cache would evict the files that arrive ` +
        "there. Choose another name, or accept their loss with `",
      markCommand(shell`zs3 cache create ${name} --size=SIZE --force`),
      "`.",
    ));
  }
  const cache = await putCache(services, spec, caller && accessKeyIdOf(caller));
  const losesTokens = spec.rotates && view.caches.findDeclaration(name)?.hasSecrets;
  const sizeWarning = view.caches.findSizeWarning(name, cache.bytes);
  const { region } = services;
  return {
    ...cache,
    url: `${address.url}/${name}`,
    settings: listToolSettings({ origin: address.url, name, region, token: cache.writeToken }),
    warnings: [
      ...cache.warnings,
      ...(sizeWarning === undefined ? [] : [sizeWarning]),
      ...(cache.outcome === "unchanged"
        ? []
        : warnIfDeclared(view, name, "restore its own limits")),
      ...(losesTokens ? warnIfDeclared(view, name, "restore its own secret keys") : []),
      ...address.warnings,
    ],
  };
}

export async function createArtifacts(
  view: OperatorView,
  request: AdminRequest,
): Promise<ArtifactBucket> {
  const { services, progress: { caller } } = request;
  const fields = await readCommandBody(request);
  const name = parseName(fields, "an artifact bucket");
  const days = fields.integer("days", 1, ARTIFACT_DAYS_MAX);
  if (days === undefined) throw invalidArgument("days is required.");
  const size = fields.string("size");
  const spec = {
    name,
    days,
    prefix: parseFolder(fields),
    bytes: size === "off" ? 0 : view.caches.parseLimits({ size }).bytes,
    rotates: fields.boolean("rotates"),
    converts: fields.boolean("converts"),
  };
  const address = checkTarget(view, request, fields, name, "an artifact bucket");
  const putBucket = () => putArtifactBucket(services.store, spec, caller && accessKeyIdOf(caller));
  const { writeToken, readToken, warnings, ...terms } = await putWithUsers(
    services,
    "artifacts",
    spec,
    putBucket,
  );
  const others = terms.prefix === "" || terms.keepsOthers
    ? []
    : [`another lifecycle rule of ${name} expires objects outside ${terms.prefix}`];
  return {
    ...terms,
    endpoint: address.url,
    region: services.region,
    write: splitToken(writeToken),
    read: splitToken(readToken),
    warnings: [...warnings, ...others, ...address.warnings],
  };
}

export async function listArtifacts(
  { caches }: OperatorView,
  { services }: AdminRequest,
): Promise<ListedArtifacts[]> {
  const listed: ListedArtifacts[] = [];
  for (const terms of await listArtifactBuckets(services)) {
    const { name } = terms;
    const usedBytes = caches.findUsedBytes(name) ?? await measureBucket(services.store, name);
    listed.push({ ...terms, usedBytes });
  }
  return listed;
}

export async function clear(_view: OperatorView, request: AdminRequest): Promise<ClearedBatch> {
  return await clearCache(request.services.store, await readBatch(request));
}

export async function remove(view: OperatorView, request: AdminRequest): Promise<RemovedBatch> {
  const batch = await readBatch(request);
  const isFolder = view.caches.findFolder(batch.name) !== undefined;
  const removed = await removeCache(request.services, batch, isFolder);
  const undone = removed.isBucketDeleted
    ? warnIfDeclared(view, batch.name, "create the cache again")
    : [];
  return { ...removed, warnings: [...removed.warnings, ...undone] };
}

async function readBatch(request: AdminRequest): Promise<BatchRequest> {
  const { requestId, progress: { caller, sender: { address } } } = request;
  const fields = await readCommandBody(request);
  const cause = { accessKeyId: caller && accessKeyIdOf(caller), address, requestId };
  const batch = { name: parseName(fields), after: fields.string("after"), cause };
  fields.refuseOthers();
  return batch;
}

/** Reads the last field, refuses a read-only bucket, and returns the address for clients. */
function checkTarget(
  view: OperatorView,
  request: AdminRequest,
  fields: Fields,
  name: string,
  noun: string,
): PublicAddress {
  const origin = fields.string("origin");
  fields.refuseOthers();
  if (origin !== undefined && URL.parse(origin)?.origin !== origin) {
    throw invalidArgument("origin must be a URL without a path.");
  }
  if (view.caches.findFolder(name)?.isReadOnly) {
    throw invalidArgument(`The bucket ${name} is read-only, so it cannot be ${noun}.`);
  }
  return origin ? { url: origin, warnings: [] } : findPublicAddress(view, request);
}

function parseName(fields: Fields, noun = "a cache"): string {
  const name = fields.string("name") ?? "";
  if (isOperatorBucketName(name)) return name;
  const rule = findSpecialNameRule(name) ?? "up to 63 lowercase letters, digits, dots and hyphens";
  throw invalidArgument(`The name of ${noun} must be a bucket name: ${rule}.`);
}

/** Requires the final slash, because the prefix `build` would also expire `build-tools/`. */
function parseFolder(fields: Fields): string | undefined {
  const prefix = fields.string("prefix");
  if (prefix === undefined || /^(?:[^/*\p{Cc}][^*\p{Cc}]{0,254})?\/$/u.test(prefix)) return prefix;
  throw invalidArgument(
    "The prefix must be a folder with a final slash, such as builds/, or / for the whole bucket.",
  );
}

function warnIfDeclared({ caches }: OperatorView, name: string, effect: string): string[] {
  const { setting } = caches.findDeclaration(name) ?? {};
  if (setting === undefined) return [];
  return [`the ${setting} setting will ${effect} at the next start: change ${name} there too`];
}
