/**
 * An order-preserving encoding of record names as strings. Their UTF-8 bytes sort in the order
 * defined by `NameBound` in content_store.ts. The encoding avoids NUL, at which node:sqlite
 * truncates strings.
 */

import type { RecordRange } from "./content_store.ts";
import type { RecordKind, RecordName } from "./record.ts";

/** The prefix of each kind. The letters sort in the same order as the kinds. */
const LETTERS = {
  bucket: "b",
  object: "o",
  part: "p",
  upload: "u",
  version: "v",
} as const satisfies Record<RecordKind, string>;

const KINDS = new Map<string, RecordKind>(
  Object.entries(LETTERS).map(([kind, letter]) => [letter, kind as RecordKind]),
);

/**
 * The separator between the components of a name. It sorts before every character of an escaped
 * component.
 */
const END = "\x01";
/** The smallest string greater than every string that starts with END. */
const PAST_END = "\x02";
/** The first character of the escape sequences for U+0000 to U+0002, which preserve their order. */
const ESCAPE = "\x02";

/** A string greater than every encoded name. The empty string is less than all of them. */
export const PAST_NAMES = "w";

/** A range of encoded names, from `lower` (optionally inclusive) to `before` (exclusive). */
export interface TextBounds {
  readonly lower: string;
  readonly isLowerIncluded: boolean;
  readonly before: string;
  readonly isDescending: boolean;
}

export function nameToText({ kind, bucket, key, sub }: RecordName): string {
  return bucketToText(kind, bucket) + END + escaped(key) + END + escaped(sub);
}

/** Decodes a name. Throws TypeError if the string is not an encoded name. */
export function textToName(text: string): RecordName {
  // A listing decodes a name for each row, and `split` is several times slower than these searches.
  const kind = text[1] === END ? KINDS.get(text.charAt(0)) : undefined;
  const bucketEnd = text.indexOf(END, 2);
  const keyEnd = text.indexOf(END, bucketEnd + 1);
  if (kind === undefined || bucketEnd < 0 || keyEnd < 0 || text.includes(END, keyEnd + 1)) {
    throw new TypeError(`not a record's name: ${JSON.stringify(text)}`);
  }
  return {
    kind,
    bucket: unescaped(text.slice(2, bucketEnd)),
    key: unescaped(text.slice(bucketEnd + 1, keyEnd)),
    sub: unescaped(text.slice(keyEnd + 1)),
  };
}

/** Returns the bounds that contain exactly the encoded names in the range. */
export function rangeToTexts(
  { kind, bucket, from, before, isDescending = false }: RecordRange,
): TextBounds {
  const base = bucketToText(kind, bucket);
  return {
    lower: nameToText({ kind, bucket, key: from.key, sub: from.kind === "after" ? from.sub : "" }),
    isLowerIncluded: from.kind === "from",
    before: before === undefined ? base + PAST_END : base + END + escaped(before),
    isDescending,
  };
}

/** Returns the bounds that contain all encoded names of one kind. */
export function kindToTexts(kind: RecordKind): TextBounds {
  const letter = LETTERS[kind];
  return {
    lower: letter + END,
    isLowerIncluded: true,
    before: letter + PAST_END,
    isDescending: false,
  };
}

function bucketToText(kind: RecordKind, bucket: string): string {
  return LETTERS[kind] + END + escaped(bucket);
}

// deno-lint-ignore no-control-regex
const LOWEST = /[\0-\x02]/g;
// deno-lint-ignore no-control-regex
const ESCAPED = /\x02([\x03-\x05])/g;
const SHIFT = 3;

function escaped(piece: string): string {
  if (piece.search(LOWEST) < 0) return piece;
  return piece.replace(
    LOWEST,
    (char) => ESCAPE + String.fromCharCode(char.charCodeAt(0) + SHIFT),
  );
}

function unescaped(piece: string): string {
  if (!piece.includes(ESCAPE)) return piece;
  return piece.replace(
    ESCAPED,
    (_, char: string) => String.fromCharCode(char.charCodeAt(0) - SHIFT),
  );
}
