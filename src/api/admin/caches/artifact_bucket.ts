/**
 * Creates, updates and lists artifact buckets. One lifecycle rule expires the bucket or one folder
 * of it. S3's rules cannot exclude a prefix, so whatever must stay lies outside that folder.
 */

import { invalidArgument, S3Error } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import { count } from "../../../base/quantities.ts";
import { allUploads, allVersions, infoOf } from "../../../store/all_versions.ts";
import type { BucketSettings, ObjectStore } from "../../../store/object_store.ts";
import { findQuota, isCache } from "../../../store/quota.ts";
import {
  type LifecycleRule,
  listRulePrefixes,
  parseStoredLifecycle,
} from "../../../store/rules/lifecycle.ts";
import { findServedPath } from "../../s3/buckets/eviction_effects.ts";
import { formatLifecycle } from "../../s3/buckets/lifecycle_rules.ts";
import type { ArtifactBucket, ArtifactsRequest, ArtifactTerms } from "./cache_types.ts";
import { hasCacheUsers } from "./cache_users.ts";
import { type CacheServices, createUnlessExists } from "./provision.ts";

/** A request whose size is parsed. A size of 0 removes the quota. */
type ArtifactsSpec = Omit<ArtifactsRequest, "size"> & { readonly bytes: number | undefined };

const RULE_ID = "zs3-artifacts";
const EXAMPLES_MAX = 3;

/** Sets the bucket's rule and quota. Other rules, and whatever `spec` omits, are preserved. */
export async function putArtifactBucket(
  store: ObjectStore,
  spec: ArtifactsSpec,
  owner: string | undefined,
): Promise<ArtifactTerms & Pick<ArtifactBucket, "outcome">> {
  const { name } = spec;
  const initial = settingsOf(spec, undefined);
  const bucket = await createUnlessExists(store, name, owner, () => initial);
  if (bucket === undefined) return { ...termsOf(name, initial), outcome: "created" };
  const old = bucket.settings;
  if (isCache(old)) {
    throw invalidArgument(`The bucket ${name} is a cache, which evicts. Choose another name.`);
  }
  const settings = settingsOf(spec, old);
  const terms = termsOf(name, settings);
  if (!spec.converts) {
    await refuseWiderExpiry(store, spec, terms.prefix, rulesOf(old));
    if (spec.prefix === undefined) await requireExplicitPrefix(store, terms, rulesOf(old));
  }
  const { lifecycle = null, quota = null } = settings;
  const changes = {
    ...(lifecycle !== old?.lifecycle &&
      { lifecycle, lifecycleDocument: null, lifecycleUpdated: null }),
    ...(settings.quota !== old?.quota && { quota }),
  };
  if (Object.keys(changes).length === 0) return { ...terms, outcome: "unchanged" };
  await store.updateBucket(name, { settings: changes });
  return { ...terms, outcome: findOwnRule(old)?.isEnabled ? "updated" : "converted" };
}

/** Lists the buckets that have the rule or the users of an artifact bucket. */
export async function listArtifactBuckets(services: CacheServices): Promise<ArtifactTerms[]> {
  const { identities } = await services.identities.store.current();
  return (await services.store.listBuckets())
    .filter(({ name, settings }) =>
      findOwnRule(settings) !== undefined || hasCacheUsers(identities, name, "artifacts")
    )
    .map(({ name, settings }) => termsOf(name, settings));
}

function settingsOf(spec: ArtifactsSpec, old: BucketSettings | undefined): BucketSettings {
  const { days, bytes } = spec;
  const { prefix: oldPrefix = "", ...conditions } = findOwnRule(old)?.filter ?? {};
  const prefix = spec.prefix === "/" ? "" : spec.prefix ?? oldPrefix;
  const rule: LifecycleRule = {
    id: RULE_ID,
    isEnabled: true,
    filter: { ...(prefix !== "" && { prefix }), ...conditions },
    expiration: { kind: "days", days },
    noncurrent: { days },
    uploadDays: days,
  };
  const lifecycle = formatLifecycle([...rulesOf(old).filter(({ id }) => id !== RULE_ID), rule]);
  if (bytes === 0) return { lifecycle };
  // A quota that evicts would delete what must stay.
  const quota = bytes === undefined ? old?.quota : JSON.stringify({ bytes, whenFull: "refuse" });
  return { lifecycle, ...(quota && { quota }) };
}

function termsOf(name: string, settings: BucketSettings | undefined): ArtifactTerms {
  const rule = findOwnRule(settings);
  const prefix = rule?.filter.prefix ?? "";
  return {
    name,
    days: rule?.isEnabled && rule.expiration?.kind === "days" ? rule.expiration.days : null,
    prefix,
    hasConditions: rule !== undefined && hasConditions(rule),
    keepsOthers: prefix !== "" && !isCache(settings) &&
      listRulePrefixes(rulesOf(settings)).every((each) => each.startsWith(prefix)),
    sizeBytes: findQuota(settings)?.bytes ?? null,
  };
}

