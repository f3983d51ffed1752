/** Converts object metadata to and from HTTP headers. */

import { CHECKSUM_ALGORITHMS, checksumHeaderName } from "../../../src/base/hashes/checksum.ts";
import type {
  Checksum,
  ObjectLock,
  ObjectMeta,
  Retention,
  Tags,
  WriteCondition,
} from "../../../src/store/object_store.ts";
import type { S3Reply } from "./connection.ts";
import { childrenOf, escape, parseRoot, textOf } from "./xml.ts";
import { decodeWord } from "../../../src/base/http/encoded_words.ts";

type Headers = Record<string, string>;

const KEPT_HEADERS = [
  "content-type",
  "content-disposition",
  "content-encoding",
  "content-language",
  "cache-control",
  "expires",
  "x-amz-website-redirect-location",
];
/** The content type that S3 returns if none was stored. */
const DEFAULT_CONTENT_TYPE = "binary/octet-stream";

export function metaHeaders(meta: ObjectMeta): Headers {
  const headers: Headers = { ...meta.headers, "x-amz-acl": meta.acl };
  for (const [name, value] of Object.entries(meta.user)) {
    headers[`x-amz-meta-${name}`] = toLatin1(value);
  }
  const tags = new URLSearchParams(meta.tags).toString();
  if (tags !== "") headers["x-amz-tagging"] = tags;
  return { ...headers, ...lockHeaders(meta.lock), ...checksumHeader(meta.checksum) };
}

function lockHeaders({ retention, isHeld }: ObjectLock = {}): Headers {
  return {
    ...(retention && {
      "x-amz-object-lock-mode": retention.mode,
      "x-amz-object-lock-retain-until-date": new Date(retention.untilMs).toISOString(),
    }),
    ...(isHeld && { "x-amz-object-lock-legal-hold": "ON" }),
  };
}

function findLock({ headers }: S3Reply): ObjectLock | undefined {
  const mode = headers.get("x-amz-object-lock-mode") as Retention["mode"] | undefined;
  const untilMs = Date.parse(headers.get("x-amz-object-lock-retain-until-date") ?? "");
  const hold = headers.get("x-amz-object-lock-legal-hold");
  if (mode === undefined && hold === undefined) return undefined;
  return {
    ...(mode && { retention: { mode, untilMs } }),
    ...(hold !== undefined && { isHeld: hold === "ON" }),
  };
}

export function checksumHeader(
  checksum: Pick<Checksum, "algorithm" | "value"> | undefined,
): Headers {
  return checksum === undefined ? {} : { [checksumHeaderName(checksum.algorithm)]: checksum.value };
}

/** Parses the metadata that GET and HEAD responses include. */
export function readMeta(reply: S3Reply): Omit<ObjectMeta, "tags" | "acl"> {
  const headers: Headers = {};
  const user: Headers = {};
  for (const [name, value] of reply.headers) {
    if (KEPT_HEADERS.includes(name)) headers[name] = value;
    if (name.startsWith("x-amz-meta-")) {
      user[name.slice("x-amz-meta-".length)] = fromLatin1(decodeWord(value));
    }
  }
  if (headers["content-type"] === DEFAULT_CONTENT_TYPE) delete headers["content-type"];
  const checksum = findChecksum(reply);
  const lock = findLock(reply);
  return { headers, user, ...(lock && { lock }), ...(checksum && { checksum }) };
}

export function findChecksum(reply: S3Reply): Checksum | undefined {
  for (const algorithm of CHECKSUM_ALGORITHMS) {
    const value = reply.headers.get(checksumHeaderName(algorithm));
    if (value === undefined) continue;
    const isComposite = reply.headers.get("x-amz-checksum-type") === "COMPOSITE";
    return { algorithm, value, type: isComposite ? "COMPOSITE" : "FULL_OBJECT" };
  }
  return undefined;
}

export function conditionHeaders(condition: WriteCondition = {}): Headers {
  const { ifAbsent, ifMatch, ifMatchSize, ifMatchModifiedMs } = condition;
  return {
    ...bypassHeader(condition),
    ...(ifAbsent === true && { "if-none-match": "*" }),
    ...(ifMatch !== undefined && { "if-match": ifMatch === "*" ? "*" : `"${ifMatch}"` }),
    ...(ifMatchSize !== undefined && { "x-amz-if-match-size": String(ifMatchSize) }),
    ...(ifMatchModifiedMs !== undefined && {
      "x-amz-if-match-last-modified-time": new Date(ifMatchModifiedMs).toUTCString(),
    }),
  };
}

export function bypassHeader(
  { mayBypassGovernance }: Pick<WriteCondition, "mayBypassGovernance">,
): Headers {
  return mayBypassGovernance ? { "x-amz-bypass-governance-retention": "true" } : {};
}

export function taggingXml(tags: Tags): Uint8Array {
  const set = Object.entries(tags).map(([key, value]) =>
    `<Tag><Key>${escape(key)}</Key><Value>${escape(value)}</Value></Tag>`
  );
  return new TextEncoder().encode(`<Tagging><TagSet>${set.join("")}</TagSet></Tagging>`);
}

export function parseTags(text: string): Tags {
  const tags = childrenOf(parseRoot(text, "Tagging"), "TagSet").flatMap((set) =>
    childrenOf(set, "Tag").map((tag) => [textOf(tag, "Key"), textOf(tag, "Value")])
  );
  return Object.fromEntries(tags);
}

/** Returns the canned ACL that is equivalent to an AccessControlPolicy. */
export function aclOf(policy: string): string {
  return policy.includes("/groups/global/AllUsers") ? "public-read" : "private";
}

function toLatin1(text: string): string {
  return Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join("");
}

function fromLatin1(text: string): string {
  return new TextDecoder().decode(Uint8Array.from(text, (unit) => unit.charCodeAt(0)));
}
