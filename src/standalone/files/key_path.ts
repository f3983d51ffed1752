/**
 * The reversible mapping between object keys and file paths. It does not access the file system.
 *
 * A key is split at "/", and each component is encoded as follows:
 *
 *     component                                  encoding
 *     ordinary                                   unchanged
 *     empty (in "/a", "a//b" or "dir/")          %~
 *     ".", "..", one that starts with "%~",      %~_ and the escaped text
 *       or one with control characters
 *     longer than 255 bytes when encoded         a directory named %~+ and up to 200 bytes of
 *                                                  escaped text, which contains the rest
 *     the last, if a directory has its name      %~= and the escaped text (the alias)
 *
 * Escaping writes control characters and "%" as %XX. A `%~+` name is always a directory, and a
 * `%~=` name is always a file. Any other name can be either. If both are needed, as for the keys
 * `a` and `a/b`, the file uses its alias.
 *
 * Some file systems reject certain names, or treat `Readme` and `readme` as one. There, a key that
 * cannot use its plain path uses its portable path, under the directory `%~@`. In a portable path,
 * every UTF-8 byte except lowercase letters, digits, "_", "-" and "." is written as %XX, and the
 * last component is always an alias. zs3 reads portable paths on every system, so a data directory
 * can be moved between systems.
 *
 * The longest path of a 1024-byte key has 3587 bytes ("\x01/" 512 times, as an alias), which leaves
 * 500 bytes of Linux's PATH_MAX for the bucket's directory. macOS allows less, which
 * `checkPathLength` enforces.
 */

import { parentOf } from "../../base/disk/paths.ts";
import { Buffer } from "node:buffer";
import { unlessThrown } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import { isDeviceName } from "../../base/disk/disk_names.ts";
import { parentsOf } from "../../base/disk/paths.ts";
import { isKey } from "../../store/names.ts";

const MARK = "%~";
const ESCAPED = "%~_";
const CONTINUED = "%~+";
const ALIAS = "%~=";
export const PORTABLE = "%~@";

const CHUNK_BYTES_MAX = 200;

// deno-lint-ignore no-control-regex -- the pattern must match control characters
const CONTROL = /[\0-\x1f\x7f]/;
// deno-lint-ignore no-control-regex -- as above
const CONTROL_OR_PERCENT = /[\0-\x1f\x7f%]/g;

/** The form of a key's path. The alias and the portable path are fallbacks for the plain path. */
export type Place = "plain" | "alias" | "portable";

export interface PlacedKey {
  readonly key: string;
  readonly place: Place;
}

/** A directory of a bucket, with its relative path and the result of `directoryToPrefix`. */
export interface KeyDirectory {
  readonly path: string;
  readonly prefix: string;
}

type Escape = (text: string) => string;

/** An escaping function, with the sizes that it gives to single characters. */
interface Escaping {
  readonly escape: Escape;
  readonly asciiBytes: readonly number[];
  /** The size of each UTF-8 byte of any other character. */
  readonly otherBytes: number;
}

const PERCENT = Array.from(
  { length: 0x80 },
  (_, code) => `%${code.toString(16).toUpperCase().padStart(2, "0")}`,
);
const TEXT = measure(escapeText);
const ALL = measure(escapeAll);

// Matches the common keys that need no escaping.
const ORDINARY = /^(?:[\w-][\w.-]{0,254}\/)*[\w-][\w.-]{0,254}$/;

/**
 * Returns the key's plain path. It is relative, and its components have at most 255 bytes and are
 * never empty, "." or "..".
 */
export function keyToPath(key: string): string {
  if (ORDINARY.test(key)) return key;
  return key.split("/").map((name) => splitLong(name, writeName, TEXT)).join("/");
}

/**
 * Returns the path that a key uses if a directory occupies its plain path. An alias never names a
 * directory.
 */
export function keyToAliasPath(key: string): string {
  const slash = key.lastIndexOf("/");
  const alias = splitLong(key.slice(slash + 1), (text) => ALIAS + escapeText(text), TEXT);
  return slash < 0 ? alias : `${keyToPath(key.slice(0, slash))}/${alias}`;
}

/**
 * Returns a path that is valid on every file system and collides with no other key's file or
 * directory.
 */
export function keyToPortablePath(key: string): string {
  const slash = key.lastIndexOf("/");
  const file = splitLong(key.slice(slash + 1), (text) => ALIAS + escapeAll(text), ALL);
  const folders = slash < 0 ? [] : key.slice(0, slash).split("/");
  return [PORTABLE, ...folders.map((name) => splitLong(name, writePortableName, ALL)), file]
    .join("/");
}

