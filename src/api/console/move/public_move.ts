/**
 * Lets public access follow a moved folder, if the caller may change the policy. Otherwise the
 * policy stays, because it is the owner's, and the user is told that the old name remains public.
 * The denials of reads are written before the first file moves, and the grants after the last one,
 * so a move that is incomplete publishes nothing that its preview has not named.
 */

import { folderPrefixOf } from "../../../base/disk/paths.ts";
import { accessDenied, S3Error, unlessThrown } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import { requireBucket } from "../../../store/find_object.ts";
import type { BucketInfo } from "../../../store/object_store.ts";
import { updateBucket } from "../../../store/rules/changes.ts";
import { Store } from "../../../store/store.ts";
import { isPublic, matchesAction } from "../../access/policy/evaluate.ts";
import { parsePolicy, type Policy } from "../../access/policy/policy.ts";
import { findPublicAccess } from "../../s3/buckets/public_access.ts";
import { listPublicPatterns, openReadCheck } from "../public_access.ts";
import type { MoveAccess } from "./move_access.ts";
import { isFolder, keysOf, type MoveOrder, newKeyOf } from "./move_order.ts";
import { NameList } from "./name_list.ts";
import {
  canName,
  handOver,
  type Statement,
  statementsOf,
  withStatements,
} from "./public_statements.ts";

export interface Publicity {
  /** The selected folders whose public statements will follow them. */
  readonly following: readonly string[];
  /** The denials of reads under the new names, which the destination needs from the start. */
  readonly denials: readonly Statement[];
  /** The sentences for the preview. */
  readonly effects: readonly string[];
  /** Ranks how public a key of the source is, as `openReadCheck` does. */
  exposureNow(key: string): Promise<number>;
  /** Returns the highest rank that a key of the destination has once it arrives. */
  exposureAfter(key: string): Promise<number>;
}

interface Moving {
  readonly order: MoveOrder;
  readonly access: MoveAccess;
}

interface Buckets {
  readonly source: BucketInfo;
  readonly target: BucketInfo;
}

/** The buckets with the policies that they will have. */
interface Projection extends Buckets {
  readonly following: readonly string[];
  /** The folders whose pattern `name*` is removed. */
  readonly wide: readonly string[];
  readonly denials: readonly Statement[];
}

const READS = ["GetObject", "GetObjectVersion", "ListBucket", "ListBucketVersions"];

export async function surveyPublicity(moving: Moving, before: Buckets): Promise<Publicity> {
  const { order, access } = moving;
  const folders = movedFoldersOf(order);
  const after = project(order, before, await mayChangePolicies(moving) ? folders : []);
  const { following, wide, denials } = after;
  const effects = [
    ...following.map((folder) =>
      `Public access follows ${order.bucket}/${folder} to ` +
      `${order.toBucket}/${newKeyOf(order, folder)} once all of it has moved.`
    ),
    ...denials.length > 0 ? ["The policy's denials apply to the new name from the start."] : [],
    ...wide.map((it) => `This also removes ${it.slice(0, -1)}*, which matches other names too.`),
    ...await describePublicNames(moving, after.source),
  ];
  const checkOf = (bucket: BucketInfo) => {
    const check = openReadCheck(bucket);
    return (key: string) => check(access.context(), key);
  };
  const atEnd = checkOf(after.target);
  const meanwhile = checkOf(withDenials(before.target, denials));
  return {
    following,
    denials,
    effects,
    exposureNow: checkOf(before.source),
    exposureAfter: async (key) =>
      Math.max(await atEnd(key), following.length > 0 ? await meanwhile(key) : 0),
  };
}

/** Adds the approved denials to the destination's policy. If this throws, no file may move. */
export async function protectDestination(
  moving: Moving & { readonly publicity: Publicity },
): Promise<void> {
  const { order: { toBucket }, publicity: { denials } } = moving;
  if (denials.length === 0) return;
  if (!await mayChangePolicies(moving)) {
    throw accessDenied("Nothing was moved, because you may no longer change the bucket's policy.");
  }
  await changePolicy(moving, toBucket, (bucket) => {
    const changed = withDenials(bucket, denials);
    // Another client may have filled the policy up to its limit since the survey.
    parsePolicy(changed.policy ?? "", { kind: "bucket", bucket: toBucket });
    return changed;
  });
}

/**
 * Changes the policies for the approved folders that are empty now. Returns the sentences about the
 * old names that remain public.
 */
export async function movePublicAccess(
  moving: Moving & { readonly publicity: Publicity },
  hasObjects: (folder: string) => Promise<boolean>,
): Promise<string[]> {
  const { order, access: { services: { store } }, publicity } = moving;
  const emptied: string[] = [];
  for (const folder of publicity.following) if (!await hasObjects(folder)) emptied.push(folder);
  if (emptied.length > 0 && await mayChangePolicies(moving)) {
    const { bucket, toBucket } = order;
    const source = await requireBucket(store, bucket);
    const target = await requireBucket(store, toBucket);
    // The new name comes first, so that an interruption in between breaks no public URL.
    if (bucket !== toBucket) {
      await changePolicy(
        moving,
        toBucket,
        (target) => project(order, { source, target }, emptied).target,
      );
    }
    await changePolicy(
      moving,
      bucket,
      (source) =>
        project(order, { source, target: bucket === toBucket ? source : target }, emptied).source,
    );
  }
  return await describePublicNames(moving, await requireBucket(store, order.bucket));
}

