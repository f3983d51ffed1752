/** The dialogs for one user and for one group. Each change takes effect immediately. */

import * as iam from "../../api/iam.ts";
import { type Holder, listAttached, listPolicies, setAttached } from "../../api/policies.ts";
import { Checklist } from "./checklist.tsx";
import { DeleteSection, DetailsDialog } from "./details_dialog.tsx";
import { InlinePolicies } from "./inline_policies.tsx";
import { KeyList } from "./key_list.tsx";

export function UserDialog({ name }: iam.Entity) {
  return (
    <DetailsDialog name={name}>
      <KeyList user={name} />
      <Checklist
        title="Groups"
        loadOptions={() => iam.listEntities("Group")}
        loadChecked={() => iam.listGroupsOf(name)}
        onChange={(group, isOn) => iam.setMember(group, name, isOn)}
      />
      <Policies holder={{ kind: "User", name }} />
      <DeleteSection noun="user" name={name} remove={() => iam.deleteUser(name)}>
        All of the user's access keys stop working immediately. This cannot be undone.
      </DeleteSection>
    </DetailsDialog>
  );
}

export function GroupDialog({ name }: iam.Entity) {
  return (
    <DetailsDialog name={name}>
      <Checklist
        title="Members"
        loadOptions={() => iam.listEntities("User")}
        loadChecked={() => iam.listMembers(name)}
        onChange={(user, isOn) => iam.setMember(name, user, isOn)}
      />
      <Policies holder={{ kind: "Group", name }} />
      <DeleteSection noun="group" name={name} remove={() => iam.deleteGroup(name)}>
        The group's policies will no longer apply to its members. The users are not deleted.
      </DeleteSection>
    </DetailsDialog>
  );
}

function Policies({ holder }: { readonly holder: Holder }) {
  const loadOptions = async () =>
    (await listPolicies()).map((policy) => ({ ...policy, id: policy.arn }));
  return (
    <>
      <Checklist
        title="Managed policies"
        loadOptions={loadOptions}
        loadChecked={() => listAttached(holder)}
        onChange={(arn, isOn) => setAttached(holder, arn, isOn)}
      />
      <InlinePolicies holder={holder} />
    </>
  );
}
