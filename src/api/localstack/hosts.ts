/** Recognizes the host names with which LocalStack's clients address S3, in any region. */

import { authorityOf } from "../../base/http/incoming_request.ts";
import { hostOf, isPublicName } from "../../base/http/this_machine.ts";

const REGION = String.raw`[a-z]{2}(?:-[a-z]+)+-\d`;
/** Matches `[BUCKET.]s3[.REGION].NAME`, and captures the part from `s3` on, and NAME. */
const S3_HOST = new RegExp(
  String.raw`^(?:.+\.)?(s3(?:-accelerate|-fips)?(?:\.dualstack)?(?:[.-]${REGION})?\.(.+))$`,
);
/** Matches AWS's names for IAM, KMS, SQS and STS. */
const AWS_ACTIONS = new RegExp(
  String.raw`^(?:iam|kms|sqs|sts)(?:\.${REGION})?\.amazonaws\.com(?:\.cn)?$`,
);
const AWS = /^amazonaws\.com(?:\.cn)?$/;

/**
 * Returns `domains`, together with the S3 domain that the request's host name implies.
 *
 * A client that uses the server as an HTTP proxy, as LocalStack's .NET client does, sends AWS's own
 * host names. They are safe from DNS rebinding, because only AWS decides their addresses.
 */
export function withImpliedDomain(
  domains: readonly string[],
  request: Pick<Request, "headers" | "url">,
): readonly string[] {
  const host = hostOf(authorityOf(request)).toLowerCase();
  if (AWS_ACTIONS.test(host)) return [...domains, host];
  const [, domain, name = ""] = S3_HOST.exec(host) ?? [];
  if (domain === undefined) return domains;
  const isOwn = AWS.test(name) || !isPublicName(domain) || domains.includes(`s3.${name}`);
  return isOwn ? [...domains, domain] : domains;
}
