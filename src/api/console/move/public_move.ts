/**
 * Lets public access follow a moved folder, if the caller may change the policy. Otherwise the
 * policy stays, because it is the owner's, and the user is told that the old name remains public.
 */

import { folderPrefixOf } from "../../../base/disk/paths.ts";
import { S3Error, unlessThrown } from "../../../base/errors.ts";
import { requireBucket } from "../../../store/find_object.ts";
import type { BucketInfo } from "../../../store/object_store.ts";
import { updateBucket } from "../../../store/rules/changes.ts";
import { Store } from "../../../store/store.ts";
import { isPublic } from "../../access/policy/evaluate.ts";
import { parsePolicy, type Policy } from "../../access/policy/policy.ts";
import { findPublicAccess } from "../../s3/buckets/public_access.ts";
import { listPublicReads, openReadCheck } from "../public_access.ts";
import type { MoveAccess } from "./move_access.ts";
import { isFolder, keysOf, type MoveOrder, newKeyOf } from "./move_order.ts";
import { NameList } from "./name_list.ts";
import { canName, handOver, statementsOf, withStatements } from "./public_statements.ts";

export interface Publicity {
  /** The selected folders whose public statements will follow them. */
  readonly following: readonly string[];
  /** The sentences for the preview. */
  readonly effects: readonly string[];
  /** Returns whether the policy lets anyone read a key of the source. */
  isPublicNow(key: string): Promise<boolean>;
  /** Returns whether the policy will let anyone read a key of the destination after the move. */
  isPublicAfter(key: string): Promise<boolean>;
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
}

export async function surveyPublicity(moving: Moving, before: Buckets): Promise<Publicity> {
  const { order, access } = moving;
  const folders = movedFoldersOf(order);
  const after = project(order, before, await mayChangePolicies(moving) ? folders : []);
  const { following, wide } = after;
  const effects = [
    ...following.map((folder) =>
      `Public access follows ${order.bucket}/${folder} to ` +
      `${order.toBucket}/${newKeyOf(order, folder)} once all of it has moved.`
    ),
    ...wide.map((it) => `This also removes ${it.slice(0, -1)}*, which matches other names too.`),
    ...await describePublicNames(moving, after.source),
  ];
  const checkOf = (bucket: BucketInfo) => {
    const check = openReadCheck(bucket);
    return (key: string) => check(access.context(), key);
  };
  return {
    following,
    effects,
    isPublicNow: checkOf(before.source),
    isPublicAfter: checkOf(after.target),
  };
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
  if (emptied.length > 0 && store instanceof Store && await mayChangePolicies(moving)) {
    // Each change starts from the bucket's present policy, which another client may have edited.
    const change = (name: string, edit: (bucket: BucketInfo) => BucketInfo) =>
      store.index.changeBucket(
        name,
        (bucket: BucketInfo | undefined) =>
          updateBucket({ policy: (bucket && edit(bucket).policy) ?? null })(bucket),
      );
    const { bucket, toBucket } = order;
    const source = await requireBucket(store, bucket);
    const target = await requireBucket(store, toBucket);
    // The new name comes first, so that an interruption in between breaks no public URL.
    if (bucket !== toBucket) {
      await change(toBucket, (target) => project(order, { source, target }, emptied).target);
    }
    await change(
      bucket,
      (source) =>
        project(order, { source, target: bucket === toBucket ? source : target }, emptied).source,
    );
  }
  return await describePublicNames(moving, await requireBucket(store, order.bucket));
}

/** Warns of the selected folders that are public by their own name under the bucket's policy. */
export async function describePublicNames(
  { order, access }: Moving,
  bucket: BucketInfo,
): Promise<string[]> {
  const listPatterns = (prefix: string) => listPublicReads(access.context(), bucket, prefix);
  const parents = new Map<string, Promise<string[]>>();
  const names = new NameList();
  for (const folder of movedFoldersOf(order)) {
    const parent = folderPrefixOf(folder.slice(0, -1));
    const inherited = (await parents.getOrInsertComputed(parent, listPatterns))
      .filter((it) => it.startsWith("*"));
    const patterns = await listPatterns(folder);
    if (patterns.some((it) => !inherited.includes(it))) names.add(`${bucket.name}/${folder}`);
  }
  if (names.count === 0) return [];
  return [
    `The old name remains public: ${names}. Anyone can read what is stored there later, until ` +
    "the bucket's owner changes its policy.",
  ];
}

function movedFoldersOf(order: MoveOrder): string[] {
  return order.action === "move" ? keysOf(order).filter(isFolder) : [];
}

async function mayChangePolicies({ order, access }: Moving): Promise<boolean> {
  return await access.mayChangePolicy(order.bucket) && await access.mayChangePolicy(order.toBucket);
}

/** Skips a folder if PutBucketPolicy would refuse a resulting policy. */
function project(order: MoveOrder, buckets: Buckets, folders: readonly string[]): Projection {
  const { bucket, toBucket } = order;
  let { source, target } = buckets;
  let statements = statementsOf(source.policy);
  const following: string[] = [];
  const wide: string[] = [];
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
    if (isWide) wide.push(key);
  }
  return { source, target, following, wide };
}

function parse(bucket: string, policy = ""): Policy | undefined {
  return unlessThrown(S3Error, () => parsePolicy(policy, { kind: "bucket", bucket }));
}
