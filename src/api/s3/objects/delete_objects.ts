/**
 * DeleteObjects: deletes a batch of keys. A failure is reported per key and does not affect the
 * other keys.
 */

import { TimeSlice } from "../../../base/async/concurrency.ts";
import { type Call, causeOf, type Handler } from "../call.ts";
import { readSmallBody } from "../../auth/body/payload.ts";
import { S3Error } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import { scaleToBudget } from "../../../base/memory.ts";
import { withStoredKey } from "../../../store/minio_origin.ts";
import { publicVersionId } from "../../../store/version_id.ts";
import { checkKey } from "../../../store/names.ts";
import type { VersionAddress, WriteCondition } from "../../../store/object_store.ts";
import { authorizeDeletion, mayBypassGovernance } from "../authorize.ts";
import { deleteCondition } from "./conditions.ts";
import { errorMessage } from "../../protocol/error_reply.ts";
import type { BucketOperation } from "../../protocol/operation.ts";
import type { DeletedKey } from "../../protocol/reply.ts";
import { checkVersionId } from "../../protocol/headers/version_id.ts";
import { group, leaf, optionalLeaf, type Xml, xmlDocument, xmlReply } from "../../protocol/xml.ts";
import {
  allowChildren,
  findText,
  malformed,
  parseXml,
  type XmlElement,
} from "../../protocol/xml_reader.ts";

/** Concurrent deletions per request. More would make V8's young generation grow within a second. */
const PARALLEL_DELETES_MAX = 128;

/** One unvalidated `Object` element. An invalid value fails only this key, not the request. */
interface Deletion {
  readonly key: string;
  readonly versionId: string | undefined;
  readonly etag: string | undefined;
  readonly size: string | undefined;
  readonly modified: string | undefined;
}

interface Deletions {
  readonly isQuiet: boolean;
  readonly objects: readonly Deletion[];
}

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_DeleteObjects.html */
export const deleteObjects: Handler<BucketOperation> = async (call) => {
  const { payload } = call;
  const { isQuiet, objects } = parseDeletions(await readSmallBody(payload));
  const asking = { ...call, turn: new TimeSlice() };
  const confirm = async (target: VersionAddress): Promise<WriteCondition> => {
    await authorizeDeletion(asking, target);
    return await mayBypassGovernance(asking, target) ? { mayBypassGovernance: true } : {};
  };
  const results = await mapBounded(
    objects,
    (deletion) => deleteOne(call, deletion, confirm),
  );
  const reported = results.filter(({ error }) => error !== undefined || !isQuiet);
  const reply = xmlReply(xmlDocument("DeleteResult", reported.map(({ element }) => element)));
  reply.deleted = results;
  return reply;
};

interface Result extends DeletedKey {
  readonly element: Xml;
}

async function deleteOne(
  call: Call<BucketOperation>,
  deletion: Deletion,
  confirm: (target: VersionAddress) => Promise<WriteCondition>,
): Promise<Result> {
  const { operation: { bucket }, services: { store } } = call;
  const { key, versionId } = deletion;
  const names = [leaf("Key", key), optionalLeaf("VersionId", versionId)];
  try {
    checkKey(key);
    const target = withStoredKey(store, { bucket, key, versionId: checkVersionId(versionId) });
    const condition = { ...await confirm(target), ...deleteCondition(deletion) };
    const { isMarker, versionId: markerId } = await store.delete(
      target,
      condition,
      causeOf(call),
    );
    const shownId = markerId && publicVersionId(markerId);
    const marker = [leaf("DeleteMarker", true), optionalLeaf("DeleteMarkerVersionId", shownId)];
    return { key, element: group("Deleted", [...names, ...(isMarker ? marker : [])]) };
  } catch (error) {
    // A missing bucket or an internal fault fails the whole request instead of this key.
    if (!(error instanceof S3Error) || error.code === "NoSuchBucket") throw error;
    const reason = [leaf("Code", error.code), leaf("Message", errorMessage(error))];
    return { key, error, element: group("Error", [...names, ...reason]) };
  }
}

function parseDeletions(bytes: Uint8Array): Deletions {
  const root = parseXml(bytes, "Delete");
  allowChildren(root, ["Object", "Quiet"]);
  const objects = root.children.filter((child) => child.name === "Object").map(parseDeletion);
  if (objects.length === 0 || objects.length > LIMITS.deleteKeysMax) {
    throw malformed(`Delete must hold 1 to ${LIMITS.deleteKeysMax} Objects.`);
  }
  return { isQuiet: findText(root, "Quiet")?.trim().toLowerCase() === "true", objects };
}

function parseDeletion(element: XmlElement): Deletion {
  allowChildren(element, ["Key", "VersionId", "ETag", "LastModifiedTime", "Size"]);
  const key = findText(element, "Key");
  if (key === undefined) throw malformed("An Object must hold a Key.");
  return {
    key,
    versionId: findText(element, "VersionId"),
    etag: findText(element, "ETag"),
    size: findText(element, "Size"),
    modified: findText(element, "LastModifiedTime"),
  };
}

/** Maps the items in batches of concurrent calls, preserving order. */
async function mapBounded<T, R>(
  items: readonly T[],
  map: (item: T) => Promise<R>,
): Promise<R[]> {
  const results: R[] = [];
  const size = Math.min(PARALLEL_DELETES_MAX, scaleToBudget(PARALLEL_DELETES_MAX));
  for (let start = 0; start < items.length; start += size) {
    const batch = items.slice(start, start + size);
    results.push(...await Promise.all(batch.map(map)));
  }
  return results;
}
