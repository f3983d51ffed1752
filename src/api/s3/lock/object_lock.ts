/**
 * GetObjectRetention, PutObjectRetention, GetObjectLegalHold and PutObjectLegalHold. Locks are
 * enforced in store/rules/object_lock.ts.
 */

import { readSmallBody } from "../../auth/body/payload.ts";
import { S3Error } from "../../../base/errors.ts";
import { objectLockDisabled } from "../../../store/rules/object_lock.ts";
import type { LockPatch, ObjectLock } from "../../../store/object_store.ts";
import { authorizeBody, mayBypassGovernance } from "../authorize.ts";
import { Reply } from "../../protocol/reply.ts";
import { xmlDocument, xmlReply } from "../../protocol/xml.ts";
import { malformed, parseXml } from "../../protocol/xml_reader.ts";
import { parseHold, parseRetention, reportedLock } from "../../protocol/headers/lock_headers.ts";
import { versionHeader } from "../objects/object_headers.ts";
import type { ObjectCall, ObjectSetting } from "../call.ts";
import { isTolerant } from "../../protocol/tolerance.ts";

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutObjectRetention.html */
export const RETENTION: ObjectSetting = {
  async GetObjectRetention(call) {
    const { retention } = await findLock(call);
    if (retention === undefined) throw new S3Error("NoSuchObjectLockConfiguration");
    const RetainUntilDate = new Date(retention.untilMs).toISOString();
    return xmlReply(xmlDocument("Retention", { Mode: retention.mode, RetainUntilDate }));
  },
  async PutObjectRetention(call) {
    const root = parseXml(await readSmallBody(call.payload), "Retention");
    root.allow("Mode", "RetainUntilDate");
    const mode = root.findText("Mode");
    const until = root.findText("RetainUntilDate");
    const isRemoval = mode === undefined && until === undefined;
    const retention = isRemoval ? null : parseRetention(wordOf(mode, call), until?.trim());
    if (retention === undefined) throw malformed("A Retention needs Mode and RetainUntilDate.");
    const written = { lock: retention === null ? {} : { retention } };
    await authorizeBody(call, written);
    return await update(call, {
      retention,
      mayBypassGovernance: await mayBypassGovernance(call, call.operation, written),
    });
  },
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutObjectLegalHold.html */
export const LEGAL_HOLD: ObjectSetting = {
  async GetObjectLegalHold(call) {
    const { isHeld } = await findLock(call);
    if (isHeld === undefined) throw new S3Error("NoSuchObjectLockConfiguration");
    return xmlReply(xmlDocument("LegalHold", { Status: isHeld ? "ON" : "OFF" }));
  },
  async PutObjectLegalHold(call) {
    const root = parseXml(await readSmallBody(call.payload), "LegalHold");
    const isHeld = parseHold(wordOf(root.findText("Status"), call));
    if (isHeld === undefined) throw malformed("The Status of a LegalHold is ON or OFF.");
    await authorizeBody(call, { lock: { isHeld } });
    return await update(call, { isHeld });
  },
};

function wordOf(text: string | undefined, { services }: ObjectCall): string | undefined {
  return isTolerant(services) ? text?.trim().toUpperCase() : text?.trim();
}

async function findLock({ operation, services: { store } }: ObjectCall): Promise<ObjectLock> {
  const { meta } = await store.head(operation);
  const lock = reportedLock(meta);
  if (lock !== undefined) return lock;
  const bucket = await store.findBucket(operation.bucket);
  if (bucket?.settings?.lock !== undefined) return {};
  throw objectLockDisabled();
}

async function update(call: ObjectCall, lock: LockPatch): Promise<Reply> {
  const info = await call.services.store.update(call.operation, { lock });
  return new Reply(null, { headers: versionHeader(info) });
}