/** Warns of the selected folders that are public by their own name under the bucket's policy. */
export async function describePublicNames(moving: Moving, bucket: BucketInfo): Promise<string[]> {
  const readable = await listPublicNames(moving, bucket, "read");
  const writable = await listPublicNames(moving, bucket, "write");
  const until = "until the bucket's owner changes its policy.";
  return [
    readable.count > 0 &&
    `The old name remains public: ${readable}. Anyone can read what is stored there ` +
      `later, ${until}`,
    writable.count > 0 &&
    `The old name remains writable: ${writable}. Anyone can upload files there, ${until}`,
  ].flatMap((it) => it || []);
}

async function listPublicNames(
  { order, access }: Moving,
  bucket: BucketInfo,
  action: "read" | "write",
): Promise<NameList> {
  const listPatterns = (prefix: string) =>
    listPublicPatterns(access.context(), bucket, action, prefix);
  const parents = new Map<string, Promise<string[]>>();
  const names = new NameList();
  for (const folder of movedFoldersOf(order)) {
    const parent = folderPrefixOf(folder.slice(0, -1));
    const inherited = (await parents.getOrInsertComputed(parent, listPatterns))
      .filter((it) => it.startsWith("*"));
    const patterns = await listPatterns(folder);
    if (patterns.some((it) => !inherited.includes(it))) names.add(`${bucket.name}/${folder}`);
  }
  return names;
}

function movedFoldersOf(order: MoveOrder): string[] {
  return order.action === "move" ? keysOf(order).filter(isFolder) : [];
}

async function mayChangePolicies({ order, access }: Moving): Promise<boolean> {
  return access.services.store instanceof Store && await access.mayChangePolicy(order.bucket) &&
    await access.mayChangePolicy(order.toBucket);
}

/** Starts from the bucket's present policy, which another client may have edited. */
async function changePolicy(
  { access: { services: { store } } }: Moving,
  name: string,
  edit: (bucket: BucketInfo) => BucketInfo,
): Promise<void> {
  if (!(store instanceof Store)) throw new TypeError("this store cannot edit a policy");
  await store.index.changeBucket(
    name,
    (bucket: BucketInfo | undefined) =>
      updateBucket({ policy: (bucket && edit(bucket).policy) ?? null })(bucket),
  );
}

function withDenials(bucket: BucketInfo, denials: readonly Statement[]): BucketInfo {
  const statements = [...statementsOf(bucket.policy), ...denials];
  return { ...bucket, policy: withStatements(bucket.policy, statements) };
}

/** Other denials follow with the grants, because they could refuse the move's own writes. */
function deniesReads({ name, policy }: BucketInfo, statement: Statement): boolean {
  const [parsed] = parse(name, withStatements(policy, [statement]))?.statements ?? [];
  const effort = { left: LIMITS.policyStepsMax };
  return parsed?.isAllow === false &&
    READS.some((action) => matchesAction(parsed.actions, `s3:${action}`, effort));
}

/** Skips a folder if PutBucketPolicy would refuse a resulting policy. */
function project(order: MoveOrder, buckets: Buckets, folders: readonly string[]): Projection {
  const { bucket, toBucket } = order;
  let { source, target } = buckets;
  let statements = statementsOf(source.policy);
  const following: string[] = [];
  const wide: string[] = [];
  const denials: Statement[] = [];
  for (const key of folders) {
    const to = { bucket: toBucket, key: newKeyOf(order, key) };
    const { kept, moved, isWide } = handOver(statements, { bucket, key }, to);
    if (moved.length === 0 || !canName(target.policy, to.key)) continue;
    const others = bucket === toBucket ? kept : statementsOf(target.policy);
    const policy = withStatements(target.policy, [...others, ...moved]);
    const rest = bucket === toBucket ? policy : withStatements(source.policy, kept);
    const parsed = parse(toBucket, policy);
    if (parsed === undefined || (rest !== undefined && !parse(bucket, rest))) continue;
    if (findPublicAccess(target).blockPublicPolicy && isPublic(parsed)) continue;
    target = { ...target, policy };
    source = { ...source, policy: rest };
    statements = statementsOf(source.policy);
    following.push(key);
    denials.push(...moved.filter((it) => deniesReads(target, it)));
    if (isWide) wide.push(key);
  }
  return { source, target, following, wide, denials };
}

function parse(bucket: string, policy = ""): Policy | undefined {
  return unlessThrown(S3Error, () => parsePolicy(policy, { kind: "bucket", bucket }));
}
