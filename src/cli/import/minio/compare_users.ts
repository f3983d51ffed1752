/** Compares MinIO's identities with zs3's, after an import or before MinIO's files are removed. */

import type { Holder, Identities } from "../../../api/access/identities/identities.ts";
import {
  CANNED_POLICIES,
  findDefaultVersion,
  findNamedPolicy,
  policyNames,
} from "../../../api/access/named_policies.ts";
import type { Account, AccountItem } from "../../../jobs/account.ts";
import type { MinioHolder, MinioUsers } from "./users.ts";

/**
 * Enters each of MinIO's policies, groups, users and service accounts in the account: as verified,
 * or with `outcome` if zs3 lacks it or any of its policies, members or restrictions.
 */
export function compareUsers(
  found: MinioUsers,
  own: Identities,
  account: Account,
  outcome: AccountItem["outcome"],
): void {
  const enter = <T>(subject: string, copy: T | undefined, isSame: (copy: T) => boolean) => {
    if (copy === undefined) account.add(outcome, subject, "zs3 does not have it");
    else if (isSame(copy)) account.addVerified();
    else account.add(outcome, subject, "it differs in zs3");
  };
  const hasPolicies = ({ attached }: Holder, { policies }: MinioHolder) =>
    policies.every((name) => policyNames(own, attached).includes(name));
  for (const [name, { source }] of found.policies) {
    const policy = findNamedPolicy(own, name);
    enter(`policy ${name}`, policy, (copy) => findDefaultVersion(copy)?.source === source);
  }
  for (const group of found.groups) {
    const lost = group.policies.find((name) =>
      !found.policies.has(name) && !CANNED_POLICIES.has(name)
    );
    if (lost !== undefined) {
      account.add("leftOut", `group ${group.name}`, `its policy ${lost.trim()} is missing`);
      continue;
    }
    const ids = own.users.filter(({ name }) => group.members.includes(name)).map(({ id }) => id);
    enter(`group ${group.name}`, own.groups.find(({ name }) => name === group.name), (copy) => {
      const members = group.isDisabled ? copy.suspendedMembers : copy.members;
      return hasPolicies(copy, group) && ids.every((id) => members?.includes(id));
    });
  }
  for (const user of found.users.filter(({ isLockedOut }) => !isLockedOut)) {
    enter(`user ${user.name}`, own.users.find(({ name }) => name === user.name), (copy) => {
      const key = copy.keys.find(({ id }) => id === user.key.id);
      return hasPolicies(copy, user) && key?.isActive === user.key.isActive;
    });
  }
  for (const { id, isActive, policy, expiresMs } of found.accounts) {
    enter(
      `access key ${id}`,
      own.serviceAccounts?.find((each) => each.id === id),
      (copy) =>
        copy.isActive === isActive && copy.policy?.source === policy?.source &&
        copy.expiresMs === expiresMs,
    );
  }
}
