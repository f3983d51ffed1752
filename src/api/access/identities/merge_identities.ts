/** Adds the identities of another store to this one's, without changing any that it already has. */

import { isDeepStrictEqual } from "node:util";
import { type Draft, isKeyTaken, newId } from "./access_keys.ts";
import { type AccessKey, allKeys, type Identities, policyArn, providerArn } from "./identities.ts";
import { seal, unseal } from "./secret_box.ts";

export interface MergeResult {
  readonly added: number;
  /** The number of identities that both stores already had in the same form. */
  readonly present: number;
  readonly refused: readonly { readonly name: string; readonly reason: string }[];
}

/** A user, group, role, policy, provider or service account. */
interface Item {
  readonly list: Exclude<keyof Identities, "dataKey" | "isEmulated">;
  /** The kind and the name, as in "user alice". */
  readonly name: string;
  /** The id or ARN by which other identities refer to this one. */
  readonly reference: string;
  readonly keys: readonly AccessKey[];
  readonly value: object;
}

const ID_PREFIXES = { users: "AIDA", groups: "AGPA", roles: "AROA" } as const;
const DIFFERS = "the other store has a different one with this name or access key";
const RELATED = "this node is an earlier state of the other store, which may have deleted it";

/**
 * Changes the draft. An identity is refused together with all that depend on it, so that none gets
 * other permissions than it had. `isConfigured` tells whether the settings define an access key.
 */
export function mergeIdentities(
  draft: Draft,
  source: Pick<Draft, "identities" | "dataKey">,
  isConfigured: (accessKeyId: string) => boolean,
): MergeResult {
  const own = new Map(
    listItems(decrypt(draft)).map(({ name, value }) => [name.toLowerCase(), value]),
  );
  const all = listItems(withLocalIds(decrypt(source), draft));
  const missing = all.filter(({ name, value }) => !isSame(value, own.get(name.toLowerCase())));
  const isRelated = haveCommonPast(draft, source);
  const refused = new Map<Item, string>();
  for (const item of missing) {
    const isTaken = own.has(item.name.toLowerCase()) ||
      item.keys.some(({ id }) => isKeyTaken(draft.identities, id) || isConfigured(id));
    if (isTaken || isRelated) refused.set(item, isTaken ? DIFFERS : RELATED);
    else if (item.keys.some(({ secret }) => secret === "")) {
      refused.set(item, "its secret key is lost");
    }
  }
  // The iteration also visits the entries that it adds.
  for (const cause of refused.keys()) {
    for (const item of missing) {
      if (refused.has(item) || !dependsOn(item, cause)) continue;
      refused.set(item, `it depends on the ${cause.name}`);
    }
  }
  const added = missing.filter((item) => !refused.has(item));
  for (const { list, keys, value } of added) {
    for (const key of keys) key.secret = seal(draft.dataKey, key.secret, key.id);
    const values: object[] = draft.identities[list] ??= [];
    values.push(value);
  }
  return {
    added: added.length,
    present: all.length - missing.length,
    refused: Array.from(refused, ([{ name }, reason]) => ({ name, reason })),
  };
}

export function listItems(identities: Identities): Item[] {
  const { users, groups, roles, policies, providers, serviceAccounts = [] } = identities;
  const item = (
    list: Item["list"],
    name: string,
    reference: string,
    value: object,
    keys: readonly AccessKey[] = [],
  ): Item => ({ list, name, reference, value, keys });
  return [
    ...users.map((it) => item("users", `user ${it.name}`, it.id, it, it.keys)),
    ...groups.map((it) => item("groups", `group ${it.name}`, it.id, it)),
    ...roles.map((it) => item("roles", `role ${it.name}`, it.id, it)),
    ...policies.map((it) => item("policies", `policy ${it.name}`, policyArn(it), it)),
    ...providers.map((it) => item("providers", `provider ${it.url}`, providerArn(it), it)),
    ...serviceAccounts.map((it) =>
      item("serviceAccounts", `service account ${it.id}`, it.id, it, [it])
    ),
  ];
}

/** Returns a copy with plaintext secret keys. One that cannot be decrypted is empty. */
function decrypt({ identities, dataKey }: Pick<Draft, "identities" | "dataKey">): Identities {
  const copy: Identities = JSON.parse(JSON.stringify(identities));
  for (const key of allKeys(copy)) {
    key.secret = unseal(dataKey, key.secret, key.id) ?? "";
    delete key.formerSecrets; // Their ciphertext would make equal users differ.
  }
  return copy;
}

/** Gives each entity its namesake's id or a new one, so that a merge leaves no shared ids. */
function withLocalIds(source: Identities, { identities, random }: Draft): Identities {
  const ids = new Map<unknown, string>();
  for (const list of ["users", "groups", "roles"] as const) {
    const known = new Map(identities[list].map(({ name, id }) => [name, id]));
    for (const { name, id } of source[list]) {
      ids.set(id, known.get(name) ?? newId(ID_PREFIXES[list], random));
    }
  }
  return JSON.parse(JSON.stringify(source), (_, value) => ids.get(value) ?? value);
}

/** Returns whether one store was a snapshot of the other, and may revive revoked credentials. */
function haveCommonPast(...stores: Pick<Draft, "identities" | "dataKey">[]): boolean {
  const values = stores.flatMap(({ identities: { users, groups, roles }, dataKey }) => [
    dataKey.toHex(),
    ...[...users, ...groups, ...roles].map(({ id }) => id),
  ]);
  return new Set(values).size < values.length;
}

/** Ignores what differs when two nodes apply the same declaration. */
function isSame(one: object, other: object | undefined): boolean {
  const isIncidental = (name: string, value: unknown) =>
    name === "createdMs" || name === "grantedMs" ||
    (name === "id" && String(value).startsWith("ANPA"));
  const essence = (item: object): unknown =>
    JSON.parse(
      JSON.stringify(item, (name, value) => isIncidental(name, value) ? undefined : value),
    );
  return other !== undefined && isDeepStrictEqual(essence(one), essence(other));
}

/** A member depends on its group too, because the group's policies may deny something. */
function dependsOn(item: Item, other: Item): boolean {
  const mentions = (one: Item, { reference }: Item) =>
    JSON.stringify(one.value).includes(reference);
  return mentions(item, other) || (other.list === "groups" && mentions(other, item));
}
