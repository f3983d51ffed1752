/** The differences between the protocols of build tools, and the rules that they share. */

import { STATUS_CODE } from "@std/http/status";
import type { S3Error, S3ErrorCode } from "../../base/errors.ts";
import type { BodyMemory } from "../admission/body_memory.ts";
import type { Payload } from "../auth/body/payload.ts";
import type { Reply } from "../protocol/reply.ts";
import type { ObjectCall, ObjectHandler } from "../s3/call.ts";

/** An operation that has no counterpart in S3. Its handler authorizes the caller. */
export interface OwnOperation {
  readonly name: string;
  readonly handler: ObjectHandler;
}

/** The ways in which a tool's requests differ from GET, HEAD, PUT and DELETE of an object. */
export interface Protocol {
  /** The pattern of the protocol's keys. */
  readonly keys: RegExp;
  /** The query parameters that clients send and that have no effect. Others are refused. */
  readonly ignoredParameters?: readonly string[];
  /** The statuses that replace those of S3 and of `SHARED_STATUSES`. */
  readonly statuses?: Statuses;
  findOwnOperation?(method: string, key: string): OwnOperation | undefined;
  /** Adds the S3 headers that express the protocol's rules for a PUT. */
  prepareWrite?(headers: Map<string, string>, key: string): void;
  /** Runs before an authorized PUT. Returns the payload to store. */
  checkWrite?(call: ObjectCall): Payload | Promise<Payload>;
  /** Runs before an authorized GET or HEAD. Throws NoSuchKey if the entry must not be served. */
  checkRead?(call: ObjectCall, memory: BodyMemory): Promise<void>;
  /** The request headers that are stored with an entry and returned with it. */
  readonly storedHeaders?: readonly string[];
  /** Formats the body of an error, which is plain text by default. */
  formatError?(error: S3Error, status: number): Pick<Reply, "body" | "headers">;
}

export type Statuses = Partial<Record<S3ErrorCode, number>>;

/** Returns one status for all the errors that mean that the cache has no space for an entry. */
export function withoutSpace(status: number): Statuses {
  return { EntityTooLarge: status, StorageFull: status, XMinioAdminBucketQuotaExceeded: status };
}

export const SHARED_STATUSES: Statuses = {
  // RFC 9110 requires `WWW-Authenticate` with a 401. It is omitted, because a browser would ask for
  // the token and then attach it to other sites' requests. Build tools need no challenge.
  InvalidAccessKeyId: STATUS_CODE.Unauthorized,
  InvalidToken: STATUS_CODE.Unauthorized,
  SignatureDoesNotMatch: STATUS_CODE.Unauthorized,
  ...withoutSpace(STATUS_CODE.ContentTooLarge),
};