const PATH_OF = {
  plain: keyToPath,
  alias: keyToAliasPath,
  portable: keyToPortablePath,
} as const satisfies Record<Place, (key: string) => string>;

/** Returns the key that a path belongs to, or undefined if no valid key maps to the path. */
export function pathToKey(path: string): PlacedKey | undefined {
  const placed = path.startsWith(`${PORTABLE}/`) ? readPortable(path) : readPath(path);
  // Decoding is lenient, so the path is accepted only if it survives a round trip.
  const isCanonical = placed !== undefined && isKey(placed.key) &&
    path === PATH_OF[placed.place](placed.key);
  return isCanonical ? placed : undefined;
}

function readPath(path: string): PlacedKey | undefined {
  const slash = path.lastIndexOf("/");
  const last = path.slice(slash + 1);
  const place = last.startsWith(ALIAS) ? "alias" : "plain";
  const parent = foldersToText(path.slice(0, slash + 1));
  const name = place === "alias" ? unescapeText(last.slice(ALIAS.length)) : readName(last);
  return parent === undefined || name === undefined ? undefined : { key: parent + name, place };
}

function readPortable(path: string): PlacedKey | undefined {
  const slash = path.lastIndexOf("/");
  const name = path.slice(slash + 1);
  const parent = portableFoldersToText(path.slice(0, slash));
  if (parent === undefined || !name.startsWith(ALIAS)) return undefined;
  const text = unescapeAll(name.slice(ALIAS.length));
  return text === undefined ? undefined : { key: parent + text, place: "portable" };
}

/**
 * Returns the common prefix of the keys in a directory: "a/b/" for a/b, and "" for the bucket's
 * root. Returns undefined if the directory cannot contain any key. Unless it is a `%~+` directory,
 * every key with that prefix is stored under the directory or under `%~@`.
 *
 * The prefixes of portable directories get a suffix that makes them unique: "a/b/%~@" for %~@/a/b.
 */
export function directoryToPrefix(path: string): string | undefined {
  if (path === "") return "";
  const isPortable = isPortablePath(path);
  const prefix = isPortable ? portableFoldersToText(path) : foldersToText(path + "/");
  if (prefix === undefined || (prefix !== "" && !isKey(prefix))) return undefined;
  const toPath = isPortable ? keyToPortablePath : keyToPath;
  if (!toPath(prefix + childOf(prefix)).startsWith(path + "/")) return undefined;
  return isPortable ? markPortable(prefix) : prefix;
}

/**
 * Returns the folder that a directory stands for: "a/b/" for both a/b and %~@/a/b. Returns
 * undefined for the bucket's root, for `%~@` itself, and for the `%~+` parts of a long name.
 */
export function directoryToFolder(path: string): string | undefined {
  const prefix = directoryToPrefix(path);
  const folder = isPortablePath(path) ? prefix?.slice(0, -PORTABLE.length) : prefix;
  return folder?.endsWith("/") ? folder : undefined;
}

/**
 * Returns the directories above a key's file, starting with the bucket's root. `path` must be one
 * of the key's paths. Calling `directoryToPrefix` for each level would take quadratic time.
 */
export function directoriesOf(path: string): KeyDirectory[] {
  const isPortable = isPortablePath(path);
  const directories = [{ path: "", prefix: "" }];
  let text = "";
  let start = 0;
  for (const parent of parentsOf(path)) {
    const name = parent.slice(start);
    if (!isPortable) text += foldersToText(`${name}/`) ?? "";
    else if (start > 0) text += portableFoldersToText(`/${name}`) ?? "";
    directories.push({ path: parent, prefix: isPortable ? markPortable(text) : text });
    start = parent.length + 1;
  }
  return directories;
}

/** The result is unique, because other prefixes end with "/" or with a much longer chunk. */
function markPortable(prefix: string): string {
  return prefix + (prefix === "" || prefix.endsWith("/") ? PORTABLE : `/+${PORTABLE}`);
}

/** Returns whether a name differs from the part of the key that it stands for. */
export function isEscapedName(name: string): boolean {
  return name.startsWith(MARK);
}

export function isPortablePath(path: string): boolean {
  return path === PORTABLE || path.startsWith(`${PORTABLE}/`);
}

/**
 * Returns a suffix that turns a directory's prefix into a sample key, with which the caller checks
 * that keys with this prefix map to that directory. If the prefix ends inside a long component, the
 * suffix is long enough that the component is split at the same place.
 */
