/** The dialogs for one user and for one group. Each change takes effect immediately. */

import { useState } from "preact/hooks";
import { findMemberFolders, MEMBER_POLICY } from "../../../../api/access/member_users.ts";
import * as iam from "../../api/iam.ts";
import {
  type Holder,
  inlinePolicySource,
  listAttached,
  listPolicies,
  readInlinePolicies,
  setAttached,
} from "../../api/policies.ts";
import { FOLDERS_FORM } from "../../forms/policy_forms.ts";
import { Button } from "../../parts/button.tsx";
import { Fault } from "../../parts/states.tsx";
import { useEditor } from "../../parts/use_editor.ts";
import { useLoad } from "../../parts/use_load.ts";
import { useShown } from "../../parts/use_shown.ts";
import { Checklist } from "./checklist.tsx";
import { DeleteSection, DetailsDialog } from "./details_dialog.tsx";
import { KeyList } from "./key_list.tsx";
import { MemberFolders } from "./member_dialog.tsx";
import { PolicyEditor } from "./policy_editor.tsx";

/** The name of the inline policy that the console creates. Other clients choose their own. */
const INLINE_NAME = "console";

const DISABLED = "This group is disabled, so its members have no permissions.";

export function UserDialog({ name }: iam.Entity) {
  const holder = { kind: "User", name } as const;
  const { value: boundary, error } = useLoad(() => iam.findBoundary(name), []);
  return (
    <DetailsDialog name={name}>
      <Fault error={error} />
      {boundary && <p class="warning">The permissions boundary {boundary} limits this user.</p>}
      <KeyList user={name} />
      <Folders holder={holder} />
      <Checklist
        title="Groups"
        loadOptions={listGroups}
        loadChecked={() => iam.listGroupsOf(name)}
        onChange={(group, isOn) => iam.setMember(group, name, isOn)}
      />
      <Policies holder={holder} />
      <DeleteSection noun="user" name={name} remove={() => iam.deleteEntity(holder)}>
        All of the user's access keys stop working immediately. This cannot be undone.
      </DeleteSection>
    </DetailsDialog>
  );
}

async function listGroups() {
  return (await iam.listEntities("Group"))
    .map(({ name, isDisabled }) => ({ name, description: isDisabled ? DISABLED : "" }));
}

export function GroupDialog({ name }: iam.Entity) {
  const holder = { kind: "Group", name } as const;
  const { state: isDisabled, error, confirm } = useShown(() => iam.isGroupDisabled(name));
  const remove = () => confirm().then(() => iam.deleteEntity(holder));
  return (
    <DetailsDialog name={name}>
      <Fault error={error} />
      {isDisabled && (
        <p class="fault">
          {DISABLED} Enable it with <code>mc admin group enable</code>.
        </p>
      )}
      <Checklist
        title="Members"
        loadOptions={() => iam.listEntities("User")}
        loadChecked={() => iam.listMembers(name)}
        onChange={(user, isOn) => iam.setMember(name, user, isOn)}
      />
      <Policies holder={holder} />
      <DeleteSection noun="group" name={name} remove={remove}>
        The group's Allow and Deny statements will no longer apply. Its users are not deleted.
        {isDisabled && " They regain their other permissions."}
      </DeleteSection>
    </DetailsDialog>
  );
}

/** Shows the policy of a member as folders. `InlinePolicies` shows it instead if it was edited. */
function Folders({ holder }: { readonly holder: Holder }) {
  const editor = useEditor(inlinePolicySource(holder, MEMBER_POLICY), FOLDERS_FORM);
  const { document, error, values, save } = editor;
  if (document === undefined) return error === undefined ? <section aria-busy /> : null;
  const isEdited = document !== "" && findMemberFolders(document) === undefined;
  return isEdited ? null : <MemberFolders values={values} onChange={save} />;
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

function InlinePolicies({ holder }: { readonly holder: Holder }) {
  const [isAdding, setAdding] = useState(false);
  const { value: stored, error, reload } = useLoad(() => readInlinePolicies(holder), []);
  if (error !== undefined) return <Fault error={error} />;
  if (stored === undefined) return <section aria-busy />;
  const names = stored.filter(({ name, document }) =>
    holder.kind !== "User" || name !== MEMBER_POLICY || findMemberFolders(document) === undefined
  ).map(({ name }) => name);
  const hasOwn = names.includes(INLINE_NAME);
  const forget = (name: string) => {
    if (name === INLINE_NAME) setAdding(false);
    reload();
  };
  return (
    <>
      {[...names, ...isAdding && !hasOwn ? [INLINE_NAME] : []].map((name) => (
        <PolicyEditor
          key={name}
          label={name === INLINE_NAME ? "Inline policy" : `Inline policy ${name}`}
          source={inlinePolicySource(holder, name)}
          holder={holder.name}
          onDeleted={() => forget(name)}
        />
      ))}
      {!hasOwn && !isAdding && (
        <section>
          <Button icon="plus" onPress={() => setAdding(true)}>Add inline policy</Button>
        </section>
      )}
    </>
  );
}
