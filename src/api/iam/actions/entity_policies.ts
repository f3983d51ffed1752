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
import { type ActionCall, type Actions, change, read, type Result } from "./action.ts";
import {
  absent,
  namedResource,
  type Noun,
  page,
  requireEntity,
  requireNamed,
  underPath,
} from "./entities.ts";
import { requireDocument, requireName, requireString } from "./input.ts";
import { requirePolicy } from "./policies.ts";

export const ENTITY_POLICY_ACTIONS: Actions = {
  ...actionsFor("User"),
  ...actionsFor("Group"),
  ...actionsFor("Role"),
};

function actionsFor(noun: Noun): Actions {
  const parameter = `${noun}Name`;
  const resourceOf = namedResource(noun);
  const on = (run: (call: ActionCall, holder: Holder) => Result | void) => (call: ActionCall) =>
    run(call, requireEntity(noun, call));
  return {
    [`Put${noun}Policy`]: change(resourceOf, on(putPolicy)),
    [`Get${noun}Policy`]: read(
      resourceOf,
      on((call, holder) => getPolicy(call, holder, parameter)),
    ),
    [`Delete${noun}Policy`]: change(resourceOf, on(deletePolicy)),
    [`List${noun}Policies`]: read(resourceOf, on(listPolicies)),
    [`Attach${noun}Policy`]: change(resourceOf, on(attachPolicy)),
    [`Detach${noun}Policy`]: change(resourceOf, on(detachPolicy)),
    [`ListAttached${noun}Policies`]: read(resourceOf, on(listAttachedPolicies)),
  };
}

function putPolicy({ input }: ActionCall, holder: Holder): void {
  const name = requireName(input, "PolicyName");
  const document = requireDocument(input, "PolicyDocument", "identity");
  const existing = holder.inline.find((policy) => policy.name === name);
  if (existing === undefined) holder.inline.push({ name, document });
  else existing.document = document;
}

function getPolicy({ input }: ActionCall, holder: Holder, parameter: string): Result {
  const { name, document } = requireNamed(holder.inline, input, "PolicyName");
  return { [parameter]: holder.name, PolicyName: name, PolicyDocument: document };
}

function deletePolicy({ input }: ActionCall, holder: Holder): void {
  const removed = requireNamed(holder.inline, input, "PolicyName");
  holder.inline = holder.inline.filter((policy) => policy !== removed);
}

function listPolicies({ input }: ActionCall, { inline }: Holder): Result {
  return page(input, "PolicyNames", inline.map(({ name }) => name));
}

function attachPolicy({ input, identities }: ActionCall, holder: Holder): void {
  requirePolicy(identities, input);
  const arn = requireString(input, "PolicyArn");
  if (!holder.attached.includes(arn)) holder.attached.push(arn);
}

function detachPolicy({ input }: ActionCall, holder: Holder): void {
  const removed = requireString(input, "PolicyArn");
  if (!holder.attached.includes(removed)) absent(`The attached policy ${removed}`);
  holder.attached = holder.attached.filter((arn) => arn !== removed);
}

function listAttachedPolicies({ input, identities }: ActionCall, holder: Holder): Result {
  const found = underPath(input, attachedTo(identities, holder));
  return page(input, "AttachedPolicies", found.map(describeAttached));
}

export function describeAttached(policy: ManagedPolicy): Result {
  return { PolicyName: policy.name, PolicyArn: policyArn(policy) };
}