function childOf(prefix: string): string {
  return prefix.endsWith("/") ? "x" : "\u{10ffff}".repeat(LIMITS.pathComponentBytesMax / 4 + 1);
}

/**
 * Encodes a component with `write`, splitting off `%~+` directories until the rest fits in one
 * name.
 */
function splitLong(text: string, write: Escape, escaping: Escaping): string {
  let folders = "";
  for (let rest = text;;) {
    // Encoding never shortens a name.
    const name = rest.length > LIMITS.pathComponentBytesMax ? rest : write(rest);
    const isShort = 3 * name.length <= LIMITS.pathComponentBytesMax;
    if (isShort || Buffer.byteLength(name) <= LIMITS.pathComponentBytesMax) return folders + name;
    const chunk = firstChunk(rest, escaping);
    folders += `${CONTINUED}${escaping.escape(chunk)}/`;
    rest = rest.slice(chunk.length);
  }
}

/** Returns the longest prefix of whole code points whose escaped form fits in CHUNK_BYTES_MAX. */
function firstChunk(text: string, { asciiBytes, otherBytes }: Escaping): string {
  let bytes = 0;
  let end = 0;
  for (let code; (code = text.codePointAt(end)) !== undefined; end += code > 0xffff ? 2 : 1) {
    bytes += code < 0x80
      ? asciiBytes[code] ?? 1
      : otherBytes * (code < 0x800 ? 2 : code > 0xffff ? 4 : 3);
    if (bytes > CHUNK_BYTES_MAX) break;
  }
  return text.slice(0, end);
}

function measure(escape: Escape): Escaping {
  const sizeOf = (code: number): number => Buffer.byteLength(escape(String.fromCharCode(code)));
  const asciiBytes = Array.from({ length: 0x80 }, (_, code) => sizeOf(code));
  return { escape, asciiBytes, otherBytes: sizeOf(0x80) / 2 };
}

function writeName(text: string): string {
  if (text === "") return MARK;
  const isOrdinary = !text.startsWith(MARK) && text !== "." && text !== ".." && !CONTROL.test(text);
  return isOrdinary ? text : ESCAPED + escapeText(text);
}

/** Reverses `writeName`. Returns undefined for a name in any other form. */
function readName(name: string): string | undefined {
  if (!name.startsWith(MARK)) return name;
  if (name === MARK) return "";
  return name.startsWith(ESCAPED) ? unescapeText(name.slice(ESCAPED.length)) : undefined;
}

/** Decodes the directory part of a path, which is empty or ends with "/". */
function foldersToText(path: string): string | undefined {
  let text = "";
  for (const folder of path.split("/").slice(0, -1)) {
    if (folder.startsWith(CONTINUED)) {
      text += unescapeText(folder.slice(CONTINUED.length));
      continue;
    }
    const name = readName(folder);
    if (name === undefined) return undefined;
    text += name + "/";
  }
  return text;
}

function escapeText(text: string): string {
  return text.replace(CONTROL_OR_PERCENT, percent);
}

function unescapeText(text: string): string {
  return text.replace(
    /%([0-9A-F]{2})/g,
    (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)),
  );
}

/** Encodes a directory name of a portable path. */
function writePortableName(text: string): string {
  if (text === "") return MARK;
  const escaped = escapeAll(text);
  return isDeviceName(escaped) ? percent(escaped.charAt(0)) + escaped.slice(1) : escaped;
}

/** Decodes the path of `%~@`, or of a directory under it, to a key prefix. */
function portableFoldersToText(path: string): string | undefined {
  let text = "";
  for (const folder of path.split("/").slice(1)) {
    const isCut = folder.startsWith(CONTINUED);
    const name = folder === MARK
      ? ""
      : unescapeAll(isCut ? folder.slice(CONTINUED.length) : folder);
    if (name === undefined) return undefined;
    text += isCut ? name : name + "/";
  }
  return text;
}

/** Escapes every character that a file system might normalize, reject or interpret. */
function escapeAll(text: string): string {
  return encodeURIComponent(text).replace(/(?<!%.?)[A-Z]|[!'()*~]|\.$/g, percent);
}

function unescapeAll(text: string): string | undefined {
  return unlessThrown(URIError, () => decodeURIComponent(text));
}

function percent(character: string): string {
  return PERCENT[character.charCodeAt(0)] ?? character;
}

/** Returns the plain path of an object's file, or of a folder if the key ends with a slash. */
export function entryToPath(key: string): string {
  return key.endsWith("/") ? parentOf(keyToPath(`${key}x`)) : keyToPath(key);
}
