/** The list pages, lookups and errors that all IAM operations share. */

import { S3Error } from "../../../base/errors.ts";
import type { Entity } from "../../access/identities/identities.ts";
import type { Input } from "./input.ts";
import type { Result, Value } from "./action.ts";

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
  const prefix = input.path("PathPrefix");
  return items.filter(({ path }) => path.startsWith(prefix));
}

export function describeTags(tags: Readonly<Record<string, string>>): Result[] {
  return Object.entries(tags).map(([Key, Value]) => ({ Key, Value }));
}

/** Throws EntityAlreadyExists if `name` is taken. The comparison is case-insensitive. */
export function requireNew(items: readonly { readonly name: string }[], name: string): void {
  if (!items.some((item) => item.name.toLowerCase() === name.toLowerCase())) return;
  throw alreadyExists(`${name} already exists.`);
}

/** Returns the item whose name is the value of `parameter`. Throws NoSuchEntity. */
export function requireNamed<T extends { readonly name: string }>(
  items: readonly T[],
  input: Input,
  parameter: string,
): T {
  const name = input.requireName(parameter);
  // Most changes configure an entity that was just created, and new entities come last.
  return items.findLast((item) => item.name === name) ?? absent(name);
}

export function absent(what: string): never {
  throw new S3Error("NoSuchEntity", { message: `${what} cannot be found.` });
}

export function conflict(message: string): S3Error {
  return new S3Error("DeleteConflict", { message });
}

export function alreadyExists(message: string): S3Error {
  return new S3Error("EntityAlreadyExists", { message });
}
