/** Operations on the tags of users, roles, policies and providers. */

import { checkTags, mergeTags } from "./input.ts";
import type { Tags } from "../../../store/object_store.ts";
import { type Actions, actionsOn, type Subject } from "./action.ts";
import { MUTABLE_POLICY } from "./policies.ts";
import { PROVIDER } from "./providers.ts";
import { ROLE } from "./roles.ts";
import { USER } from "./users.ts";
import { describeTags, page } from "./results.ts";

export const TAG_ACTIONS: Actions = {
  ...actionsFor("User", USER, mergeTags),
  ...actionsFor("Role", ROLE, mergeTags),
  ...actionsFor("Policy", MUTABLE_POLICY),
  ...actionsFor("OpenIDConnectProvider", PROVIDER),
};

function actionsFor(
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
    [`List${noun}Tags`]: ({ tags }, { input }) => page(input, "Tags", describeTags(tags)),
  });
}
