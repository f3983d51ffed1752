/**
 * GetObjectRetention, PutObjectRetention, GetObjectLegalHold and PutObjectLegalHold. Locks are
 * enforced in store/rules/object_lock.ts.
 */

import { readSmallBody } from "../../auth/body/payload.ts";
import { S3Error } from "../../../base/errors.ts";
import { objectLockDisabled } from "../../../store/rules/object_lock.ts";
import type { LockPatch, ObjectLock } from "../../../store/object_store.ts";
import { authorizeBody, mayBypassGovernance } from "../authorize.ts";
import type { Call, Handler } from "../call.ts";
import type { ObjectOperation } from "../../protocol/operation.ts";
import { Reply } from "../../protocol/reply.ts";
import { leaf, xmlDocument, xmlReply } from "../../protocol/xml.ts";
import { allowChildren, findText, malformed, parseXml } from "../../protocol/xml_reader.ts";
import { parseHold, parseRetention } from "../../protocol/headers/lock_headers.ts";
import { versionHeader } from "../objects/object_headers.ts";

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetObjectRetention.html */
export const getObjectRetention: Handler<ObjectOperation> = async (call) => {
  const { retention } = await findLock(call);
  if (retention === undefined) throw noLock();
  return xmlReply(xmlDocument("Retention", [
    leaf("Mode", retention.mode),
    leaf("RetainUntilDate", new Date(retention.untilMs).toISOString()),
  ]));
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutObjectRetention.html */
export const putObjectRetention: Handler<ObjectOperation> = async (call) => {
  const root = parseXml(await readSmallBody(call.payload), "Retention");
  allowChildren(root, ["Mode", "RetainUntilDate"]);
  const [mode, until] = [findText(root, "Mode"), findText(root, "RetainUntilDate")];
  const isRemoval = mode === undefined && until === undefined;
  const retention = isRemoval ? null : parseRetention(mode?.trim(), until?.trim());
  if (retention === undefined) throw malformed("A Retention needs Mode and RetainUntilDate.");
  const written = { lock: retention === null ? {} : { retention } };
  await authorizeBody(call, written);
  return await update(call, {
    retention,
    mayBypassGovernance: await mayBypassGovernance(call, call.operation, written),
  });
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetObjectLegalHold.html */
export const getObjectLegalHold: Handler<ObjectOperation> = async (call) => {
  const { isHeld } = await findLock(call);
  if (isHeld === undefined) throw noLock();
  return xmlReply(xmlDocument("LegalHold", [leaf("Status", isHeld ? "ON" : "OFF")]));
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutObjectLegalHold.html */
export const putObjectLegalHold: Handler<ObjectOperation> = async (call) => {
  const root = parseXml(await readSmallBody(call.payload), "LegalHold");
  const isHeld = parseHold(findText(root, "Status")?.trim());
  if (isHeld === undefined) throw malformed("The Status of a LegalHold is ON or OFF.");
  await authorizeBody(call, { lock: { isHeld } });
  return await update(call, { isHeld });
};

async function findLock(
  { operation, services: { store } }: Call<ObjectOperation>,
): Promise<ObjectLock> {
  const { meta } = await store.head(operation);
  if (meta.lock !== undefined) return meta.lock;
  if ((await store.findBucket(operation.bucket))?.settings?.lock !== undefined) throw noLock();
  throw objectLockDisabled();
}

async function update(call: Call<ObjectOperation>, lock: LockPatch): Promise<Reply> {
  const info = await call.services.store.update(call.operation, { lock });
  return new Reply(null, { headers: versionHeader(info) });
}

function noLock(): S3Error {
  return new S3Error("NoSuchObjectLockConfiguration");
}
