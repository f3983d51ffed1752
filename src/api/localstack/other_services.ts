/** Refuses calls to the AWS services that LocalStack has and zs3 lacks. */

import { notImplemented } from "../../base/errors.ts";
import { errorMessage, errorReply } from "../protocol/error_reply.ts";
import { Reply } from "../protocol/reply.ts";

/** Matches the credential scope of a signature, and captures its service. */
const SCOPE = /\/\d{8}\/[^/]*\/([a-z][\w-]{0,39})\/aws4_request/;
/** Matches the `X-Amz-Target` of a JSON call, such as `AmazonSQS.CreateQueue`. */
const TARGET = /^(?:Amazon|AWS)?([a-z][a-z0-9]{0,39})[\w.]*\.\w+$/i;
/** The services that the dispatcher of an ordinary server provides. */
export const ORDINARY_SERVICES: readonly string[] = ["s3", "iam", "sts"];

/** Returns the service for which the request is signed, or that it names. */
export function findService({ headers }: Request): string | undefined {
  const service = SCOPE.exec(headers.get("authorization") ?? "")?.[1] ??
    TARGET.exec(headers.get("x-amz-target") ?? "")?.[1]?.toLowerCase();
  return service === "trentservice" ? "kms" : service;
}

/** Returns the error in the format of the request's protocol, so that the SDK shows its message. */
export function refuseService(service: string, { method, headers }: Request): Reply {
  const remedy = service === "sqs"
    ? "Run a queue service such as ElasticMQ, and set ZS3_SQS_ENDPOINT to its URL."
    : "Send this call to another emulator.";
  const error = notImplemented(`zs3 provides S3, but not the service ${service}. ${remedy}`);
  if (headers.get("content-type")?.startsWith("application/x-www-form-urlencoded")) {
    return errorReply(error, { id: "", method, resource: "/", isAction: true });
  }
  return jsonError(501, error.code, errorMessage(error), method);
}

/** Returns an error in AWS's JSON protocol. */
export function jsonError(status: number, code: string, message: string, method = "POST"): Reply {
  return new Reply(method === "HEAD" ? null : JSON.stringify({ __type: code, message }), {
    status,
    headers: { "content-type": "application/json", "x-amzn-errortype": code },
  });
}
