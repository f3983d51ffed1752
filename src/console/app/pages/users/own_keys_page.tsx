/** The screen on which users manage their own access keys, if their policies allow that. */

import { client } from "../../api/client.ts";
import { findOwnUser, listKeys } from "../../api/iam.ts";
import { hasCode } from "../../api/server_error.ts";
import { Empty, Pending } from "../../parts/states.tsx";
import { useLoad } from "../../parts/use_load.ts";
import { KeyList } from "./key_list.tsx";

/** The reasons why a session has no access keys to manage. */
const OBSTACLES = {
  temporary: {
    title: "This session is temporary",
    advice: "Single sign-on and other temporary credentials have no access keys of their own. " +
      "For an application, ask an administrator for a user with an access key.",
  },
  configured: {
    title: "These credentials come from the server's configuration",
    advice: "They can be changed only there. For an application, an administrator can create a " +
      "user with its own access keys under Users.",
  },
  denied: {
    title: "You may not manage your access keys",
    advice: "An administrator can allow it by attaching a policy that is created from the " +
      'template "Manage own access keys".',
  },
};

type Owner = { readonly user: string } | (typeof OBSTACLES)[keyof typeof OBSTACLES];

export function OwnKeysPage() {
  const { value: owner, error, reload } = useLoad(findOwner, []);
  return (
    <>
      <header class="page-head">
        <h1>My access keys</h1>
      </header>
      {owner === undefined
        ? <Pending error={error} onRetry={reload} />
        : "user" in owner
        ? (
          <div class="page-body">
            <KeyList user={owner.user} isScreen />
            <p class="hint">Access keys have your permissions, unless a policy limits them.</p>
          </div>
        )
        : (
          <Empty icon="key" title={owner.title}>
            <p class="advice">{owner.advice}</p>
          </Empty>
        )}
    </>
  );
}

async function findOwner(): Promise<Owner> {
  const { sessionToken, signIn } = client.session;
  if (sessionToken !== undefined && signIn === undefined) return OBSTACLES.temporary;
  const user = await findOwnUser();
  if (user === undefined) return OBSTACLES.configured;
  try {
    await listKeys(user);
    return { user };
  } catch (error) {
    if (hasCode(error, "AccessDenied")) return OBSTACLES.denied;
    throw error;
  }
}
