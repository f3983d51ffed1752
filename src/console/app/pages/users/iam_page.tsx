/** The screen for users, groups and policies. Each tab has a list whose rows open dialogs. */

import type { ComponentType } from "preact";
import { useState } from "preact/hooks";
import { createEntity, type Entity, listEntities } from "../../api/iam.ts";
import { listPolicies, type Policy } from "../../api/policies.ts";
import { hasCode } from "../../api/server_error.ts";
import { Closer, Dialog, DialogButton } from "../../parts/dialog.tsx";
import { Field, useField } from "../../parts/field.tsx";
import { formatCount, formatDate } from "../../parts/format.ts";
import { Icon, type IconName } from "../../parts/icon.tsx";
import { linkTo } from "../../parts/route.ts";
import { Empty, Pending, Refused } from "../../parts/states.tsx";
import { Table } from "../../parts/table.tsx";
import { useLoad } from "../../parts/use_load.ts";
import { GroupDialog, UserDialog } from "./entity_dialogs.tsx";
import { MemberDialog } from "./member_dialog.tsx";
import { CreatePolicy, type CreateProps, PolicyDialog } from "./policy_dialogs.tsx";

/** The parts in which the three lists differ. */
interface ListKind<Item> {
  readonly title: string;
  readonly noun: string;
  readonly icon: IconName;
  /** The explanation that an empty list shows. */
  readonly purpose: string;
  readonly load: () => Promise<readonly Item[]>;
  readonly columns: readonly (readonly [title: string, cell: (item: Item) => string])[];
  readonly Create: ComponentType<CreateProps>;
  readonly Details: ComponentType<Item>;
}

const USERS: ListKind<Entity> = {
  title: "Users",
  noun: "user",
  icon: "key",
  purpose: "Add a member to give a person some folders. Create a user to choose its policies.",
  load: () => listEntities("User"),
  columns: [
    ["State", ({ isDisabled }) => isDisabled ? "Disabled" : "Enabled"],
    ["Created", ({ created }) => formatDate(created)],
  ],
  Create: (props) => <CreateEntity kind="User" {...props} />,
  Details: UserDialog,
};

const GROUPS: ListKind<Entity> = {
  ...USERS,
  title: "Groups",
  noun: "group",
  icon: "users",
  purpose: "The policies of a group apply to all of its members.",
  load: () => listEntities("Group"),
  Create: (props) => <CreateEntity kind="Group" {...props} />,
  Details: GroupDialog,
};

const POLICIES: ListKind<Policy> = {
  title: "Policies",
  noun: "policy",
  icon: "lock",
  purpose: "A policy grants permissions to the users and groups that it is attached to.",
  load: listPolicies,
  columns: [
    ["Type", ({ isBuiltIn }) => isBuiltIn ? "Built-in" : "Custom"],
    ["Attached", ({ attachments }) => formatCount(attachments)],
  ],
  Create: CreatePolicy,
  Details: PolicyDialog,
};

const TABS = [["users", USERS], ["groups", GROUPS], ["policies", POLICIES]] as const;

export function IamPage({ page }: { readonly page: (typeof TABS)[number][0] }) {
  return (
    <>
      <nav class="tabs" aria-label="Users and permissions">
        {TABS.map(([tab, { title }]) => (
          <a
            key={tab}
            href={linkTo({ page: tab })}
            aria-current={tab === page ? "page" : undefined}
          >
            {title}
          </a>
        ))}
      </nav>
      {page === "policies"
        ? <List key={page} kind={POLICIES} />
        : <List key={page} kind={page === "users" ? USERS : GROUPS} />}
    </>
  );
}

interface Listed {
  readonly name: string;
  readonly isDisabled?: boolean;
}

function List<Item extends Listed>({ kind }: { readonly kind: ListKind<Item> }) {
  const { title, noun, load, Create, Details } = kind;
  const isUsers = noun === USERS.noun;
  const [open, setOpen] = useState<Item | string>();
  const { value: items, error, reload } = useLoad(() => load(), []);
  // A new item is known only by its name until the list has been loaded again.
  const opened = typeof open === "string" ? items?.find(({ name }) => name === open) : open;
  const show = (name?: string) => {
    setOpen(name);
    reload();
  };
  const renderItems = () => {
    const plural = title.toLowerCase();
    if (hasCode(error, "AccessDenied")) {
      return <Refused>You do not have permission to list {plural}.</Refused>;
    }
    if (items === undefined) return <Pending error={error} onRetry={reload} />;
    if (items.length === 0) {
      return (
        <Empty icon={kind.icon} title={`No ${plural} yet`}>
          <p>{kind.purpose}</p>
        </Empty>
      );
    }
    const columns = Object.fromEntries(kind.columns.map(([title]) => [title, "number"]));
    return (
      <Table columns={{ Name: "", ...columns }}>
        {items.map((item) => (
          <tr key={item.name} class={item.isDisabled ? "disabled" : ""}>
            <td class="name">
              <button type="button" onClick={() => setOpen(item)}>
                <Icon name={kind.icon} />
                <span>{item.name}</span>
              </button>
            </td>
            {kind.columns.map(([title, cell]) => <td key={title} class="number">{cell(item)}</td>)}
          </tr>
        ))}
      </Table>
    );
  };
  return (
    <>
      <header class="page-head">
        <h1>{title}</h1>
        {items && (
          <div class="buttons">
            <DialogButton
              kind={isUsers ? "plain" : "main"}
              icon="plus"
              dialog={<Create onCreated={show} />}
            >
              Create {noun}
            </DialogButton>
            {isUsers && (
              <DialogButton kind="main" icon="users" dialog={<MemberDialog onChange={reload} />}>
                Add member
              </DialogButton>
            )}
          </div>
        )}
      </header>
      {renderItems()}
      <Closer.Provider value={() => show()}>{opened && <Details {...opened} />}</Closer.Provider>
    </>
  );
}

function CreateEntity({ kind, onCreated }: CreateProps & { readonly kind: "User" | "Group" }) {
  const [name, nameField] = useField();
  const submit = async () => {
    await createEntity({ kind, name: name.trim() });
    onCreated(name.trim());
  };
  const parts = kind === "User" ? "access keys" : "members";
  return (
    <Dialog title={`Create ${kind.toLowerCase()}`} action="Create" onSubmit={submit}>
      <Field label="Name" {...nameField} hint={`You can add ${parts} and policies next.`} />
    </Dialog>
  );
}
