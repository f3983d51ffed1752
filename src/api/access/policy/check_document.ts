/** Validates the policy documents of users, groups, roles and sessions. */

import { S3Error } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import { findMalformedRestriction } from "../actions/unknown_actions.ts";
import { type Condition, isSelective } from "./conditions.ts";
import { matchesAction } from "./evaluate.ts";
import { isClaimName } from "./facts.ts";
import { respellPolicy } from "./minio_spelling.ts";
import { parsePolicy, type Statement } from "./policy.ts";

/** Returns the document to store, in AWS's spelling. Throws MalformedPolicyDocument. */
export function checkDocument(given: string, kind: "identity" | "trust"): string {
  try {
    const text = respellPolicy(given, kind);
    const { statements } = parsePolicy(text, { kind });
    if (kind === "trust" && statements.some(trustsAllOfProvider)) {
      throw new S3Error("MalformedPolicy", {
        message: "Anyone can obtain a token from a public provider. Restrict the subject with a " +
          "condition on PROVIDER:sub or another claim",
      });
    }
    return text;
  } catch (cause) {
    if (!(cause instanceof S3Error)) throw cause;
    const detail = cause.details["Detail"];
    throw new S3Error("MalformedPolicyDocument", {
      message: detail === undefined ? cause.message : `${cause.message}: ${detail}`,
      cause,
    });
  }
}

/**
 * Returns a policy that a client has just sent, or throws `code` if a malformed resource would void
 * one of its restrictions. Stored, declared and imported policies must keep working, and skip this.
 */
export function requireEffective(
  document: string,
  code: "MalformedPolicyDocument" | "XMinioMalformedIAMPolicy" = "MalformedPolicyDocument",
): string {
  const message = findMalformedRestriction(document);
  if (message !== undefined) throw new S3Error(code, { message });
  return document;
}

function trustsAllOfProvider({ isAllow, principals, actions, conditions }: Statement): boolean {
  const isForProvider = principals.isExcept ||
    principals.of.some(({ kind }) => kind === "provider" || kind === "everybody");
  const effort = { left: LIMITS.policyStepsMax };
  return isAllow && isForProvider && !conditions.some(isAboutSubject) &&
    matchesAction(actions, "sts:AssumeRoleWithWebIdentity", effort);
}

/** Returns whether a condition restricts the token's subject, not just its issuer or audience. */
function isAboutSubject(condition: Condition): boolean {
  const { fact, values } = condition;
  return isSelective(condition) && isClaimName(fact) && !/:(?:o?aud|azp|iss)$/i.test(fact) &&
    values.every((value) => /[^*?]/.test(value));
}
