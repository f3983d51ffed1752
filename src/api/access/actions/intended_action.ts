/**
 * Recognizes clear misspellings of an IAM action or of a service. AWS has many more of both than
 * zs3, so a name that is merely unknown passes.
 */

import { closestString, levenshteinDistance } from "@std/text";

/** The IAM actions that zs3 enforces. The browser cannot import the table of their handlers. */
export const IAM_ACTION_NAMES: readonly string[] = `
  AddClientIDToOpenIDConnectProvider AddUserToGroup AttachGroupPolicy AttachRolePolicy
  AttachUserPolicy ChangePassword CreateAccessKey CreateGroup CreateOpenIDConnectProvider
  CreatePolicy CreatePolicyVersion CreateRole CreateUser DeleteAccessKey DeleteGroup
  DeleteGroupPolicy DeleteLoginProfile DeleteOpenIDConnectProvider DeletePolicy
  DeletePolicyVersion DeleteRole DeleteRolePermissionsBoundary DeleteRolePolicy DeleteUser
  DeleteUserPermissionsBoundary DeleteUserPolicy DetachGroupPolicy DetachRolePolicy
  DetachUserPolicy GetAccessKeyLastUsed GetAccountAuthorizationDetails GetAccountSummary GetGroup
  GetGroupPolicy GetLoginProfile GetOpenIDConnectProvider GetPolicy GetPolicyVersion GetRole
  GetRolePolicy GetUser GetUserPolicy ListAccessKeys ListAccountAliases ListAttachedGroupPolicies
  ListAttachedRolePolicies ListAttachedUserPolicies ListEntitiesForPolicy ListGroupPolicies
  ListGroups ListGroupsForUser ListInstanceProfilesForRole ListMFADevices
  ListOpenIDConnectProviderTags ListOpenIDConnectProviders ListPolicies ListPolicyTags
  ListPolicyVersions ListRolePolicies ListRoleTags ListRoles ListSSHPublicKeys
  ListServiceSpecificCredentials ListSigningCertificates ListUserPolicies ListUserTags ListUsers
  ListVirtualMFADevices PutGroupPolicy PutRolePermissionsBoundary PutRolePolicy
  PutUserPermissionsBoundary PutUserPolicy RemoveClientIDFromOpenIDConnectProvider
  RemoveUserFromGroup SetDefaultPolicyVersion SetPassword TagOpenIDConnectProvider TagPolicy
  TagRole TagUser UntagOpenIDConnectProvider UntagPolicy UntagRole UntagUser UpdateAccessKey
  UpdateAssumeRolePolicy UpdateGroup UpdateOpenIDConnectProviderThumbprint UpdateRole
  UpdateRoleDescription UpdateUser
`.trim().split(/\s+/);

/** No other IAM action of AWS is this close to one of those above. */
const ACTION_EDITS_MAX = 2;
const SERVICES = ["s3", "iam"];
/** The services of AWS that are one edit away from one of those above. */
const SIMILAR_SERVICES = ["oam", "ram"];

/** Returns the likely spelling, or undefined unless the action is clearly misspelled. */
export function findIntendedAction(action: string): string | undefined {
  const [, prefix, name] = /^([^:*?]+):(.*)$/.exec(action) ?? [];
  if (prefix === undefined || name === undefined) return undefined;
  const typed = prefix.toLowerCase();
  const service = SERVICES.find((known) => resembles(typed, known));
  if (service === undefined) return undefined;
  const corrected = service === "iam" ? findIntendedIamName(name) : undefined;
  return service === typed && !corrected ? undefined : `${service}:${corrected ?? name}`;
}

/**
 * Returns whether the service is the known one, except for one edit or the order of its letters.
 */
function resembles(typed: string, known: string): boolean {
  const sorted = (word: string): string => [...word].sort().join("");
  return !SIMILAR_SERVICES.includes(typed) &&
    (levenshteinDistance(typed, known) <= 1 || sorted(typed) === sorted(known));
}

function findIntendedIamName(name: string): string | undefined {
  if (/[*?]/.test(name)) return undefined;
  const nearest = closestString(name, IAM_ACTION_NAMES);
  const edits = levenshteinDistance(name.toLowerCase(), nearest.toLowerCase());
  return edits > 0 && edits <= ACTION_EDITS_MAX ? nearest : undefined;
}
