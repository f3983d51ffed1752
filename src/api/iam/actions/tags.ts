/** Operations on the tags of users, roles, policies and providers. */

import { checkTags, mergeTags } from "./input.ts";
import type { Tags } from "../../../store/object_store.ts";
import { type ActionCall, type Actions, actionsOn, type Result, type Subject } from "./action.ts";
import { MUTABLE_POLICY, POLICY } from "./policies.ts";
import { PROVIDER } from "./providers.ts";
import { ROLE } from "./roles.ts";
import { USER } from "./users.ts";
import { describeTags, page } from "./results.ts";

export const TAG_ACTIONS: Actions = {
  ...changesOf("User", USER, mergeTags),
  ...changesOf("Role", ROLE, mergeTags),
  ...changesOf("Policy", MUTABLE_POLICY),
  ...changesOf("OpenIDConnectProvider", PROVIDER),
  ...actionsOn(USER, { ListUserTags: listTags }),
  ...actionsOn(ROLE, { ListRoleTags: listTags }),
  ...actionsOn(POLICY, { ListPolicyTags: listTags }),
  ...actionsOn(PROVIDER, { ListOpenIDConnectProviderTags: listTags }),
};

function listTags({ tags }: { tags: Tags }, { input }: ActionCall): Result {
  return page(input, "Tags", describeTags(tags));
}

function changesOf(
  noun: string,
  subject: Subject<{ tags: Tags }>,
  merge = (old: Tags, added: Tags): Tags => ({ ...old, ...added }),
): Actions {
  return actionsOn(subject, {
    [`Tag${noun}`](entity, { input }) {
      entity.tags = checkTags(merge(entity.tags, input.tags()));
    },
    [`Untag${noun}`](entity, { input }) {
      const removedKeys = input.list("TagKeys");
      const left = Object.entries(entity.tags).filter(([key]) => !removedKeys.includes(key));
      entity.tags = Object.fromEntries(left);
    },
  });
}
