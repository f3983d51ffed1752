/** Helpers that the IAM operations share to find, list and describe entities. */

import { S3Error } from "../../../base/errors.ts";
import { arnOf, type Entity, type EntityKind } from "../../access/identities/identities.ts";
import type { Result, Value } from "./action.ts";
import { type Input, requireName } from "./input.ts";

const PAGE_MAX = 1000;

/** Returns the list page that `Marker` and `MaxItems` select, as the member `name`. */
export function page(input: Input, name: string, items: readonly Value[]): Result {
  const from = Number(input.get("Marker") ?? 0) || 0;
  const wanted = Number(input.get("MaxItems") ?? PAGE_MAX) || PAGE_MAX;
  const to = from + Math.min(Math.max(wanted, 1), PAGE_MAX);
  const IsTruncated = to < items.length;
  return { [name]: items.slice(from, to), IsTruncated, ...(IsTruncated && { Marker: `${to}` }) };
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
 * Returns the ARN of the named entity. If the entity does not exist yet, the ARN uses the request's
 * `Path`.
 */
export function arnOfNamed(
  kind: EntityKind,
  items: readonly Pick<Entity, "name" | "path">[],
  name: string,
  input: Input,
): string {
  const found = items.find((item) => item.name === name);
  return arnOf(kind, found ?? { name, path: input.get("Path") ?? "/" });
}

/** Returns the ARN that the entity named by `parameter` will have after the update. */
export function arnOfUpdated(
  kind: EntityKind,
  items: readonly Pick<Entity, "name" | "path">[],
  parameter: string,
  input: Input,
): string {
  const old = items.find(({ name }) => name === input.get(parameter));
  return arnOf(kind, {
    name: input.get(`New${parameter}`) ?? old?.name ?? "",
    path: input.get("NewPath") ?? old?.path ?? "/",
  });
}

export function absent(what: string): never {
  throw new S3Error("NoSuchEntity", { message: `${what} cannot be found.` });
}

export function conflict(message: string): S3Error {
  return new S3Error("DeleteConflict", { message });
}
