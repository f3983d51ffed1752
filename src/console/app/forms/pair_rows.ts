/** The rows of an editor for names and values. A typed name can be empty or repeated. */

import { listPairs, type Values } from "./form.ts";

export type Row = readonly [name: string, value: string];

/** Returns a typed name as the server stores it. */
export type Normalize = (name: string) => string;

export function valuesOfRows(rows: readonly Row[], normalize: Normalize): Values {
  return Object.fromEntries(listNamed(rows, normalize));
}

export function findRepeatedName(rows: readonly Row[], normalize: Normalize): string | undefined {
  const names = listNamed(rows, normalize).map(([name]) => name);
  return names.find((name, at) => names.indexOf(name) < at);
}

/**
 * Adds another client's change from `before` to `after` to the user's rows. A row that the user has
 * not edited follows the change. The other client's new value gets a row of its own, unless the
 * user has edited the value of that existing name, or has typed the same pair.
 */
export function mergeRows(
  rows: readonly Row[],
  before: Values,
  after: Values,
  normalize: Normalize,
): readonly Row[] {
  const old = new Map(listPairs(before));
  const now = new Map(listPairs(after));
  const kept = rows.flatMap(([name, value]): Row[] => {
    if (old.get(normalize(name)) !== value) return [[name, value]];
    const theirs = now.get(normalize(name));
    return theirs === undefined ? [] : [[name, theirs]];
  });
  const hasRow = ([name, value]: Row): boolean =>
    kept.some((row) => normalize(row[0]) === name && (old.has(name) || row[1] === value));
  return [...kept, ...[...now].filter((pair) => pair[1] !== old.get(pair[0]) && !hasRow(pair))];
}

/** Returns the rows that have a name, with that name as the server stores it. */
function listNamed(rows: readonly Row[], normalize: Normalize): readonly Row[] {
  return rows.map(([name, value]): Row => [normalize(name), value]).filter(([name]) => name !== "");
}
