/**
 * Operations on the inline and attached policies of users, groups and roles. All three kinds of
 * entity share one implementation.
 */

import {
  attachedTo,
  type Holder,
  type ManagedPolicy,
  policyArn,
} from "../../access/identities/identities.ts";
import { nextGrants } from "../member_grants.ts";
import { MEMBER_POLICY } from "../../access/member_users.ts";
import { type Actions, actionsOn, type Result } from "./action.ts";
import { absent, page, requireNamed, underPath } from "./results.ts";
import { named, type Noun } from "./entities.ts";
import { requirePolicy } from "./policies.ts";

export const ENTITY_POLICY_ACTIONS: Actions = {
  ...actionsFor("User"),
  ...actionsFor("Group"),
  ...actionsFor("Role"),
};

function actionsFor(noun: Noun): Actions {
  return actionsOn<Holder>(named(noun), {
    [`Put${noun}Policy`]({ inline }, { input, nowMs }) {
      const name = input.requireName("PolicyName");
      const document = input.requireDocument("PolicyDocument", "identity");
      const existing = inline.find((policy) => policy.name === name);
      const isMember = noun === "User" && name === MEMBER_POLICY;
      const grants = isMember && { grantedMs: nextGrants(existing, document, nowMs) };
      if (existing === undefined) inline.push({ name, document, ...grants });
      else Object.assign(existing, { document, ...grants });
    },
    [`Get${noun}Policy`](holder, { input }) {
      const { name, document } = requireNamed(holder.inline, input, "PolicyName");
      return { [`${noun}Name`]: holder.name, PolicyName: name, PolicyDocument: document };
    },
    [`Delete${noun}Policy`](holder, { input }) {
      const removed = requireNamed(holder.inline, input, "PolicyName");
      holder.inline = holder.inline.filter((policy) => policy !== removed);
    },
    [`List${noun}Policies`]: ({ inline }, { input }) =>
      page(input, "PolicyNames", inline.map(({ name }) => name)),
    [`Attach${noun}Policy`]({ attached }, { input, identities }) {
      const arn = policyArn(requirePolicy(identities, input));
      if (!attached.includes(arn)) attached.push(arn);
    },
    [`Detach${noun}Policy`](holder, { input }) {
      const removed = input.requireString("PolicyArn");
      if (!holder.attached.includes(removed)) absent(`The attached policy ${removed}`);
      holder.attached = holder.attached.filter((arn) => arn !== removed);
    },
    [`ListAttached${noun}Policies`](holder, { input, identities }) {
      const found = underPath(input, attachedTo(identities, holder));
      return page(input, "AttachedPolicies", found.map(describeAttached));
    },
  });
}

export function describeAttached(policy: ManagedPolicy): Result {
  return { PolicyName: policy.name, PolicyArn: policyArn(policy) };
}
