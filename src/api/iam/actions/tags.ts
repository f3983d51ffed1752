/** Operations on the tags of users, roles, policies and providers. */

import type { Identities } from "../../access/identities/identities.ts";
import { type ActionCall, type Actions, change, read, type Result } from "./action.ts";
import { describeTags, page, requireNamed } from "./entities.ts";
import { checkTags, type Input, listOf, mergeTags, tagsOf } from "./input.ts";
import { POLICY_ACTIONS, requireMutablePolicy } from "./policies.ts";
import { PROVIDER_ACTIONS, requireProvider } from "./providers.ts";
import { ROLE_ACTIONS } from "./roles.ts";
import { USER_ACTIONS } from "./users.ts";

interface Tagged {
  tags: Readonly<Record<string, string>>;
}

type Find = (identities: Identities, input: Input) => Tagged;

export const TAG_ACTIONS: Actions = {
  ...actionsFor("User", USER_ACTIONS, ({ users }, input) => requireNamed(users, input, "UserName")),
  ...actionsFor("Role", ROLE_ACTIONS, ({ roles }, input) => requireNamed(roles, input, "RoleName")),
  ...actionsFor("Policy", POLICY_ACTIONS, requireMutablePolicy),
  ...actionsFor("OpenIDConnectProvider", PROVIDER_ACTIONS, requireProvider),
};

function actionsFor(noun: string, entityActions: Actions, find: Find): Actions {
  const resourceOf = entityActions[`Get${noun}`]?.resourceOf ?? (() => "*");
  const tag = ({ input, identities }: ActionCall): void => {
    const entity = find(identities, input);
    const added = tagsOf(input);
    const isPrincipal = noun === "User" || noun === "Role";
    entity.tags = checkTags(
      isPrincipal ? mergeTags(entity.tags, added) : { ...entity.tags, ...added },
    );
  };
  const untag = ({ input, identities }: ActionCall): void => {
    const entity = find(identities, input);
    const removedKeys = listOf(input, "TagKeys");
    const left = Object.entries(entity.tags).filter(([key]) => !removedKeys.includes(key));
    entity.tags = Object.fromEntries(left);
  };
  const list = ({ input, identities }: ActionCall): Result =>
    page(input, "Tags", describeTags(find(identities, input).tags));
  return {
    [`Tag${noun}`]: change(resourceOf, tag),
    [`Untag${noun}`]: change(resourceOf, untag),
    [`List${noun}Tags`]: read(resourceOf, list),
  };
}
