/** The screen for users, groups and policies. Each tab has a list whose rows open dialogs. */

import type { ComponentChildren, ComponentType } from "preact";
import { useState } from "preact/hooks";
import type { Client } from "../../api/client.ts";
import { createEntity, type Entity, listEntities } from "../../api/iam.ts";
import { listPolicies, type Policy } from "../../api/policies.ts";
import { hasCode } from "../../api/server_error.ts";
import { Button } from "../../parts/button.tsx";
import { useClient } from "../../parts/client_context.ts";
import { Dialog } from "../../parts/dialog.tsx";
import { Field } from "../../parts/field.tsx";
import { formatCount, formatDate } from "../../parts/format.ts";
import { Icon, type IconName } from "../../parts/icon.tsx";
import { linkTo } from "../../parts/route.ts";
import { Empty, Pending, Refused } from "../../parts/states.tsx";
import { type Loaded, useLoad } from "../../parts/use_load.ts";
import { Table } from "../../parts/table.tsx";
import { GroupDialog, UserDialog } from "./entity_dialogs.tsx";
import { CreatePolicy, type CreateProps, PolicyDialog } from "./policy_dialogs.tsx";

/** The parts in which the three lists differ. */
interface ListKind<Item> {
  readonly title: string;
  readonly noun: string;
  readonly icon: IconName;
  /** The explanation that an empty list shows. */
  readonly purpose: string;
  readonly load: (client: Client) => Promise<readonly Item[]>;
  readonly columns: readonly (readonly [title: string, cell: (item: Item) => string])[];
  readonly Create: ComponentType<CreateProps>;
  readonly details: (item: Item, onClose: () => void) => ComponentChildren;
}

const USERS: ListKind<Entity> = {
  title: "Users",
  noun: "user",
  icon: "key",
  purpose: "Create a user for each person or application, with only the permissions it needs.",
  load: (client) => listEntities(client, "User"),
  columns: [["Created", ({ created }) => formatDate(created)]],
  Create: (props) => <CreateEntity kind="User" {...props} />,
  details: ({ name }, onClose) => <UserDialog name={name} onClose={onClose} />,
};

const GROUPS: ListKind<Entity> = {
  ...USERS,
  title: "Groups",
  noun: "group",
  icon: "users",
  purpose: "The policies of a group apply to all of its members.",
  load: (client) => listEntities(client, "Group"),
  Create: (props) => <CreateEntity kind="Group" {...props} />,
  details: ({ name }, onClose) => <GroupDialog name={name} onClose={onClose} />,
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
  details: (policy, onClose) => <PolicyDialog policy={policy} onClose={onClose} />,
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

function List<Item extends { readonly name: string }>({ kind }: { readonly kind: ListKind<Item> }) {
  const { title, noun, load, Create, details } = kind;
  const client = useClient();
  const [open, setOpen] = useState<Item | string>();
  const [isCreating, setCreating] = useState(false);
  const { value: items, error, reload } = useLoad(() => load(client), []);
  // A new item is known only by its name until the list has been loaded again.
  const opened = typeof open === "string" ? items?.find(({ name }) => name === open) : open;
  const close = () => {
    setOpen(undefined);
    reload();
  };
  const showCreated = (name: string) => {
    setOpen(name);
    reload();
  };
  return (
    <>
      <header class="page-head">
        <h1>{title}</h1>
        {items && (
          <Button kind="main" icon="plus" onPress={() => setCreating(true)}>Create {noun}</Button>
        )}
      </header>
      <ListBody {...{ kind, items, error, reload }} onOpen={setOpen} />
      {isCreating && <Create onClose={() => setCreating(false)} onCreated={showCreated} />}
      {opened && details(opened, close)}
    </>
  );
}

interface ListBodyProps<Item> extends Omit<Loaded<unknown>, "value"> {
  readonly kind: ListKind<Item>;
  readonly items: readonly Item[] | undefined;
  readonly onOpen: (item: Item) => void;
}

function ListBody<Item extends { readonly name: string }>(
  { kind, items, error, reload, onOpen }: ListBodyProps<Item>,
) {
  const plural = kind.title.toLowerCase();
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
        <tr key={item.name}>
          <td class="name">
            <button type="button" onClick={() => onOpen(item)}>
              <Icon name={kind.icon} />
              <span>{item.name}</span>
            </button>
          </td>
          {kind.columns.map(([title, cell]) => <td key={title} class="number">{cell(item)}</td>)}
        </tr>
      ))}
    </Table>
  );
}

function CreateEntity(
  { kind, onClose, onCreated }: CreateProps & { readonly kind: "User" | "Group" },
) {
  const client = useClient();
  const [name, setName] = useState("");
  const submit = async () => {
    await createEntity(client, { kind, name: name.trim() });
    onCreated(name.trim());
  };
  const parts = kind === "User" ? "access keys" : "members";
  return (
    <Dialog
      title={`Create ${kind.toLowerCase()}`}
      action="Create"
      onClose={onClose}
      onSubmit={submit}
    >
      <Field
        label="Name"
        value={name}
        onChange={setName}
        hint={`You can add ${parts} and policies next.`}
        isFocused
      />
    </Dialog>
  );
}
