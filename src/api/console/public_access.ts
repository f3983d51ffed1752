/**
 * `GET /_zs3/public-access` reports what anonymous clients and arbitrary users can do in a bucket
 * or a folder, and which setting decides that. It asks `decideAccess` about a sample key for each
 * pattern of the policy, and finds the deciding setting by asking again without it.
 *
 * Samples can prove access, but not its absence. A bucket is therefore reported as private only if
 * no statement and no ACL that is in force grants anything to everyone.
 */

import { TimeSlice } from "../../base/async/concurrency.ts";
import { accessDenied, invalidArgument } from "../../base/errors.ts";
import { findQuery, openIncomingRequest } from "../../base/http/incoming_request.ts";
import { LIMITS } from "../../base/limits.ts";
import { allVersions } from "../../store/all_versions.ts";
import { isKey, isOperatorBucketName } from "../../store/names.ts";
import type { BucketInfo } from "../../store/object_store.ts";
import { allActions, kindOfAction } from "../access/actions/action_names.ts";
import { isOpenGrant, isPublic, matchesAction } from "../access/policy/evaluate.ts";
import { findPolicy } from "../access/policy/policy_cache.ts";
import { S3_ARN, type Statement } from "../access/policy/policy.ts";
import type { AdminRequest } from "../admin/admin_request.ts";
import type { Authentication } from "../auth/authenticate.ts";
import type { Caller } from "../auth/keyring.ts";
import { grantsOf, isPublicGrant, type Permission } from "../protocol/headers/grants.ts";
import { type AuthorizationContext, isAllowed, isRestricted } from "../s3/access.ts";
import { grantsInForce } from "../s3/acl/acl_rights.ts";
import { requireAvailableBucket } from "../s3/buckets/bucket.ts";
import { SETTINGS } from "./setting_actions.ts";

export type PublicAction = keyof typeof ACTIONS | "other";

export interface PublicGrant {
  readonly action: PublicAction;
  /** The policy action, if `action` is "other", or if it is "read" but needs a version id. */
  readonly name?: string;
  /** Whether the grant is for every user with credentials, but not for anonymous clients. */
  readonly needsCredentials?: true;
  /** A key or a pattern of keys, as in a policy. For listings, it is a pattern of prefixes. */
  readonly pattern: string;
  /**
   * "conditional" depends on the request, such as its address. "blocked" is granted, but refused by
   * the public access block. "refused" is an exception from an earlier, wider grant.
   */
  readonly outcome: "allowed" | "conditional" | "blocked" | "refused";
  /** The setting that grants the action. "server" is a server that requires no credentials. */
  readonly source: "policy" | "bucketAcl" | "objectAcl" | "server";
  /** Whether the grant is the ACL of a noncurrent version, and not that of the current one. */
  readonly isNoncurrent?: true;
}

export interface PublicAccessReport {
  readonly grants: readonly PublicGrant[];
  /** Whether the ACLs of all objects were checked, or are not in force. */
  readonly isComplete: boolean;
  /** Whether it is certain that anonymous clients and arbitrary users are granted nothing. */
  readonly isPrivate: boolean;
  /** Whether a public statement may apply, although none of its samples was allowed. */
  readonly mayBePublic: boolean;
}

/** The policy actions, any of which counts as the public action. */
const ACTIONS = {
  read: ["GetObject", "GetObjectVersion"],
  list: ["ListBucket", "ListBucketVersions"],
  write: ["PutObject"],
  delete: ["DeleteObject", "DeleteObjectVersion"],
  inspect: ["GetObjectTagging", "GetObjectVersionTagging", "GetObjectAcl", "GetObjectVersionAcl"],
  tag: [
    "PutObjectTagging",
    "PutObjectVersionTagging",
    "DeleteObjectTagging",
    "DeleteObjectVersionTagging",
  ],
  lock: ["PutObjectRetention", "PutObjectLegalHold"],
  shareObjects: ["PutObjectAcl", "PutObjectVersionAcl"],
  share: ["PutBucketAcl"],
  configure: SETTINGS.filter((it) => !it.startsWith("Get") && it !== "PutBucketAcl").concat(
    ["DeleteBucketPolicy", "DeleteBucketWebsite", "PutBucketTagging"],
    ["PutBucketPublicAccessBlock", "PutBucketOwnershipControls", "PutReplicationConfiguration"],
  ),
} as const;

