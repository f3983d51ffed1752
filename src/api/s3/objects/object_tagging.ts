/**
 * GetObjectTagging, PutObjectTagging and DeleteObjectTagging. Changing the tags does not change the
 * object's data or modification time.
 */

import { causeOf, type Handler } from "../call.ts";
import { readSmallBody } from "../../auth/body/payload.ts";
import { LIMITS } from "../../../base/limits.ts";
import { authorizeBody } from "../authorize.ts";
import { versionHeader } from "./object_headers.ts";
import type { ObjectOperation } from "../../protocol/operation.ts";
import { noContent, Reply } from "../../protocol/reply.ts";
import { parseTaggingXml, taggingDocument } from "../../protocol/headers/tags.ts";
import { xmlReply } from "../../protocol/xml.ts";
import { S3Error } from "../../../base/errors.ts";

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetObjectTagging.html */
export const getObjectTagging: Handler<ObjectOperation> = async (call) => {
  const info = await refuseDeleteMarker(call.services.store.head(call.operation));
  return xmlReply(taggingDocument(info.meta.tags), versionHeader(info));
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutObjectTagging.html */
export const putObjectTagging: Handler<ObjectOperation> = async (call) => {
  const body = await readSmallBody(call.payload);
  const tags = parseTaggingXml(body, LIMITS.objectTagsMax);
  await authorizeBody(call, { tags });
  const info = await refuseDeleteMarker(
    call.services.store.update(call.operation, { tags }, causeOf(call)),
  );
  return new Reply(null, { headers: versionHeader(info) });
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_DeleteObjectTagging.html */
export const deleteObjectTagging: Handler<ObjectOperation> = async (call) => {
  const info = await refuseDeleteMarker(
    call.services.store.update(call.operation, { tags: {} }, causeOf(call)),
  );
  return noContent(versionHeader(info));
};

/**
 * Awaits an operation on an object's tags or ACL. If the current version is a delete marker, S3
 * answers these operations with MethodNotAllowed instead of NoSuchKey.
 */
export async function refuseDeleteMarker<T>(operation: Promise<T>): Promise<T> {
  try {
    return await operation;
  } catch (error) {
    if (!(error instanceof S3Error) || error.deleteMarker === undefined) throw error;
    const { deleteMarker } = error;
    throw new S3Error("MethodNotAllowed", {
      deleteMarker,
      details: { ResourceType: "DeleteMarker" },
    });
  }
}
