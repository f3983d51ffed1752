/**
 * Extra log lines for objects that a request accesses without naming them in its URL: the source of
 * a copy, and the keys in the body of DeleteObjects.
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/LogFormat.html#AdditionalLoggingforCopyOperations
 */

import { S3Error, unlessThrown } from "../../../base/errors.ts";
import { statusOf } from "../../protocol/error_reply.ts";
import { parseCopySource } from "../../protocol/headers/copy_source.ts";
import type { DeletedKey } from "../../protocol/reply.ts";
import type { Access } from "./access_line.ts";

export type CompletedAccess = Omit<Access, "owner" | "region" | "totalMs">;

export interface Details {
  /** The value of the `x-amz-copy-source` header. */
  readonly copySource?: string | undefined;
  readonly deleted?: readonly DeletedKey[] | undefined;
}

const READS: ReadonlyMap<string | undefined, string> = new Map([
  ["CopyObject", "ReadForCopy"],
  ["UploadPartCopy", "ReadForPartCopy"],
]);

/** Returns the access that reads a copy's source, or undefined if the request is not a copy. */
export function findCopiedRead(
  access: CompletedAccess,
  { copySource }: Details,
): CompletedAccess | undefined {
  const operation = READS.get(access.record.operation);
  if (operation === undefined) return undefined;
  const target = unlessThrown(S3Error, () => parseCopySource(copySource ?? ""));
  if (target === undefined) return undefined;
  const { bucket, key } = target;
  const versionId = access.replyHeaders["x-amz-copy-source-version-id"];
  return {
    ...implied(access, { operation, bucket, key }),
    replyHeaders: versionId === undefined ? {} : { "x-amz-version-id": versionId },
  };
}

export function* deletionsOf(
  access: CompletedAccess,
  { deleted = [] }: Details,
): Generator<CompletedAccess> {
  for (const { key, error } of deleted) {
    const status = error === undefined ? 204 : statusOf(error);
    yield implied(access, { operation: "DeletedKey", key, status, errorCode: error?.code });
  }
}

/**
 * Derives an implied access from a request. The URL is omitted so that the source bucket's log does
 * not reveal the destination of a copy.
 */
function implied(
  { record, request: { headers } }: CompletedAccess,
  changed: Partial<CompletedAccess["record"]>,
): CompletedAccess {
  return {
    record: { ...record, sentBytes: undefined, receivedBytes: undefined, ...changed },
    request: { url: undefined, headers },
    replyHeaders: {},
  };
}
