/** Authorizes and runs IAM operations, independently of the protocol that carries them. */

import { accessDenied, S3Error } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import type { SignedCaller } from "../auth/keyring.ts";
import { ACCOUNT_ACTIONS } from "./actions/account.ts";
import type { Action, ActionCall, Actions, Result, ServiceCall } from "./actions/action.ts";
import { planRemovals, type Step } from "./actions/deletion_steps.ts";
import { GROUP_ACTIONS } from "./actions/groups.ts";
import { ENTITY_POLICY_ACTIONS } from "./actions/entity_policies.ts";
import { POLICY_ACTIONS } from "./actions/policies.ts";
import { PROVIDER_ACTIONS } from "./actions/providers.ts";
import { ROLE_ACTIONS } from "./actions/roles.ts";
import { TAG_ACTIONS } from "./actions/tags.ts";
import { showsKeyUses, STUB_ACTIONS, USER_ACTIONS } from "./actions/users.ts";
import { authorizeAction } from "./authorize_action.ts";
import type { Identities } from "../access/identities/identities.ts";
import { seal } from "../access/identities/secret_box.ts";
import { MEMBER_POLICY } from "../access/member_users.ts";
import { findSignIn } from "./session_token.ts";

export const IAM_ACTIONS: Actions = {
  ...USER_ACTIONS,
  ...GROUP_ACTIONS,
  ...ENTITY_POLICY_ACTIONS,
  ...POLICY_ACTIONS,
  ...ROLE_ACTIONS,
  ...PROVIDER_ACTIONS,
  ...TAG_ACTIONS,
  ...ACCOUNT_ACTIONS,
  ...STUB_ACTIONS,
};

/**
 * Runs the operation `name`. `identify` looks the caller up again and throws if its access key was
 * revoked. Throws InvalidAction, AccessDenied, and the errors of the operation.
 */
export async function runAction(
  name: string,
  call: ServiceCall,
  caller: SignedCaller,
  identify: () => SignedCaller,
): Promise<Result | void> {
  const action = requireOperation(name);
  const { input, random, region, store, configured } = call;
  const { identities } = await store.current();
  // A session of the console has all permissions of its user, as on AWS.
  if (action.isChange && findSignIn(caller) === undefined) refuseSession(caller);
  const authorize = async (identities: Identities, caller: SignedCaller) => {
    // No policy applies to a configured administrator, and finding the resource scans all users.
    if (caller.role === "admin" && caller.identity === undefined) return;
    await authorizeStep({ name, input }, caller, { ...call, identities });
    for (const step of planRemovals(name, { input: input.copy(), identities, caller })) {
      // Each step has the budget that it would have as a request of its own.
      const request = { ...call.request, effort: { left: LIMITS.policyStepsMax } };
      await authorizeStep(step, caller, { ...call, request, identities }).catch((error) => {
        if (!(error instanceof S3Error) || error.code !== "AccessDenied") throw error;
        // The step's own error names its resource, which the caller may be unable to list.
        throw accessDenied(
          `${caller.identity?.name ?? caller.accessKeyId} is not authorized to perform: ` +
            `iam:${step.name}, which this deletion requires.`,
        );
      });
    }
  };
  await authorize(identities, caller);
  const nowMs = await findTimeMs(name, call);
  const findKeyUse = showsKeyUses(name, input.copy()) ? await call.readKeyUses?.() : undefined;
  const isConfigured = (id: string) => configured.find(id) !== undefined;
  const run = (identities: Identities, sealSecret: ActionCall["sealSecret"]) => {
    // A parameter that only the authorization has read must not count as handled.
    const own = input.copy();
    const context = { caller, nowMs, random, region, isConfigured, findKeyUse };
    for (const step of planRemovals(name, { input: own, identities, caller })) {
      requireOperation(step.name).run({ ...context, input: step.input, identities, sealSecret });
    }
    const result = action.run({ ...context, input: own, identities, sealSecret });
    own.requireAllRead(name);
    return result;
  };
  if (!action.isChange) return run(identities, () => "");
  return await store.change(
    (draft, dataKey) => run(draft, (secret, id) => seal(dataKey, secret, id)),
    // Authorize again, because an earlier change in the queue may have revoked the permission.
    (identities) => authorize(identities, identify()),
  );
}

function requireOperation(name: string): Action {
  const action = Object.hasOwn(IAM_ACTIONS, name) ? IAM_ACTIONS[name] : undefined;
  if (action !== undefined) return action;
  throw new S3Error("InvalidAction", { message: `Could not find operation ${name}` });
}

async function authorizeStep(
  { name, input }: Step,
  caller: SignedCaller,
  call: ServiceCall & { readonly identities: Identities },
): Promise<void> {
  const action = requireOperation(name);
  for (const resourceOf of [action.resourceOf, action.nextResourceOf]) {
    const resource = resourceOf?.({ input, identities: call.identities, caller });
    if (resource !== undefined) await authorizeAction(caller, name, resource, { ...call, input });
  }
}

/**
 * Returns the time of an operation. A member's grants follow all that has happened to the files.
 */
async function findTimeMs(name: string, call: ServiceCall): Promise<number> {
  const { nowMs, dateGrants } = call;
  if (name !== "PutUserPolicy" || dateGrants === undefined) return nowMs;
  const input = call.input.copy();
  if (input.get("PolicyName") !== MEMBER_POLICY) return nowMs;
  return await dateGrants(input.requireDocument("PolicyDocument", "identity"));
}

/**
 * Throws AccessDenied for a user's temporary credentials, which could otherwise create permanent
 * ones. Role sessions are exempt, because roles are granted IAM permissions deliberately. See
 * https://docs.aws.amazon.com/STS/latest/APIReference/API_GetSessionToken.html
 */
export function refuseSession({ identity }: SignedCaller): void {
  if (identity?.issuedMs === undefined || identity.kind === "role") return;
  throw accessDenied(
    "Temporary credentials cannot change users or policies. Use long-term credentials.",
  );
}
