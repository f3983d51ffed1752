/**
 * Transfer Acceleration and Requester Pays. zs3 has neither accelerated endpoints nor billing, but
 * stores these settings because tools set them and read them back. The only effect is that
 * Requester Pays disables anonymous access, as in S3 (see ../access.ts). Other features
 * that zs3 lacks are reported as not configured.
 */

import { readSmallBody } from "../../auth/body/payload.ts";
import { S3Error, type S3ErrorCode } from "../../../base/errors.ts";
import type { BucketSetting } from "../../../store/object_store.ts";
import type { Handler } from "../call.ts";
import type { BucketOperation } from "../../protocol/operation.ts";
import { Reply } from "../../protocol/reply.ts";
import { leaf, type Xml, xmlDocument, xmlReply } from "../../protocol/xml.ts";
import { allowChildren, findText, malformed, parseXml } from "../../protocol/xml_reader.ts";
import { notConfigured, requireBucket } from "./bucket.ts";
import { findQuery } from "../../../base/http/incoming_request.ts";

/** A setting whose document has a single element with an enumerated value. */
interface EnumSetting {
  readonly name: Extract<BucketSetting, "accelerate" | "requestPayment">;
  readonly root: string;
  readonly element: string;
  readonly values: readonly string[];
  /** The value reported if the setting was never set. Undefined gives an empty document. */
  readonly initial?: string;
}

const ACCELERATE: EnumSetting = {
  name: "accelerate",
  root: "AccelerateConfiguration",
  element: "Status",
  values: ["Enabled", "Suspended"],
};

const REQUEST_PAYMENT: EnumSetting = {
  name: "requestPayment",
  root: "RequestPaymentConfiguration",
  element: "Payer",
  values: ["BucketOwner", "Requester"],
  initial: "BucketOwner",
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetBucketAccelerateConfiguration.html */
export const getBucketAccelerate = getter(ACCELERATE);

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketAccelerateConfiguration.html */
export const putBucketAccelerate: Handler<BucketOperation> = (call) => {
  if (!call.operation.bucket.includes(".")) return put(ACCELERATE, call);
  throw new S3Error("InvalidRequest", {
    message:
      "S3 Transfer Acceleration is not supported for buckets with periods (.) in their names",
  });
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetBucketRequestPayment.html */
export const getBucketRequestPayment = getter(REQUEST_PAYMENT);

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketRequestPayment.html */
export const putBucketRequestPayment: Handler<BucketOperation> = (call) =>
  put(REQUEST_PAYMENT, call);

function getter({ name, root, element, initial }: EnumSetting): Handler<BucketOperation> {
  return async ({ operation, services }) => {
    const { settings } = await requireBucket(services.store, operation.bucket);
    const value = settings?.[name] ?? initial;
    return xmlReply(xmlDocument(root, value === undefined ? [] : [leaf(element, value)]));
  };
}

async function put(
  { name, root, element, values }: EnumSetting,
  { operation, payload, services }: Parameters<Handler<BucketOperation>>[0],
): Promise<Reply> {
  const document = parseXml(await readSmallBody(payload), root);
  allowChildren(document, [element]);
  const value = findText(document, element);
  if (value === undefined || !values.includes(value)) {
    throw malformed(`${element} must be ${values.join(" or ")}.`);
  }
  await services.store.updateBucket(operation.bucket, { settings: { [name]: value } });
  return new Reply(null);
}

/**
 * Returns a handler for reading a setting that zs3 lacks. It sends the error that S3 sends if the
 * setting was never configured. Terraform and mc read most settings after creating a bucket. The
 * sources are each operation's API reference page, and S3's actual responses.
 */
export function refuseWith(code: S3ErrorCode): Handler<BucketOperation> {
  return async ({ operation: { bucket }, services }) => {
    await requireBucket(services.store, bucket);
    throw notConfigured(code, bucket);
  };
}

export function answerWith(root: string, ...children: readonly Xml[]): Handler<BucketOperation> {
  const document = xmlDocument(root, children);
  return async ({ operation, services }) => {
    await requireBucket(services.store, operation.bucket);
    return xmlReply(document);
  };
}

/**
 * Returns a handler for a setting of which a bucket can have several, each with an id. The handler
 * returns an empty list, or throws NoSuchConfiguration if the request has an `id`.
 */
export function answerList(root: string): Handler<BucketOperation> {
  const answerNone = answerWith(root, leaf("IsTruncated", false));
  const refuseOne = refuseWith("NoSuchConfiguration");
  return (call) => findQuery(call.request, "id") === undefined ? answerNone(call) : refuseOne(call);
}
