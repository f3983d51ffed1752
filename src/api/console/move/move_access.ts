/**
 * Authorizes each step of a move as the S3 request that it stands for. Nothing is decided in
 * advance, so a change of the caller's permissions applies to the next key.
 */

import { TimeSlice } from "../../../base/async/concurrency.ts";
import { accessDenied, ignoreCodes, S3Error } from "../../../base/errors.ts";
import { type IncomingRequest, openIncomingRequest } from "../../../base/http/incoming_request.ts";
import { LIMITS } from "../../../base/limits.ts";
import type { Cause, KeyAddress, ObjectInfo } from "../../../store/object_store.ts";
import { UNKNOWN } from "../../access/policy/facts.ts";
import type { AdminRequest } from "../../admin/admin_request.ts";
import { withoutIneffective } from "../../admin/past_access.ts";
import type { Caller } from "../../auth/keyring.ts";
import { type AuthorizationContext, isAllowed } from "../../s3/access.ts";
import {
  authorizeDeletion,
  authorizeRead,
  authorizeWrite,
  mayReadTags,
} from "../../s3/authorize.ts";
import { causeOf, type Services } from "../../s3/call.ts";
import { admitObject, asCopyOf } from "../../s3/objects/rename_object.ts";

export interface MoveContext extends AuthorizationContext {
  readonly services: Services;
}

export class MoveAccess {
  readonly services: Services;
  readonly cause: Cause;
  readonly #caller: Caller;
  readonly #request: IncomingRequest;
  readonly #turn = new TimeSlice();

  constructor({ raw, requestId, progress, services }: AdminRequest, caller: Caller) {
    this.services = services;
    this.#caller = caller;
    this.#request = withoutIneffective(openIncomingRequest(raw, requestId, progress.sender));
    this.cause = causeOf({ caller, request: this.#request });
  }

  /** Returns the context for one request. Throws InvalidAccessKeyId if the caller is revoked. */
  context(): MoveContext {
    const request = { ...this.#request, effort: { left: LIMITS.policyStepsMax } };
    return { caller: this.#findCaller(), request, services: this.services, turn: this.#turn };
  }

  /** Returns the context for a copy of the object, with the headers that reproduce it. */
  contextOfCopy(object: ObjectInfo, replaced?: ObjectInfo): MoveContext {
    const context = this.context();
    const headers = new Map(context.request.headers);
    if (replaced === undefined) headers.set("if-none-match", "*");
    else headers.set("if-match", `"${replaced.etag}"`);
    return { ...context, request: asCopyOf({ ...context.request, headers }, object) };
  }

  mayList({ bucket, key }: KeyAddress): Promise<boolean> {
    const context = this.context();
    const request = { ...context.request, query: [{ name: "prefix", value: key }] };
    return isAllowed({ ...context, request }, { need: "list", actions: ["ListBucket"], bucket });
  }

  mayChangePolicy(bucket: string): Promise<boolean> {
    const actions = ["GetBucketPolicy", "PutBucketPolicy"];
    return isAllowed(this.context(), { need: "own", actions, bucket });
  }

  /** Returns whether the caller may move the folder itself, and so entries that are not objects. */
  async mayMoveFolder(from: KeyAddress, to: KeyAddress): Promise<boolean> {
    return await isPermitted(authorizeDeletion(this.context(), from)) &&
      await isPermitted(authorizeWrite(this.context(), to, UNKNOWN));
  }

  /** Throws AccessDenied unless the caller may copy the object, with the `acl`. */
  async authorizeCopy(
    object: ObjectInfo,
    to: KeyAddress,
    acl: string,
    replaced: ObjectInfo | undefined,
  ): Promise<void> {
    const { bucket, key, meta: { tags } } = object;
    const context = this.contextOfCopy(object, replaced);
    await authorizeRead(context, { bucket, key });
    if (Object.keys(tags).length > 0 && !await mayReadTags(context, { bucket, key })) {
      throw accessDenied("You may not read the tags of the source.");
    }
    await authorizeWrite(context, to, { acl, tags });
  }

  authorizeDeletion({ bucket, key }: KeyAddress): Promise<void> {
    return authorizeDeletion(this.context(), { bucket, key });
  }

  /** Throws as RenameObject does: AccessDenied, or NotImplemented if only a copy is allowed. */
  authorizeRename(object: ObjectInfo, newKey: string, replaced?: ObjectInfo): Promise<void> {
    return admitObject(this.contextOfCopy(object, replaced), object, newKey, new Map());
  }

  /** An IAM identity checks itself in each decision, but a reload replaces configured credentials. */
  #findCaller(): Caller {
    const caller = this.#caller;
    if (caller.kind === "anonymous" || caller.identity !== undefined) return caller;
    const found = this.services.identities.configured.find(caller.accessKeyId);
    if (found === undefined) throw new S3Error("InvalidAccessKeyId");
    return { ...caller, role: found.role };
  }
}

export async function isPermitted(authorization: Promise<void>): Promise<boolean> {
  const refusals = ["AccessDenied", "AccessControlListNotSupported", "NotImplemented"] as const;
  return await authorization.then(() => true, ignoreCodes(...refusals)) ?? false;
}
