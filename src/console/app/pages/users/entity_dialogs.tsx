/** The dialogs for one user and for one group. Each change takes effect immediately. */

import {
  deleteGroup,
  deleteUser,
  listEntities,
  listGroupsOf,
  listMembers,
  setMember,
} from "../../api/iam.ts";
import { type Holder, listAttached, listPolicies, setAttached } from "../../api/policies.ts";
import { useClient } from "../../parts/client_context.ts";
import { Checklist } from "./checklist.tsx";
import { DeleteSection, DetailsDialog, type DetailsProps } from "./details_dialog.tsx";
import { InlinePolicies } from "./inline_policies.tsx";
import { KeyList } from "./key_list.tsx";

export function UserDialog({ name, onClose }: DetailsProps) {
  const client = useClient();
  return (
    <DetailsDialog name={name} onClose={onClose}>
      <KeyList user={name} />
      <Checklist
        title="Groups"
        loadOptions={() => listEntities(client, "Group")}
        loadChecked={() => listGroupsOf(client, name)}
        onChange={(group, isOn) => setMember(client, group, name, isOn)}
      />
      <Policies holder={{ kind: "User", name }} />
      <DeleteSection noun="user" {...{ name, onClose }} remove={() => deleteUser(client, name)}>
        All of the user's access keys stop working immediately. This cannot be undone.
      </DeleteSection>
    </DetailsDialog>
  );
}

export function GroupDialog({ name, onClose }: DetailsProps) {
  const client = useClient();
  return (
    <DetailsDialog name={name} onClose={onClose}>
      <Checklist
        title="Members"
        loadOptions={() => listEntities(client, "User")}
        loadChecked={() => listMembers(client, name)}
        onChange={(user, isOn) => setMember(client, name, user, isOn)}
      />
      <Policies holder={{ kind: "Group", name }} />
      <DeleteSection noun="group" {...{ name, onClose }} remove={() => deleteGroup(client, name)}>
        The group's policies will no longer apply to its members. The users are not deleted.
      </DeleteSection>
    </DetailsDialog>
  );
}

function Policies({ holder }: { readonly holder: Holder }) {
  const client = useClient();
  const loadOptions = async () =>
    (await listPolicies(client)).map((policy) => ({ ...policy, id: policy.arn }));
  return (
    <>
      <Checklist
        title="Managed policies"
        loadOptions={loadOptions}
        loadChecked={() => listAttached(client, holder)}
        onChange={(arn, isOn) => setAttached(client, holder, arn, isOn)}
      />
      <InlinePolicies holder={holder} />
    </>
  );
}
