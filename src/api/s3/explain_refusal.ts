/**
 * Explains a refused access for the log. It uses the verdicts that the decision has recorded, so no
 * policy is evaluated twice. The text describes the policies, and MUST NOT be sent to the caller.
 */

import { shell } from "../../base/shell.ts";
import { findDocumentOf } from "../access/policy/policy_cache.ts";
import type { Caller, IdentityPolicies } from "../auth/keyring.ts";
import { type Access, DENIED_BY_IDENTITY, type Ruling } from "./access.ts";

/** `reason` is the result of the decision, which is false if nothing granted the access. */
export async function explainRefusal(
  caller: Caller,
  { actions, rulings = [], isPerKey }: Access,
  reason: string | false,
): Promise<string> {
  const identity = caller.kind === "signed" ? caller.identity : undefined;
  // The decision has just read the policies. A failure now must not replace its result.
  const policies = rulings.length === 0
    ? undefined
    : await identity?.findPolicies().catch(() => undefined);
  const denied = rulings.find(({ denial }) => denial !== undefined);
  if (reason !== false && denied !== undefined) {
    const title = reason === DENIED_BY_IDENTITY ? findTitle(denied, policies) : undefined;
    return `s3:${denied.action}: ${title === undefined ? reason : `${title} denies it`}`;
  }
  // The other action of DeleteObjects is an alternative, which only versions need.
  const needed = isPerKey ? actions.slice(0, 1) : actions;
  const missing = needed.filter((action) => !isGranted(action, rulings));
  const names = (missing.length > 0 ? missing : needed).map((name) => `s3:${name}`).join(", ");
  if (reason !== false) return `${names}: ${reason}`;
  const fact = `${names}: not granted`;
  if (missing.length === 0 || policies === undefined || identity?.kind !== "user") return fact;
  if (policies.boundary !== undefined) return `${fact}, or outside the permissions boundary`;
  return `${fact}. To grant that, allow it in a policy file, and run: ` +
    shell`zs3 policy put NAME FILE && zs3 policy attach NAME ${identity.name}`;
}

/** A session policy and a boundary have rulings of their own, and each must allow the action. */
function isGranted(action: string, rulings: readonly Ruling[]): boolean {
  const isAllowedBy = (source: Ruling["source"]): boolean => {
    const found = rulings.filter((it) => it.action === action && it.source === source);
    return found.length > 0 && found.every(({ verdict }) => verdict === "allow");
  };
  return isAllowedBy("identity") || isAllowedBy("bucket");
}

function findTitle({ denial }: Ruling, policies: IdentityPolicies | undefined): string | undefined {
  const document = denial && findDocumentOf(denial);
  if (document === undefined) return undefined;
  if (policies?.session?.includes(document)) return "the policy of the session or service account";
  return policies?.findTitle?.(document);
}
