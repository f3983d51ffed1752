/** Helpers that the IAM operations share to find, list and describe entities. */

import { S3Error } from "../../../base/errors.ts";
import {
  arnOf,
  type Entity,
  type Holder,
  type Identities,
} from "../../access/identities/identities.ts";
import type { ActionCall, ResourceOf, Result, Value } from "./action.ts";
import { type Input, pathOf, requireName } from "./input.ts";

/** A kind of entity that can have policies, as the names of operations and parameters spell it. */
export type Noun = keyof typeof KINDS;

const KINDS = { User: "user", Group: "group", Role: "role" } as const;
const PAGE_MAX = 1000;

/** Returns the list page that `Marker` and `MaxItems` select, as the member `name`. */
export function page(input: Input, name: string, items: readonly Value[]): Result {
  const from = Number(input.get("Marker") ?? 0) || 0;
  const wanted = Number(input.get("MaxItems") ?? PAGE_MAX) || PAGE_MAX;
  const to = from + Math.min(Math.max(wanted, 1), PAGE_MAX);
  const IsTruncated = to < items.length;
  return { [name]: items.slice(from, to), IsTruncated, ...(IsTruncated && { Marker: `${to}` }) };
}

/** Returns the entities whose path starts with the request's `PathPrefix`. */
export function underPath<T extends Entity>(input: Input, items: readonly T[]): T[] {
  const prefix = pathOf(input, "PathPrefix");
  return items.filter(({ path }) => path.startsWith(prefix));
}

export function describeEntity(noun: Noun, entity: Entity): Result {
  return {
    Path: entity.path,
    [`${noun}Name`]: entity.name,
    [`${noun}Id`]: entity.id,
    Arn: arnOf(KINDS[noun], entity),
    CreateDate: new Date(entity.createdMs),
  };
}

export function describeTags(tags: Readonly<Record<string, string>>): Result[] {
  return Object.entries(tags).map(([Key, Value]) => ({ Key, Value }));
}

/** Throws EntityAlreadyExists if `name` is taken. The comparison is case-insensitive. */
export function requireNew(items: readonly { readonly name: string }[], name: string): void {
  if (!items.some((item) => item.name.toLowerCase() === name.toLowerCase())) return;
  throw new S3Error("EntityAlreadyExists", { message: `${name} already exists.` });
}

/** Returns the item whose name is the value of `parameter`. Throws NoSuchEntity. */
export function requireNamed<T extends { readonly name: string }>(
  items: readonly T[],
  input: Input,
  parameter: string,
): T {
  const name = requireName(input, parameter);
  // Most changes configure an entity that was just created, and new entities come last.
  return items.findLast((item) => item.name === name) ?? absent(name);
}

/**
 * Selects the ARN of the named entity. If the entity does not exist yet, the ARN uses the request's
 * `Path`.
 */
export function namedResource(noun: Noun, defaultName = ""): ResourceOf {
  return ({ input, identities }) => {
    const name = input.get(`${noun}Name`) ?? defaultName;
    const found = holdersOf(identities, noun).find((item) => item.name === name);
    return arnOf(KINDS[noun], found ?? { name, path: input.get("Path") ?? "/" });
  };
}

/** Selects the ARN that the named entity will have after the update. */
export function updatedResource(noun: Noun): ResourceOf {
  return ({ input, identities }) => {
    const old = holdersOf(identities, noun).find(({ name }) => name === input.get(`${noun}Name`));
    return arnOf(KINDS[noun], {
      name: input.get(`New${noun}Name`) ?? old?.name ?? "",
      path: input.get("NewPath") ?? old?.path ?? "/",
    });
  };
}

/** Returns the user, group or role that the request names. Throws NoSuchEntity. */
export function requireEntity(noun: Noun, { input, identities }: ActionCall): Holder {
  return requireNamed(holdersOf(identities, noun), input, `${noun}Name`);
}

function holdersOf(identities: Identities, noun: Noun): readonly Holder[] {
  return identities[`${KINDS[noun]}s`];
}

export function absent(what: string): never {
  throw new S3Error("NoSuchEntity", { message: `${what} cannot be found.` });
}

export function conflict(message: string): S3Error {
  return new S3Error("DeleteConflict", { message });
}
