/** GetBucketAcl, PutBucketAcl, GetObjectAcl and PutObjectAcl. ACLs are enforced in ../access.ts. */

import { type Call, causeOf, type ObjectSetting, type Setting } from "../call.ts";
import { readSmallBody } from "../../auth/body/payload.ts";
import { accessDenied, invalidRequest, S3Error } from "../../../base/errors.ts";
import { followsMinio } from "../../../store/minio_origin.ts";
import { ownerOfObject } from "../../../store/rules/object_owner.ts";
import type { BucketInfo } from "../../../store/object_store.ts";
import { authorizeBody } from "../authorize.ts";
import {
  getWith,
  ownerMembers,
  requireAvailableBucket,
  unlessAnonymous,
} from "../buckets/bucket.ts";
import { versionHeader } from "../objects/object_headers.ts";
import { Reply } from "../../protocol/reply.ts";
import { type Xml, xmlDocument, xmlReply } from "../../protocol/xml.ts";
import { requireAcceptable } from "./accept_acl.ts";
import { aclsNotImplemented } from "./minio_access.ts";
import { checkGroup, emailGrantee, findAcl } from "../../protocol/headers/acl_headers.ts";
import {
  type Grant,
  grantsOf,
  GROUPS,
  PERMISSIONS,
  storedGrants,
} from "../../protocol/headers/grants.ts";
import { rethrowForDeleteMarker } from "../objects/object_tagging.ts";
import { parseXml, type XmlElement } from "../../protocol/xml_reader.ts";

const XSI = { "@xmlns:xsi": "http://www.w3.org/2001/XMLSchema-instance" };

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketAcl.html */
export const BUCKET_ACL: Setting = {
  GetBucketAcl: getWith((bucket, call) => describe(bucket.acl, bucket.owner, bucket, call)),
  async PutBucketAcl(call) {
    const { operation, services: { store } } = call;
    const bucket = await requireAvailableBucket(store, operation.bucket);
    await store.updateBucket(bucket.name, { acl: await acceptAcl(call, bucket, bucket.owner) });
    return new Reply(null);
  },
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutObjectAcl.html */
export const OBJECT_ACL: ObjectSetting = {
  async GetObjectAcl(call) {
    const { operation, services: { store } } = call;
    const bucket = await requireAvailableBucket(store, operation.bucket);
    const info = await store.head(operation);
    const owner = ownerOfObject(bucket, info.meta);
    return xmlReply(describe(info.meta.acl, owner, bucket, call), versionHeader(info));
  },
  async PutObjectAcl(call) {
    const { operation, services: { store } } = call;
    const bucket = await requireAvailableBucket(store, operation.bucket);
    const { meta } = await store.head(operation).catch(rethrowForDeleteMarker);
    const acl = await acceptAcl(call, bucket, ownerOfObject(bucket, meta));
    const info = await store.update(operation, { acl }, causeOf(call));
    return new Reply(null, { headers: versionHeader(info) });
  },
};

/**
 * Renders an ACL. If the bucket has ACLs disabled, shows a private ACL instead of the stored one.
 */
function describe(
  acl: string,
  owner: string | undefined,
  { owner: bucketOwner, settings }: BucketInfo,
  { caller }: Call,
): Xml {
  const isInForce = settings?.ownership !== "BucketOwnerEnforced";
  const grants = grantsOf(isInForce ? acl : "private", { owner, bucketOwner });
  const Grant = grants.map(({ grantee, permission }) => ({
    Grantee: GROUPS.includes(grantee)
      ? { ...XSI, "@xsi:type": "Group", URI: grantee }
      : { ...XSI, "@xsi:type": "CanonicalUser", ...ownerMembers(unlessAnonymous(caller, grantee)) },
    Permission: permission,
  }));
  const Owner = ownerMembers(unlessAnonymous(caller, owner));
  return xmlDocument("AccessControlPolicy", { Owner, AccessControlList: { Grant } });
}

/** Returns the requested ACL, once it is authorized and acceptable for the bucket. */
async function acceptAcl(call: Call, bucket: BucketInfo, owner?: string): Promise<string> {
  const acl = await chooseAcl(call, bucket, owner);
  await authorizeBody(call, { acl });
  requireAcceptable(acl, bucket, call.services.keyring);
  return acl;
}

/** Reads the ACL to store from the headers or the body. S3 requires exactly one of the two. */
async function chooseAcl(
  { request, payload, services }: Call,
  { settings }: BucketInfo,
  owner: string | undefined,
): Promise<string> {
  const named = findAcl(request.headers);
  const body = payload.present ? await readSmallBody(payload) : new Uint8Array(0);
  if (named === undefined && body.length === 0) {
    throw new S3Error("MissingSecurityHeader", {
      message: "Specify an ACL with x-amz-acl, grant headers or an AccessControlPolicy body.",
    });
  }
  if (followsMinio(settings, services.replacesMinio)) {
    if (named === undefined ? isPrivateForMinio(body) : named === "private") return "private";
    throw aclsNotImplemented();
  }
  if (named === undefined) return parseAclDocument(body, owner);
  if (body.length === 0) return named;
  throw invalidRequest("Specifying both an ACL by header and an ACL body is not allowed.");
}

/**
 * Parses an AccessControlPolicy into the stored form. Throws AccessDenied if it names a different
 * owner, and MalformedACLError or a more specific error for invalid grants.
 */
function parseAclDocument(bytes: Uint8Array, owner: string | undefined): string {
  const root = parseXml(bytes, "AccessControlPolicy").withoutUnknown(
    ["Owner", "AccessControlList"],
    {
      nested: {
        AccessControlList: ["Grant"],
        Grant: ["Grantee", "Permission"],
        Grantee: ["ID", "DisplayName", "URI", "EmailAddress"],
      },
    },
  );
  const named = root.find("Owner");
  const list = root.find("AccessControlList");
  if (named === undefined || list === undefined) throw new S3Error("MalformedACLError");
  if ((named.findText("ID") ?? "") !== (owner ?? "")) {
    throw accessDenied("An ACL cannot change the owner.");
  }
  return storedGrants(list.children.map(parseGrant));
}

/** Returns whether the first permission is FULL_CONTROL. MinIO ignores the rest of a document. */
function isPrivateForMinio(bytes: Uint8Array): boolean {
  const list = parseXml(bytes, "AccessControlPolicy").find("AccessControlList");
  return list?.all("Grant")[0]?.findText("Permission") === "FULL_CONTROL";
}

function parseGrant(element: XmlElement): Grant {
  const grantee = element.find("Grantee");
  const permission = PERMISSIONS.find((name) => name === element.findText("Permission")?.trim());
  if (grantee === undefined || permission === undefined) throw new S3Error("MalformedACLError");
  return { grantee: parseGrantee(grantee), permission };
}

function parseGrantee(element: XmlElement): string {
  if (element.findValue("EmailAddress") !== undefined) throw emailGrantee();
  const id = element.findText("ID");
  const uri = element.findValue("URI");
  if (uri === undefined ? id === undefined : id?.trim()) throw new S3Error("MalformedACLError");
  return uri === undefined ? (id ?? "").trim() : checkGroup(uri);
}
