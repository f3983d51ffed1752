/** Reads a folder tree with the system's own tools, and asks real users what they can read. */

import { listPaths } from "../outcome.ts";
import { FAMILY, WORK } from "../users.ts";

export interface Entry {
  readonly kind: "folder" | "file" | "link";
  /** A file's text or a link's target. */
  readonly content: string;
  readonly owner: number;
  /** The group, the mode and both ACLs in the notation of `getfacl`, with the masks applied. */
  readonly access: string;
  /** The names of the users who can read a file. */
  readonly readers: readonly UserName[];
}

/** The entries by their relative paths, in sorted order. The root is `.`. */
export type Tree = ReadonlyMap<string, Entry>;

export type Likeness = (first: Entry, second: Entry) => boolean;

/** A file in the share whose arrival in the mirror shows that earlier changes were noticed. */
export const CLOCK_FILE = "Clock.txt";
/** Each user's primary group has the user's id. The kernel needs no accounts for them. */
export const USERS = {
  alice: { uid: 5001, groups: [FAMILY] },
  bob: { uid: 5002, groups: [FAMILY, WORK] },
  carol: { uid: 5003, groups: [WORK] },
  guest: { uid: 5004, groups: [5004] },
} as const;
export type UserName = keyof typeof USERS;
const USER_NAMES = Object.keys(USERS) as UserName[];

/** Runs a script in `cwd`, and returns its output. Throws if one of its commands fails. */
export function shell(cwd: string, script: string, args: readonly string[] = []): string {
  const command = new Deno.Command("sh", { cwd, args: ["-ec", script, "sh", ...args] });
  const { success, stdout, stderr } = command.outputSync();
  if (!success) throw new Error(`${script} failed: ${new TextDecoder().decode(stderr)}`);
  return new TextDecoder().decode(stdout);
}

/** Leaves out `CLOCK_FILE` and the folders of zs3 itself, whose names begin with `%~`. */
export function readTree(root: string): Tree {
  const paths = [".", ...listPaths(root, (name) => name !== CLOCK_FILE && !name.startsWith("%~"))];
  const stats = new Map(paths.map((path) => [path, Deno.lstatSync(`${root}/${path}`)]));
  const acls = readAcls(root, paths.filter((path) => !stats.get(path)?.isSymlink));
  const readable = askUsers(root, paths.filter((path) => stats.get(path)?.isFile));
  const tree = new Map<string, Entry>();
  for (const [path, stat] of stats) {
    const kind = stat.isFile ? "file" : stat.isDirectory ? "folder" : "link";
    const read = { file: Deno.readTextFileSync, link: Deno.readLinkSync, folder: () => "" }[kind];
    tree.set(path, {
      kind,
      content: read(`${root}/${path}`),
      owner: stat.uid ?? 0,
      access: acls.get(path) ?? "",
      readers: USER_NAMES.filter((name) => readable.has(`${name} ${path}`)),
    });
  }
  return tree;
}

/** Returns `USER PATH` for each of the files that a user can read. */
export function askUsers(root: string, files: readonly string[]): Set<string> {
  const probe = `'for f; do if test -r "$f"; then echo "$0 $f"; fi; done'`;
  const script = Object.entries(USERS).map(([name, { uid, groups }]) =>
    `setpriv --reuid=${uid} --regid=${uid} --groups=${groups} sh -c ${probe} ${name} "$@"`
  );
  return new Set(shell(root, script.join("\n"), files).split("\n").filter(Boolean));
}

export function pathsOf(tree: Tree, ...kinds: readonly Entry["kind"][]): string[] {
  return [...tree].filter(([path, { kind }]) => path !== "." && kinds.includes(kind))
    .map(([path]) => path);
}

export function isWithin(path: string, folder: string): boolean {
  return folder === "." || path === folder || path.startsWith(`${folder}/`);
}

/** Describes each path that only one tree has, or whose entries are not `alike`. */
export function findDifferences(
  paths: Iterable<string>,
  [expected, actual]: readonly [Tree, Tree],
  alike: Likeness,
): string[] {
  return [...new Set(paths)].flatMap((path) => {
    const wanted = expected.get(path);
    const found = actual.get(path);
    if (wanted && found ? alike(wanted, found) : wanted === found) return [];
    return [`${path} is ${describeEntry(found)} instead of ${describeEntry(wanted)}`];
  });
}

export const sameContent: Likeness = (a, b) => a.kind === b.kind && a.content === b.content;
export const sameAccess: Likeness = (a, b) => a.owner === b.owner && a.access === b.access;
export const sameReaders: Likeness = (a, b) => a.readers.join() === b.readers.join();

/** Tolerates a new owner, because only root can keep the old one. An ACL may then name either. */
export const sameRights: Likeness = (a, b) => {
  const owners = new RegExp(` (default:)?(user:(${a.owner}|${b.owner})|mask:):\\S+`, "g");
  if (a.owner === b.owner) return a.access === b.access;
  return a.access.replace(owners, "") === b.access.replace(owners, "");
};

export function describeEntry(entry: Entry | undefined): string {
  if (entry === undefined) return "nothing";
  const { kind, content, owner, access, readers } = entry;
  return `${kind} "${content}" (owner ${owner}, ${access}, read by ${readers.join() || "no user"})`;
}

function readAcls(root: string, paths: readonly string[]): Map<string, string> {
  const blocks = shell(root, 'getfacl --numeric "$@"', paths).trim().split("\n\n");
  return new Map(blocks.map((block, index) => {
    const [_file, _owner, ...lines] = block.replace(/# |\S{3}\t+#effective:/g, "").split("\n");
    return [paths[index] ?? "", lines.join(" ")];
  }));
}