/** The actions that an object's ACL can grant, with the permission that grants each. */
const OBJECT_ACL_ACTIONS = new Map<PublicAction, Permission>([
  ["read", "READ"],
  ["shareObjects", "WRITE_ACP"],
  ["inspect", "READ_ACP"],
]);

/** Stands for any name, in place of a wildcard. */
const ANY_NAME = "zs3-any-name";
const OBJECT_ACLS_SHOWN_MAX = 3;
const OTHER_ACTIONS_SHOWN_MAX = 3;
/** The limit on samples for pairs of a folder and a suffix, whose number is quadratic. */
const CROSSED_PATTERNS_MAX = 50;

/** A caller with valid credentials, whom no policy or ACL names. */
const STRANGER: Caller = { kind: "signed", accessKeyId: ANY_NAME, role: "user" };

type Judgment = Pick<PublicGrant, "outcome" | "source" | "needsCredentials">;

interface Probe {
  readonly action: PublicAction;
  /** The policy action, if `action` is "other". */
  readonly name?: string;
  readonly key: string;
  readonly versionId?: string | undefined;
}

/** With the parameter `objects`, it also checks the objects' ACLs, if the caller may list them. */
export async function answerPublicAccess(
  { raw, requestId, progress, services }: AdminRequest,
  { caller }: Authentication,
  isReadOnly: (bucket: string) => boolean,
): Promise<PublicAccessReport> {
  const request = openIncomingRequest(raw, requestId, progress.sender);
  const asking = { caller, request, services, turn: new TimeSlice() };
  const name = findQuery(request, "bucket") ?? "";
  const prefix = findQuery(request, "prefix") ?? "";
  if (!isOperatorBucketName(name)) throw invalidArgument("bucket must name a bucket.");
  if (!await isAllowed(asking, { need: "inspect", actions: ["GetBucketPolicy"], bucket: name })) {
    throw accessDenied("Viewing public access needs s3:GetBucketPolicy.");
  }
  const bucket = await requireAvailableBucket(services.store, name);
  const actions = (Object.keys(ACTIONS) as PublicAction[])
    .filter((action) => !isReadOnly(name) || !["write", "delete", "tag"].includes(action));
  const grants: PublicGrant[] = [];
  const isOpen = services.keyring.forAllRequests !== undefined;
  if (isOpen || hasOpenGrant(withoutBlock(bucket))) {
    grants.push(...await listReads(asking, bucket, prefix));
    for (const action of actions.filter((it) => it !== "read")) {
      grants.push(...await listGrants(asking, bucket, action, prefix));
    }
    grants.push(...await listOthers(asking, bucket, prefix, grants.some(isInForce)));
  }
  const checksObjects = findQuery(request, "objects") === "true" &&
    await isAllowed(asking, { need: "listAll", actions: ["ListBucketVersions"], bucket: name });
  const objects = checksObjects ? await listObjectGrants(asking, bucket, prefix) : undefined;
  grants.push(...objects?.grants ?? []);
  const isComplete = objects?.isComplete === true ||
    bucket.settings?.ownership === "BucketOwnerEnforced";
  const isFound = grants.some(isInForce);
  const isPrivate = isComplete && !isFound && !hasOpenGrant(bucket);
  const indexes = listPublicStatements(bucket, prefix);
  const mayBePublic = isFound
    ? await isAnyUndecided(asking, bucket, prefix, indexes)
    : indexes.length > 0;
  return { grants, isComplete, isPrivate, mayBePublic };
}

function isInForce({ outcome }: Judgment): boolean {
  return outcome === "allowed" || outcome === "conditional";
}

/**
 * Returns whether the policy or the bucket's ACL grants anything to everyone, despite the block.
 */
function hasOpenGrant(bucket: BucketInfo): boolean {
  const { acl, owner } = bucket;
  return (statementsOf(bucket).some(isOpenGrant) && !isRestricted(bucket)) ||
    grantsInForce(bucket, grantsOf(acl, { owner, bucketOwner: owner })).some(isPublicGrant);
}

function statementsOf({ name, policy }: BucketInfo): readonly Statement[] {
  return policy === undefined ? [] : findPolicy(policy, name)?.statements ?? [];
}

/** Returns the indexes of the public statements that are not blocked, and may reach a folder. */
function listPublicStatements(bucket: BucketInfo, prefix: string): readonly number[] {
  if (isRestricted(bucket)) return [];
  return statementsOf(bucket)
    .flatMap((it, at) => isPublic({ statements: [it] }) && reaches(it, bucket, prefix) ? at : []);
}

/**
 * Returns whether one of the policy's statements allows none of the samples. Each is sampled with
 * only the denials, so that another grant cannot hide it.
 */
