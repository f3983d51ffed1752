/**
 * Marks the errors and report items whose text any authorized user may read, because it names no
 * copy, no path on the server and no other object. A copy of a marked value is not marked, so text
 * that is added to it, or that comes from stored data, stays private.
 */

const marked = new WeakSet<object>();

export function markPublic<T extends object>(value: T): T {
  marked.add(value);
  return value;
}

export function isPublic(value: unknown): boolean {
  return value instanceof Object && marked.has(value);
}
