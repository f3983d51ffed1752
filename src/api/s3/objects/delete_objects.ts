/**
 * DeleteObject and DeleteObjects: remove objects or versions, or add delete markers in a versioned
 * bucket. In a batch, a failure is reported per key and does not affect the other keys.
 */

import { allSettled, pollIfDue, TimeSlice } from "../../../base/async/concurrency.ts";
import {
  type BucketCall,
  type BucketHandler,
  causeOf,
  type ObjectCall,
  type ObjectHandler,
} from "../call.ts";
import { readSmallBody } from "../../auth/body/payload.ts";
import { invalidArgument, S3Error } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import { scaleToBudget } from "../../../base/memory.ts";
import { withStoredKey } from "../../../store/minio_origin.ts";
import { publicVersionId } from "../../../store/version_id.ts";
import { findObject } from "../../../store/find_object.ts";
import { UNKNOWN } from "../../access/policy/facts.ts";
import { parseCopySource } from "../../protocol/headers/copy_source.ts";
import { checkKey } from "../../../store/names.ts";
import { authorizeDeletion, authorizeWrite, mayBypassGovernance } from "../authorize.ts";
import { deleteCondition, findDeleteCondition } from "./conditions.ts";
import { errorMessage } from "../../protocol/error_reply.ts";
import { type DeletedKey, noContent } from "../../protocol/reply.ts";
import { checkVersionId } from "../../protocol/headers/version_id.ts";
import { element, type Xml, xmlDocument, xmlReply } from "../../protocol/xml.ts";
import { malformed, parseXml, type XmlElement } from "../../protocol/xml_reader.ts";
import { BATCH_WEIGHT_MAX, weighKey } from "./key_weight.ts";
import { versionHeader } from "./object_headers.ts";
import { isTolerant } from "../../protocol/tolerance.ts";
import { checkBlankVersion } from "../blank_version.ts";

/** Concurrent deletions per request. More would make V8's young generation grow within a second. */
const PARALLEL_DELETES_MAX = 128;
const MOVED_TO = "x-zs3-moved-to";

/** One unvalidated `Object` element. An invalid value fails only this key, not the request. */
interface Deletion {
  readonly key: string;
  readonly versionId: string | undefined;
  readonly etag: string | undefined;
  readonly size: string | undefined;
  readonly modified: string | undefined;
}

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_DeleteObject.html */
export const deleteObject: ObjectHandler = async (call) => {
  const { operation, request, services: { store } } = call;
  const requested = findDeleteCondition(request.headers, isTolerant(call.services));
  const condition = await mayBypassGovernance(call, operation)
    ? { ...requested, mayBypassGovernance: true }
    : requested;
  const move = request.headers.has(MOVED_TO) && { movedTo: await requireDestination(call) };
  const deletion = await store.delete(operation, condition, { ...causeOf(call), ...move });
  const marker = deletion.isMarker && { "x-amz-delete-marker": "true" };
  return noContent({ ...versionHeader(deletion), ...marker });
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_DeleteObjects.html */
export const deleteObjects: BucketHandler = async (call) => {
  const { isQuiet, objects } = parseDeletions(await readSmallBody(call.payload));
  const asking = { ...call, turn: new TimeSlice() };
  const results: Result[] = [];
  for (const batch of splitDeletions(objects)) {
    if (results.length > 0) await pollIfDue();
    results.push(...await allSettled(batch.map((deletion) => deleteOne(asking, deletion))));
  }
  const reported = results.filter(({ error }) => error !== undefined || !isQuiet);
  const reply = xmlReply(xmlDocument("DeleteResult", reported.map(({ xml }) => xml)));
  reply.deleted = results;
  return reply;
};

/**
 * Returns the `BUCKET/KEY` of the copy that makes this deletion a move. The copy must exist and be
 * writable, so that the header withholds only what a real move could.
 */
async function requireDestination(call: ObjectCall): Promise<string> {
  const { operation, request, services: { store } } = call;
  const { bucket, key, versionId } = parseCopySource(request.headers.get(MOVED_TO) ?? "", MOVED_TO);
  await authorizeWrite(call, { bucket, key }, UNKNOWN);
  const isOther = bucket !== operation.bucket || key !== operation.key;
  const isCurrent = (versionId ?? operation.versionId) === undefined;
  if (isOther && isCurrent && await findObject(store, { bucket, key })) return `${bucket}/${key}`;
  throw invalidArgument(
    `${MOVED_TO} must name another object that exists, and cannot be used with a version id.`,
    MOVED_TO,
  );
}

function* splitDeletions(objects: readonly Deletion[]): Generator<Deletion[]> {
  const size = Math.min(PARALLEL_DELETES_MAX, scaleToBudget(PARALLEL_DELETES_MAX));
  const batch: Deletion[] = [];
  let weight = 0;
  for (const deletion of objects) {
    weight += weighKey(deletion.key.slice(0, LIMITS.keyBytesMax));
    if (batch.push(deletion) < size && weight < BATCH_WEIGHT_MAX) continue;
    yield batch.splice(0);
    weight = 0;
  }
  if (batch.length > 0) yield batch;
}

interface Result extends DeletedKey {
  readonly xml: Xml;
}

async function deleteOne(call: BucketCall, deletion: Deletion): Promise<Result> {
  const { operation: { bucket }, services: { store } } = call;
  const { key, versionId } = deletion;
  const names = { Key: key, VersionId: versionId || undefined };
  try {
    checkKey(key);
    const named = { bucket, key, versionId: checkVersionId(versionId || undefined) };
    const target = withStoredKey(store, named);
    await authorizeDeletion(call, target);
    if (versionId === "") await checkBlankVersion(call.services, bucket, "DELETE", target.key);
    const bypass = await mayBypassGovernance(call, target) && { mayBypassGovernance: true };
    const condition = { ...bypass, ...deleteCondition(deletion) };
    const deleted = await store.delete(target, condition, causeOf(call));
    const shownId = deleted.versionId && publicVersionId(deleted.versionId);
    const marker = deleted.isMarker ? { DeleteMarker: true, DeleteMarkerVersionId: shownId } : {};
    return { key, xml: element("Deleted", names, marker) };
  } catch (error) {
    // A missing bucket or an internal fault fails the whole request instead of this key.
    if (!(error instanceof S3Error) || error.code === "NoSuchBucket") throw error;
    const reason = { Code: error.code, Message: errorMessage(error) };
    return { key, error, xml: element("Error", names, reason) };
  }
}

function parseDeletions(bytes: Uint8Array): { isQuiet: boolean; objects: Deletion[] } {
  const root = parseXml(bytes, "Delete").withoutUnknown(["Object", "Quiet"], {
    nested: { Object: ["Key", "VersionId", "ETag", "LastModifiedTime", "Size"] },
    reserved: ["IfMatch", "Version"],
  });
  const objects = root.parseAll("Object", LIMITS.deleteKeysMax, parseDeletion);
  return { isQuiet: root.findValue("Quiet")?.toLowerCase() === "true", objects };
}

function parseDeletion(object: XmlElement): Deletion {
  const key = object.findText("Key");
  if (key === undefined) throw malformed("An Object must hold a Key.");
  return {
    key,
    versionId: object.findText("VersionId")?.trim(),
    // As in the headers, a blank condition is not an absent one.
    etag: object.findText("ETag"),
    size: object.findText("Size"),
    modified: object.findText("LastModifiedTime"),
  };
}