/** Throws BucketNotEmpty if the new rule would delete what the `old` rules keep for longer. */
async function refuseWiderExpiry(
  store: ObjectStore,
  { name, days }: ArtifactsSpec,
  prefix: string,
  old: readonly LifecycleRule[],
): Promise<void> {
  /** Returns whether an old rule already expires the key. `daysOf` selects the kind of expiry. */
  const isCovered = (key: string, daysOf: (rule: LifecycleRule) => number | undefined) =>
    old.some((rule) =>
      rule.isEnabled && key.startsWith(rule.filter.prefix ?? "") &&
      daysOf(rule) !== undefined &&
      // The operator may change the days of the bucket's own rule, which keeps its conditions.
      (rule.id === RULE_ID || (!hasConditions(rule) && (daysOf(rule) ?? Infinity) <= days))
    );
  if ([currentDays, noncurrentDays, uploadDays].every((of) => isCovered(prefix, of))) return;
  const versions: string[] = [];
  for await (const all of allVersions(store, name, { prefix, skipsHashing: true })) {
    for (const version of all) {
      const { key } = infoOf(version);
      if (!isCovered(key, version.isLatest ? currentDays : noncurrentDays)) versions.push(key);
    }
    if (versions.length >= LIMITS.listKeysMax) break;
  }
  const uploads: string[] = [];
  for await (const { key } of allUploads(store, name)) {
    if (key.startsWith(prefix) && !isCovered(key, uploadDays)) uploads.push(key);
    if (uploads.length >= LIMITS.listKeysMax) break;
  }
  if (versions.length + uploads.length === 0) return;
  const folder = findServedPath(store, name);
  const files = folder === undefined ? "" : `, by deleting the files in ${folder}`;
  throw new S3Error("BucketNotEmpty", {
    message: `The bucket ${name} would expire ${describeLoss(versions, uploads)}${files}. ` +
      "Nothing was changed. To expire only one folder and keep the rest, use --prefix=FOLDER/. " +
      `With --force, all of these are deleted once they are ${count(days, "day")} old.`,
  });
}

/**
 * Throws BucketNotEmpty if a bucket in use would go from expiring some folders to expiring
 * everything. That deletes nothing today, but would delete the first release that is uploaded.
 */
async function requireExplicitPrefix(
  store: ObjectStore,
  { name, prefix }: ArtifactTerms,
  old: readonly LifecycleRule[],
): Promise<void> {
  const [folder = ""] = listRulePrefixes(old.filter((rule) => currentDays(rule) !== undefined));
  if (prefix !== "" || folder === "") return;
  const query = { prefix: "", delimiter: "", after: undefined, limit: 1, skipsHashing: true };
  if ((await store.listVersions(name, query)).entries.length === 0) return;
  throw new S3Error("BucketNotEmpty", {
    message: `The bucket ${name} expires only some keys, such as those in ` +
      `${JSON.stringify(folder)}. Nothing was changed. To keep the others, name the folder that ` +
      "expires with --prefix=FOLDER/. With --prefix=/, every later upload expires, including releases.",
  });
}

/** Counts the versions and uploads, and names a key from each of the first top-level folders. */
function describeLoss(versions: readonly string[], uploads: readonly string[]): string {
  const describe = ({ length }: readonly string[], noun: string) =>
    length === 0 ? [] : [(length < LIMITS.listKeysMax ? "" : "at least ") + count(length, noun)];
  const counts = [
    ...describe(versions, "object version"),
    ...describe(uploads, "incomplete upload"),
  ];
  const examples = Map.groupBy([...versions, ...uploads], (key) => key.split("/")[0])
    .values().take(EXAMPLES_MAX).map(([key]) => JSON.stringify(key)).toArray();
  return `${counts.join(" and ")}, such as ${examples.join(", ")}`;
}

function currentDays({ expiration }: LifecycleRule): number | undefined {
  return expiration?.kind === "days" ? expiration.days : undefined;
}

function noncurrentDays({ noncurrent }: LifecycleRule): number | undefined {
  return noncurrent?.keep ? undefined : noncurrent?.days;
}

function uploadDays(rule: LifecycleRule): number | undefined {
  return rule.uploadDays;
}

function hasConditions({ filter: { tags, sizeOver, sizeUnder } }: LifecycleRule): boolean {
  return (tags ?? sizeOver ?? sizeUnder) !== undefined;
}

function findOwnRule(settings: BucketSettings | undefined): LifecycleRule | undefined {
  return rulesOf(settings).find(({ id }) => id === RULE_ID);
}

function rulesOf(settings: BucketSettings | undefined): readonly LifecycleRule[] {
  return parseStoredLifecycle(settings?.lifecycle ?? "[]");
}
