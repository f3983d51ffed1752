/**
 * The Get, Put and Delete operations for two settings that restrict public access:
 * PublicAccessBlock, and OwnershipControls, which can disable ACLs.
 */

import { readSmallBody } from "../../auth/body/payload.ts";
import { S3Error } from "../../../base/errors.ts";
import type { BucketInfo } from "../../../store/object_store.ts";
import { grantsOf, isOnlyForOwner } from "../../protocol/headers/grants.ts";
import type { Handler } from "../call.ts";
import type { BucketOperation } from "../../protocol/operation.ts";
import { Reply } from "../../protocol/reply.ts";
import { group, leaf, xmlDocument, xmlReply } from "../../protocol/xml.ts";
import {
  allowChildren,
  childrenNamed,
  findText,
  malformed,
  parseXml,
} from "../../protocol/xml_reader.ts";
import { deleteWith, notConfigured, requireBucket } from "./bucket.ts";

const ROOT = "PublicAccessBlockConfiguration";

/** https://docs.aws.amazon.com/AmazonS3/latest/userguide/access-control-block-public-access.html */
export interface PublicAccess {
  /** Whether new public ACLs are rejected. */
  readonly blockPublicAcls: boolean;
  /** Whether the public grants of existing ACLs are ignored. */
  readonly ignorePublicAcls: boolean;
  /** Whether new public bucket policies are rejected. */
  readonly blockPublicPolicy: boolean;
  /** Whether a public bucket policy is prevented from granting access to other users. */
  readonly restrictPublicBuckets: boolean;
}

const ELEMENTS = {
  blockPublicAcls: "BlockPublicAcls",
  ignorePublicAcls: "IgnorePublicAcls",
  blockPublicPolicy: "BlockPublicPolicy",
  restrictPublicBuckets: "RestrictPublicBuckets",
} as const satisfies Record<keyof PublicAccess, string>;
const FLAGS = Object.keys(ELEMENTS) as readonly (keyof PublicAccess)[];

const OPEN: PublicAccess = {
  blockPublicAcls: false,
  ignorePublicAcls: false,
  blockPublicPolicy: false,
  restrictPublicBuckets: false,
};

/** https://docs.aws.amazon.com/AmazonS3/latest/userguide/about-object-ownership.html */
const OWNERSHIPS = ["BucketOwnerEnforced", "BucketOwnerPreferred", "ObjectWriter"];

export function findPublicAccess({ settings }: Pick<BucketInfo, "settings">): PublicAccess {
  if (settings === undefined) return OPEN;
  const { publicAccess } = settings;
  return publicAccess === undefined ? OPEN : JSON.parse(publicAccess) as PublicAccess;
}

export function isOwnership(text: string): boolean {
  return OWNERSHIPS.includes(text);
}

/**
 * Throws InvalidBucketAclWithObjectOwnership if ACLs are disabled but the bucket's ACL grants
 * access to anyone other than its owner.
 */
export function checkOwnership(
  { owner, acl, settings }: Pick<BucketInfo, "owner" | "acl" | "settings">,
): void {
  if (settings?.ownership !== "BucketOwnerEnforced") return;
  if (isOnlyForOwner(grantsOf(acl, { owner, bucketOwner: owner }), owner)) return;
  throw new S3Error("InvalidBucketAclWithObjectOwnership");
}

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetPublicAccessBlock.html */
export const getPublicAccessBlock: Handler<BucketOperation> = async ({ operation, services }) => {
  const bucket = await requireBucket(services.store, operation.bucket);
  if (bucket.settings?.publicAccess === undefined) {
    throw notConfigured("NoSuchPublicAccessBlockConfiguration", bucket.name);
  }
  const access = JSON.parse(bucket.settings.publicAccess) as PublicAccess;
  return xmlReply(xmlDocument(ROOT, FLAGS.map((flag) => leaf(ELEMENTS[flag], access[flag]))));
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutPublicAccessBlock.html */
export const putPublicAccessBlock: Handler<BucketOperation> = async (call) => {
  const { operation, payload, services } = call;
  const publicAccess = parsePublicAccessXml(await readSmallBody(payload));
  await services.store.updateBucket(operation.bucket, { settings: { publicAccess } });
  return new Reply(null);
};

/** Returns the value of the bucket setting `publicAccess`. Throws MalformedXML. */
export function parsePublicAccessXml(bytes: Uint8Array): string {
  const root = parseXml(bytes, ROOT);
  allowChildren(root, Object.values(ELEMENTS));
  const flags = FLAGS.map((flag) => {
    const text = findText(root, ELEMENTS[flag])?.trim().toLowerCase() ?? "false";
    if (text !== "true" && text !== "false") {
      throw malformed(`${ELEMENTS[flag]} must be true or false.`);
    }
    return [flag, text === "true"];
  });
  return JSON.stringify(Object.fromEntries(flags));
}

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_DeletePublicAccessBlock.html */
export const deletePublicAccessBlock = deleteWith({ settings: { publicAccess: null } });

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetBucketOwnershipControls.html */
export const getBucketOwnershipControls: Handler<BucketOperation> = async (call) => {
  const { operation, services } = call;
  const { name, settings } = await requireBucket(services.store, operation.bucket);
  if (settings?.ownership === undefined) {
    throw notConfigured("OwnershipControlsNotFoundError", name);
  }
  const rule = group("Rule", [leaf("ObjectOwnership", settings.ownership)]);
  return xmlReply(xmlDocument("OwnershipControls", [rule]));
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketOwnershipControls.html */
export const putBucketOwnershipControls: Handler<BucketOperation> = async (call) => {
  const { operation, payload, services } = call;
  const body = await readSmallBody(payload);
  const [rule, ...others] = childrenNamed(parseXml(body, "OwnershipControls"), "Rule");
  const ownership = rule && findText(rule, "ObjectOwnership")?.trim();
  if (ownership === undefined || others.length > 0 || !isOwnership(ownership)) {
    throw malformed(`OwnershipControls must hold one Rule with one of ${OWNERSHIPS.join(", ")}.`);
  }
  const { owner, acl } = await requireBucket(services.store, operation.bucket);
  checkOwnership({ owner, acl, settings: { ownership } });
  await services.store.updateBucket(operation.bucket, { settings: { ownership } });
  return new Reply(null);
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_DeleteBucketOwnershipControls.html */
export const deleteBucketOwnershipControls = deleteWith({ settings: { ownership: null } });