async function isAnyUndecided(
  asking: AuthorizationContext,
  bucket: BucketInfo,
  prefix: string,
  indexes: readonly number[],
): Promise<boolean> {
  const statements = statementsOf(bucket);
  const document = JSON.parse(bucket.policy ?? "{}");
  for (const index of indexes) {
    const Statement = [document.Statement].flat()
      .filter((_, at) => at === index || !statements[at]?.isAllow);
    const policy = JSON.stringify({ ...document, Statement });
    if (!await allowsSample(asking, { ...bucket, acl: "private", policy }, prefix)) return true;
  }
  return false;
}

/** Returns whether the policy allows a sample of any action in a folder. */
async function allowsSample(asking: AuthorizationContext, bucket: BucketInfo, prefix: string) {
  for (const name of listOpenActions(bucket)) {
    const grants = ACTIONS.list.some((it) => it === name)
      ? await listGrants(asking, bucket, "list", prefix)
      : await listGrants(asking, bucket, "other", prefix, name);
    if (grants.some(isInForce)) return true;
  }
  return false;
}

/** Returns the policy actions that a statement for everyone names. */
function listOpenActions(bucket: BucketInfo): string[] {
  const open = statementsOf(bucket).filter(isOpenGrant);
  return [...allActions()].filter((name) =>
    open.some(({ actions }) =>
      matchesAction(actions, `s3:${name}`, { left: LIMITS.policyStepsMax })
    )
  );
}

/** Returns whether a statement may apply to a folder's objects or to its listing. */
function reaches(statement: Statement, bucket: BucketInfo, prefix: string): boolean {
  const folder = `${S3_ARN}${bucket.name}/${prefix}`;
  const mayReach = (arn: string) => {
    const wildcard = arn.search(/[*?]|\$\{/);
    return arn.startsWith(folder) || (wildcard >= 0 && folder.startsWith(arn.slice(0, wildcard)));
  };
  const { isExcept, of } = statement.resources;
  return prefix === "" || isExcept || of.some(mayReach) || listsAllFolders(statement);
}

/** Returns whether a statement is about listings of the bucket, whatever their prefix. */
function listsAllFolders({ actions, resources, conditions }: Statement): boolean {
  const effort = { left: LIMITS.policyStepsMax };
  return resources.of.some((arn) => !arn.includes("/")) &&
    !conditions.some(({ fact }) => isPrefixFact(fact)) &&
    ACTIONS.list.some((name) => matchesAction(actions, `s3:${name}`, effort));
}

/**
 * Returns the first grants in force for the policy actions that `ACTIONS` does not name. For a
 * folder, only the actions on objects count. If a named action is public, this omits those that
 * merely accompany it: GetBucketLocation, and the further actions of an ACL.
 */
async function listOthers(
  asking: AuthorizationContext,
  bucket: BucketInfo,
  prefix: string,
  hasNamedGrant: boolean,
): Promise<PublicGrant[]> {
  const named: readonly string[] = Object.values(ACTIONS).flat();
  const names = hasNamedGrant
    ? listOpenActions(bucket).filter((name) => name !== "GetBucketLocation")
    : allActions();
  const grants: PublicGrant[] = [];
  for (const name of names) {
    if (grants.length >= OTHER_ACTIONS_SHOWN_MAX) break;
    if (named.includes(name) || (prefix !== "" && kindOfAction(name) !== "object")) continue;
    grants.push(...(await listGrants(asking, bucket, "other", prefix, name)).filter(isInForce));
  }
  return grants;
}

/** Adds the plain reads that a wider grant of GetObjectVersion covers, and sorts widest first. */
async function listReads(asking: AuthorizationContext, bucket: BucketInfo, prefix: string) {
  const grants = await listGrants(asking, bucket, "read", prefix);
  if (grants.every(({ name }) => name === undefined)) return grants;
  for (
    const { name: _, ...plain } of await listGrants(asking, bucket, "other", prefix, "GetObject")
  ) {
    const isListed = grants.some((it) => it.pattern === plain.pattern && it.name === undefined);
    if (isInForce(plain) && !isListed) grants.push({ ...plain, action: "read" });
  }
  return grants.sort((a, b) => a.pattern.length - b.pattern.length);
}

/** Omits each pattern that has the same outcome as the closest pattern that includes it. */
async function listGrants(
  asking: AuthorizationContext,
  bucket: BucketInfo,
  action: PublicAction,
  prefix: string,
  name?: string,
): Promise<PublicGrant[]> {
  const grants: PublicGrant[] = [];
  const asked = { action, ...name !== undefined && { name } };
  const hasPatterns = action === "list" || isOnObjects(asked);
  for (const pattern of hasPatterns ? listPatterns(bucket, action, prefix) : ["*"]) {
    const key = pattern.replace(
      /\$\{([*?$])\}|\$\{[^}]*\}|[*?]/g,
      (sign, escaped) => escaped ?? (sign === "?" ? "z" : ANY_NAME),
    );
    if (key !== "" && !isKey(key)) continue;
    const found: Omit<PublicGrant, "pattern"> = {
      ...asked,
      ...await judgeSample(asking, bucket, { ...asked, key }),
    };
    const around = grants.findLast((it) => includes(it.pattern, pattern));
    const isSame = found.outcome === (around?.outcome ?? "refused") &&
      found.needsCredentials === around?.needsCredentials && found.name === (around ?? asked).name;
    if (!isSame) grants.push({ ...found, pattern });
  }
  return grants;
}

