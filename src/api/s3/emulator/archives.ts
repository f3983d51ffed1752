/** The archive storage classes of `zs3 localstack`, from which a restore completes immediately. */

import { S3Error } from "../../../base/errors.ts";
import type { HeaderMap } from "../../../base/http/incoming_request.ts";
import { DAY_MS } from "../../../base/quantities.ts";
import type { ObjectMeta } from "../../../store/object_store.ts";
import { readSmallBody } from "../../auth/body/payload.ts";
import { type EmulatorContext, isEmulator } from "../../protocol/emulator.ts";
import { formatHttpDate } from "../../protocol/http_date.ts";
import { Reply } from "../../protocol/reply.ts";
import { malformed, parseXml } from "../../protocol/xml_reader.ts";
import type { ObjectHandler } from "../call.ts";
import { STORAGE_CLASS_HEADER, storageClassOf } from "../objects/object_meta.ts";

export const RESTORE_HEADER = "x-amz-restore";
const CLASSES: readonly string[] = ["GLACIER", "DEEP_ARCHIVE"];

/** Records the archive class that the headers request. Any other server stores it as STANDARD. */
export function withArchiveClass<Meta extends Pick<ObjectMeta, "headers">>(
  meta: Meta,
  headers: HeaderMap,
  services: EmulatorContext,
): Meta {
  const name = headers.get(STORAGE_CLASS_HEADER) ?? "";
  if (!isEmulator(services) || !CLASSES.includes(name)) return meta;
  return { ...meta, headers: { ...meta.headers, [STORAGE_CLASS_HEADER]: name } };
}

/** Throws InvalidObjectState if the object must be restored before it is read. */
export function refuseArchived(meta: ObjectMeta, services: EmulatorContext): void {
  if (!isEmulator(services) || RESTORE_HEADER in meta.headers) return;
  if (CLASSES.includes(storageClassOf(meta))) throw invalidState(meta);
}

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_RestoreObject.html */
export const restoreObject: ObjectHandler = async ({ operation, payload, services }) => {
  const days = parseXml(await readSmallBody(payload), "RestoreRequest").findValue("Days") ?? "";
  if (!/^[1-9]\d{0,4}$/.test(days)) throw malformed("Days must be a positive number of days.");
  const { meta } = await services.store.head(operation);
  if (!CLASSES.includes(storageClassOf(meta))) throw invalidState(meta);
  const expiry = formatHttpDate((Math.ceil(services.clock.now() / DAY_MS) + Number(days)) * DAY_MS);
  const headers = { [RESTORE_HEADER]: `ongoing-request="false", expiry-date="${expiry}"` };
  await services.store.update(operation, { headers });
  return new Reply(null, { status: RESTORE_HEADER in meta.headers ? 200 : 202 });
};

function invalidState(meta: ObjectMeta): S3Error {
  return new S3Error("InvalidObjectState", { details: { StorageClass: storageClassOf(meta) } });
}
