/**
 * Recognizes an ARN that can match no resource. The ARNs of other services and partitions, and of
 * S3 features that zs3 lacks, pass, because policies are often written for AWS.
 */

/** The browser cannot import the server's constant. */
const S3_ARN = "arn:aws:s3:::";

/** Matches the start of an ARN that is meant for S3, with any region and account. */
const MEANT_FOR_S3 =
  /^arn:+(?:[a-z]*:+)?(?:s3|ss3|3s)(?![\w-]):*(?:[a-z]{2}(?:-[a-z]+)+-\d:+)?(?:\d{12}:)?/i;

/** Matches an access point, a batch job or another resource of an account, or all of them. */
const OF_ACCOUNT =
  /^arn:aws:s3:[^:/]*:[^:/]*:(?:accesspoint|access-grants|async-request|job|storage-lens|\*$)/;

const SHOWN_CHARS_MAX = 200;

/** Returns a sentence on what is wrong with the resource, or undefined if it may match. */
export function findResourceFault(resource: string): string | undefined {
  const fault = findFault(resource);
  if (fault === undefined) return undefined;
  const quote = (text: string): string => JSON.stringify(text.slice(0, SHOWN_CHARS_MAX));
  const intended = S3_ARN +
    resource.replace(MEANT_FOR_S3, "").replace(/^[^/*?$]*/, (bucket) => bucket.toLowerCase());
  const advice = MEANT_FOR_S3.test(resource) && findFault(intended) === undefined
    ? ` Did you mean ${quote(intended)}?`
    : "";
  return `${quote(resource)} ${fault}, so it matches no request.${advice}`;
}

function findFault(resource: string): string | undefined {
  // A policy variable stands for a name, although its own text has a colon and capitals.
  const arn = resource.replace(/\$\{[^${}]*\}/g, "x");
  // A wildcard can match colons and slashes, so only the text before the first one is certain.
  const [fixed = ""] = arn.split(/[*?]/, 1);
  const [head = ""] = fixed.split("/", 1);
  const isOpen = head === fixed && fixed !== arn;
  if (head.startsWith(S3_ARN)) {
    const bucket = head.slice(S3_ARN.length);
    if (/[A-Z]/.test(bucket)) return "has a capital letter in the bucket's name";
    return /[\s:]/.test(bucket) || (bucket === "" && !isOpen) ? "names no bucket" : undefined;
  }
  if (MEANT_FOR_S3.test(arn)) {
    const mayMatch = (isOpen && S3_ARN.startsWith(fixed)) || OF_ACCOUNT.test(arn);
    return mayMatch ? undefined : `does not have the form ${S3_ARN}BUCKET/KEY`;
  }
  const lacksColon = arn.startsWith("arn:") && !isOpen && head.split(":").length < 6;
  return lacksColon ? "lacks a colon of arn:PARTITION:SERVICE:REGION:ACCOUNT:RESOURCE" : undefined;
}