/** Returns whether a pattern such as `pub/*` or `*.jpg` matches all that another one matches. */
function includes(outer: string, inner: string): boolean {
  const wildcard = outer.endsWith("*") ? outer.length - 1 : outer.search(/(?<!\$\{)\*/);
  if (wildcard < 0 || !inner.startsWith(outer.slice(0, wildcard))) return false;
  return inner.slice(wildcard).endsWith(outer.slice(wildcard + 1));
}

/** Names the policy action of a read that succeeds only with a version id. */
async function judgeSample(
  asking: AuthorizationContext,
  bucket: BucketInfo,
  probe: Probe,
): Promise<Judgment & Pick<PublicGrant, "name">> {
  const found = await judge(asking, bucket, probe);
  if (probe.action !== "read" || found.outcome === "refused") return found;
  const plain = await judge(asking, bucket, { ...probe, action: "other", name: "GetObject" });
  const isSame = plain.outcome === found.outcome &&
    plain.needsCredentials === found.needsCredentials;
  return isSame ? found : { ...found, name: "GetObjectVersion" };
}

function isOnObjects({ action, name = "" }: Omit<Probe, "key">): boolean {
  if (action === "other") return kindOfAction(name) === "object";
  return !["list", "share", "configure"].includes(action);
}

/** Returns the folder's own pattern, and those of the policy that reach into it, widest first. */
function listPatterns(bucket: BucketInfo, action: PublicAction, prefix: string): string[] {
  const patternsOf = ({ resources, conditions }: Statement) =>
    action === "list"
      ? conditions.filter(({ fact }) => isPrefixFact(fact)).flatMap(({ values }) => values)
      : resources.of.filter((arn) => arn.startsWith(S3_ARN)).flatMap(findKeyPattern);
  const statements = statementsOf(bucket);
  const folder = prefix.replace(/[*?$]/g, (sign) => `\${${sign}}`);
  const within = statements.flatMap(patternsOf).flatMap((it) => narrowTo(folder, it));
  // The samples of `pub/*` and `*.key` miss the keys that match both, for which the denial wins.
  const cross = (folders: readonly Statement[], suffixes: readonly Statement[]) => {
    const inner = new Set(folders.flatMap(patternsOf).flatMap((it) => narrowTo(folder, it)));
    const outer = suffixes.flatMap(patternsOf).filter((it) => /\*./.test(it));
    return [...inner].filter((it) => /^[^*]+\*$/.test(it))
      .flatMap((pattern) => outer.flatMap((it) => narrowTo(pattern.slice(0, -1), it)));
  };
  const denials = statements.filter(({ isAllow }) => !isAllow);
  const crossed = [...cross(statements, denials), ...cross(denials, statements)];
  const patterns = [...within, ...crossed.slice(0, CROSSED_PATTERNS_MAX)];
  return [...new Set([`${folder}*`, ...patterns.sort((a, b) => a.length - b.length)])];
}

/** Returns the part of a pattern that lies in a folder, if there is one. */
function narrowTo(folder: string, pattern: string): string[] {
  if (pattern.startsWith(folder)) return [pattern];
  const wildcard = pattern.indexOf("*");
  const reachesIn = wildcard >= 0 && folder.startsWith(pattern.slice(0, wildcard));
  return reachesIn ? [folder + pattern.slice(wildcard)] : [];
}

/**
 * Returns the part of a resource that matches keys. In `bucket*.jpg`, `*` also matches the slash.
 */
function findKeyPattern(arn: string): string[] {
  const start = arn.includes("/") ? arn.indexOf("/") + 1 : arn.indexOf("*");
  return start < 0 ? [] : [arn.slice(start)];
}

async function listObjectGrants(
  asking: AuthorizationContext,
  bucket: BucketInfo,
  prefix: string,
): Promise<Pick<PublicAccessReport, "grants" | "isComplete">> {
  const grants: PublicGrant[] = [];
  let checked = 0;
  const query = { prefix, skipsHashing: true };
  for await (const versions of allVersions(asking.services.store, bucket.name, query)) {
    for (const { object } of versions.filter((it) => it.kind === "object")) {
      const isFull = grants.length >= OBJECT_ACLS_SHOWN_MAX;
      if (isFull || ++checked > LIMITS.objectAclsCheckedMax) return { grants, isComplete: false };
      const { key, versionId, meta: { acl } } = object;
      const owners = { owner: undefined, bucketOwner: undefined };
      const granted = grantsOf(acl, owners).filter(isPublicGrant).map((it) => it.permission);
      for (const [action, permission] of OBJECT_ACL_ACTIONS) {
        if (!granted.includes(permission) && !granted.includes("FULL_CONTROL")) continue;
        const found = await judge(asking, bucket, { action, key, versionId });
        if (found.source !== "objectAcl" || found.outcome === "refused") continue;
        // One blocked ACL tells the user enough, and must not end the search for one in force.
        if (found.outcome === "blocked" && grants.length > 0) continue;
        const isNoncurrent = versions[0]?.kind !== "object" || versions[0].object !== object;
        grants.push({ action, pattern: key, ...found, ...(isNoncurrent && { isNoncurrent }) });
      }
    }
  }
  return { grants, isComplete: true };
}

/** Judges an anonymous request, and then a stranger's if the anonymous one is refused. */
async function judge(
  asking: AuthorizationContext,
  bucket: BucketInfo,
  probe: Probe,
): Promise<Judgment> {
  if (asking.services.keyring.forAllRequests) return { outcome: "allowed", source: "server" };
  const anonymous = await judgeCaller({ ...asking, caller: { kind: "anonymous" } }, bucket, probe);
  if (isInForce(anonymous)) return anonymous;
  const signed = await judgeCaller({ ...asking, caller: STRANGER }, bucket, probe);
  return isInForce(signed) ? { ...signed, needsCredentials: true } : anonymous;
}

async function judgeCaller(
  asking: AuthorizationContext,
  bucket: BucketInfo,
  probe: Probe,
): Promise<Judgment> {
  const allows = (variant: BucketInfo) => allowsProbe(asking, variant, probe);
  const acl = OBJECT_ACL_ACTIONS.has(probe.action) ? "objectAcl" : "bucketAcl";
  const withoutPolicy = { ...bucket, policy: undefined };
  const byAcl = await allows(withoutPolicy);
  const source = byAcl ? acl : "policy";
  if (await allows(assuming(bucket, "worst"))) return { outcome: "allowed", source };
  if (await allows(assuming(bucket, "best"))) return { outcome: "conditional", source };
  if (!await allows(withoutBlock(assuming(bucket, "best")))) return { outcome: "refused", source };
  return { outcome: "blocked", source: await allows(withoutBlock(withoutPolicy)) ? acl : "policy" };
}

async function allowsProbe(
  { request, ...asking }: AuthorizationContext,
  foundBucket: BucketInfo,
  probe: Probe,
): Promise<boolean> {
  const { action, key, versionId } = probe;
  const query = action === "list" ? [{ name: "prefix", value: key }] : [];
  const effort = { left: LIMITS.policyStepsMax };
  const probing: AuthorizationContext = {
    ...asking,
    // An ACL lets its grantees delete only their own objects.
    foundBucket: action === "delete" ? { ...foundBucket, acl: "private" } : foundBucket,
    request: { ...request, query, effort, headers: new Map() },
  };
  const target = isOnObjects(probe) ? { key, versionId } : {};
  for (const name of action === "other" ? [probe.name ?? ""] : ACTIONS[action]) {
    // With the need "read", the sample would be refused merely because it does not exist.
    const access = { need: "write", actions: [name], bucket: foundBucket.name, ...target } as const;
    if (await isAllowed(probing, access)) return true;
  }
  return false;
}

/**
 * Returns the bucket as the request with the best or the worst luck meets it: each condition on
 * the request, other than its prefix, either holds or fails, whichever has that effect.
 */
function assuming(bucket: BucketInfo, luck: "best" | "worst"): BucketInfo {
  const parsed = bucket.policy === undefined ? undefined : findPolicy(bucket.policy, bucket.name);
  if (bucket.policy === undefined || parsed === undefined) return bucket;
  const document = JSON.parse(bucket.policy);
  const Statement = [document.Statement].flat().map(({ Condition = {}, ...statement }) => {
    const terms = Object.entries<object>(Condition).flatMap(([operator, facts]) =>
      Object.entries(facts).map(([fact, values]) => ({ operator, fact, values }))
    );
    const kept = terms.filter(({ fact }) => isPrefixFact(fact) || isCallerFact(fact));
    const holds = (statement.Effect === "Allow") === (luck === "best");
    // A statement that cannot hold keeps its place, so that the block still finds the policy
    // public.
    if (kept.length < terms.length && !holds) {
      return { ...statement, Condition: { StringEquals: { "aws:UserAgent": ANY_NAME } } };
    }
    const grouped = [...Map.groupBy(kept, ({ operator }) => operator)].map(([operator, all]) => [
      operator,
      Object.fromEntries(all.map(({ fact, values }) => [fact, values])),
    ]);
    return kept.length === 0 ? statement : { ...statement, Condition: Object.fromEntries(grouped) };
  });
  const variant = { ...bucket, policy: JSON.stringify({ ...document, Statement }) };
  // The block restricts only a public policy, which removing a condition must not create.
  return isPublic(parsed) ? variant : withoutBlock(variant, "restrictPublicBuckets");
}

/** Removes one flag of the public access block, or all of them. */
function withoutBlock(bucket: BucketInfo, flag?: string): BucketInfo {
  const flags = JSON.parse(bucket.settings?.publicAccess ?? "{}");
  const publicAccess = JSON.stringify(flag === undefined ? {} : { ...flags, [flag]: false });
  return { ...bucket, settings: { ...bucket.settings, publicAccess } };
}

function isPrefixFact(fact: string): boolean {
  return fact.toLowerCase() === "s3:prefix";
}

/** Returns whether a fact is the same for all anonymous clients. */
function isCallerFact(fact: string): boolean {
  return /^aws:(?:username|userid|principal)/i.test(fact);
}

/** Returns the patterns, relative to a folder, for which the policy allows anyone the action. */
export async function listPublicPatterns(
  asking: AuthorizationContext,
  bucket: BucketInfo,
  action: "read" | "write",
  prefix: string,
): Promise<string[]> {
  if (asking.services.keyring.forAllRequests || !hasOpenGrantIn(bucket, prefix)) return [];
  const start = prefix.replace(/[*?$]/g, (sign) => `\${${sign}}`);
  const grants = action === "read"
    ? await listReads(asking, bucket, prefix)
    : await listGrants(asking, bucket, action, prefix);
  return grants.filter(isInForce).map(({ pattern }) => pattern.slice(start.length));
}

/** Returns whether the policy lets anyone read all files that are directly in a folder, or some. */
export async function findPublicReads(
  asking: AuthorizationContext,
  bucket: BucketInfo,
  prefix: string,
): Promise<"all" | "some" | undefined> {
  const patterns = await listPublicPatterns(asking, bucket, "read", prefix);
  if (patterns.includes("*")) return "all";
  return patterns.some((it) => !it.includes("/")) ? "some" : undefined;
}

/**
 * Returns a function that ranks how widely the policy lets a key be read: 0 if it is private, 1 for
 * any user with credentials, 2 for anonymous clients under a condition, and 3 for all of them.
 */
export function openReadCheck(
  bucket: BucketInfo,
): (asking: AuthorizationContext, key: string) => Promise<number> {
  const lucky = assuming(bucket, "best");
  const unlucky = assuming(bucket, "worst");
  return async (asking, key) => {
    if (asking.services.keyring.forAllRequests || !hasOpenGrantIn(bucket, key)) return 0;
    const allows = (caller: Caller, variant: BucketInfo) =>
      allowsProbe({ ...asking, caller }, variant, { action: "read", key });
    if (await allows({ kind: "anonymous" }, unlucky)) return 3;
    if (await allows({ kind: "anonymous" }, lucky)) return 2;
    return await allows(STRANGER, lucky) ? 1 : 0;
  };
}

function hasOpenGrantIn(bucket: BucketInfo, prefix: string): boolean {
  return statementsOf(bucket).some((it) => isOpenGrant(it) && reaches(it, bucket, prefix));
}
