/**
 * The session tags and the source identity that a request to assume a role asks for:
 * https://docs.aws.amazon.com/IAM/latest/UserGuide/id_session-tags.html
 */

import { S3Error } from "../../base/errors.ts";
import { isJsonObject } from "../../base/json.ts";
import type { Tags } from "../../store/object_store.ts";
import type { Identity } from "../auth/keyring.ts";
import { findIgnoringCase } from "../access/policy/facts.ts";
import { checkTags, type Input, invalid } from "./actions/input.ts";
import type { Fields } from "../protocol/json_body.ts";

export interface SessionAttributes {
  readonly tags: Tags;
  /** The keys of the tags that pass on to chained sessions, spelled as in `tags`. */
  readonly transitiveKeys: readonly string[];
  readonly sourceIdentity: string | undefined;
}

const TAGS_CLAIM = "https://aws.amazon.com/tags";
const SOURCE_IDENTITY_CLAIM = "https://aws.amazon.com/source_identity";

/** Combines the parameters of AssumeRole with what the calling session passes on. */
export function parseRequestAttributes(
  input: Input,
  caller: Identity | undefined,
): SessionAttributes {
  const inherited = caller?.transitiveTags ?? {};
  const [inheritedSource] = caller?.claims?.["aws:sourceidentity"] ?? [];
  const sourceIdentity = input.get("SourceIdentity") ?? inheritedSource;
  if (inheritedSource !== undefined && sourceIdentity !== inheritedSource) {
    throw invalid("The source identity of a session cannot be changed.");
  }
  return checkAttributes(
    [...Object.entries(inherited), ...Object.entries(input.tags())],
    [...Object.keys(inherited), ...input.list("TransitiveTagKeys")],
    sourceIdentity,
  );
}

/** Reads the attributes from a web identity token, in AWS's nested or flattened format. */
export function parseTokenAttributes(payload: Fields): SessionAttributes {
  const nested = requireObject(payload[TAGS_CLAIM] ?? {});
  const prefix = `${TAGS_CLAIM}/principal_tags/`;
  const flattened = Object.entries(payload).filter(([name]) => name.startsWith(prefix))
    .map(([name, value]) => [name.slice(prefix.length), value] as const);
  const tags = [...Object.entries(requireObject(nested["principal_tags"] ?? {})), ...flattened];
  const keys = nested["transitive_tag_keys"] ?? payload[`${TAGS_CLAIM}/transitive_tag_keys`] ?? [];
  const source = payload[SOURCE_IDENTITY_CLAIM];
  return checkAttributes(
    tags.map(([key, value]) => [key, requireString(value)]),
    [keys].flat().map(requireString),
    source === undefined ? undefined : requireString(source),
  );
}

function checkAttributes(
  entries: readonly (readonly [string, string])[],
  transitive: readonly string[],
  sourceIdentity: string | undefined,
): SessionAttributes {
  const tags = checkTags(Object.fromEntries(entries));
  if (new Set(entries.map(([key]) => key.toLowerCase())).size < entries.length) {
    throw invalid("Session tags cannot repeat a key, or replace a transitive tag.");
  }
  if (transitive.some((key) => findIgnoringCase(tags, key) === undefined)) {
    throw invalid("Every transitive tag key must be the key of a session tag.");
  }
  if (sourceIdentity !== undefined && !/^[\w+=,.@-]{2,64}$/.test(sourceIdentity)) {
    throw invalid(
      "The source identity must have 2 to 64 letters, digits and characters of +=,.@-_",
    );
  }
  const wanted = new Set(transitive.map((key) => key.toLowerCase()));
  const transitiveKeys = Object.keys(tags).filter((key) => wanted.has(key.toLowerCase()));
  return { tags, transitiveKeys, sourceIdentity };
}

function requireObject(value: unknown): Fields {
  if (isJsonObject(value)) return value;
  throw malformedClaim();
}

/** Accepts a string, or a list of exactly one string. */
function requireString(value: unknown): string {
  const [first, ...more] = [value].flat();
  if (typeof first === "string" && more.length === 0) return first;
  throw malformedClaim();
}

function malformedClaim(): S3Error {
  return new S3Error("InvalidIdentityToken", {
    message: "The token's session tags or source identity are malformed. Each needs one string.",
  });
}
