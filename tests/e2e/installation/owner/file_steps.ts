/**
 * Applies a change to the share, and its shell command to a twin of the share. The twin decides
 * which entries must exist, and the four rules of access decide who may read them.
 */

import { posix } from "node:path";
import type { SeededRandom } from "../../../support/seed.ts";
import { settle } from "./checks.ts";
import { type Change, drawChangeByHand, drawRequest, newText } from "./file_changes.ts";
import type { Request } from "./file_changes.ts";
import type { Owner } from "./owner.ts";
import {
  describeEntry,
  findDifferences,
  isWithin,
  type Likeness,
  readTree,
  sameAccess,
  sameContent,
  sameReaders,
  sameRights,
  shell,
  type Tree,
  type UserName,
  USERS,
} from "./tree.ts";

/** The share before a change, and the share and its twin afterward. */
interface Trees {
  readonly before: Tree;
  readonly after: Tree;
  readonly twin: Tree;
}

export async function changeThroughS3(owner: Owner, random: SeededRandom): Promise<void> {
  const change = drawRequest(owner, random);
  const { from } = change.request ?? {};
  const readsEdit = from !== undefined &&
    [...owner.tree].some(([path, { content }]) => isWithin(path, from) && content.startsWith("E"));
  // The server refuses to read a file that looks damaged until the owner has decided.
  if (readsEdit && owner.hasUndecidedEdit) await settle(owner);
  await applyChange(owner, change);
}

export function changeByHand(owner: Owner, random: SeededRandom): Promise<void> {
  return applyChange(owner, drawChangeByHand(owner, random));
}

/** Writes an object of the ordinary bucket. Those named `secret` are encrypted. */
export async function storeDocument(owner: Owner, random: SeededRandom): Promise<void> {
  const isSecret = random.oneIn(2);
  const key = `${isSecret ? "secret" : "plain"}${random.below(4)}`;
  const text = newText(owner, random);
  const headers = isSecret ? { "x-amz-server-side-encryption": "AES256" } : {};
  const { code, text: answer } = await owner.machine.send("PUT", `docs/${key}`, headers, text);
  owner.note(`PUT docs/${key} → ${code}`);
  if (code !== 200) throw new Error(answer);
  owner.docs.set(key, text);
}

async function applyChange(owner: Owner, { script, request }: Change): Promise<void> {
  const share = owner.machine.folder;
  const twin = `${owner.machine.root}/twin`;
  // A new twin for each change keeps one fault from causing findings in all later steps.
  shell(share, `rm -rf "$1"; mkdir -m 755 "$1"; cp -a [a-z]* "$1"; cd "$1"; ${script}`, [twin]);
  if (request === undefined) shell(share, script);
  const result = await request?.send(owner.machine);
  owner.note(result ? `through S3: ${script} → ${result.code}` : `by hand: ${script}`);
  const trees = { before: owner.tree, after: readTree(share), twin: readTree(twin) };
  const refusal = result !== undefined && result.code >= 300 ? result.text : undefined;
  if (refusal === undefined) {
    owner.expectNone("the share has the same entries as its twin", compareWithTwin(trees, request));
    if (request !== undefined) checkAccess(owner, request, trees);
  } else owner.expectNone("the server can change every file of the share", [refusal]);
  if (request !== undefined) observe(owner, script, request, trees, refusal);
  owner.accept(trees.after);
}

function compareWithTwin({ before, after, twin }: Trees, request: Request | undefined): string[] {
  const { from = "", to = "" } = request ?? {};
  // S3 has no folders, so one may disappear with its last object.
  const isEmptied = (path: string) => !after.has(path) && from !== path && isWithin(from, path);
  const paths = [...twin.keys(), ...after.keys()].filter((path) => !isEmptied(path));
  const untouched = paths.filter((path) => before.has(path) && twin.has(path) && path !== to);
  return [
    ...findDifferences(paths, [twin, after], sameContent),
    ...findDifferences(untouched, [twin, after], sameAccess),
  ];
}

function checkAccess(owner: Owner, { kind, from, to }: Request, trees: Trees): void {
  const { before, after, twin } = trees;
  if (to === undefined) return;
  const results = [...after.keys()].filter((path) => isWithin(path, to));
  if (from === undefined) {
    const compare = (alike: Likeness) => findDifferences([to], [twin, after], alike);
    if (before.has(to)) {
      owner.expectNone("an overwrite keeps the file's access", compare(sameRights));
    }
    return owner.expectNone("an upload has the same readers as in the twin", compare(sameReaders));
  }
  if (kind === "move" && accessAbove(before, from) === accessAbove(after, to)) {
    const changed = findDifferences(results, [twin, after], sameAccess);
    owner.expectNone("a move between folders with the same access changes nothing", changed);
  }
  const gains = results.flatMap((path) => {
    const source = before.get(from + path.slice(to.length));
    const result = after.get(path);
    // No mode restricts a file's owner, who can change it.
    const mayRead = (user: UserName) =>
      source?.readers.includes(user) || source?.owner === USERS[user].uid;
    if (result?.readers.every(mayRead)) return [];
    return [`${path} is ${describeEntry(result)}, and was ${describeEntry(source)}`];
  });
  owner.expectNone("a file that leaves a folder gains no reader", gains);
}

/** Describes the distinct kinds of access of the folders that contain `path`. */
function accessAbove(tree: Tree, path: string): string {
  const folders = [...tree].filter(([folder]) => isWithin(posix.dirname(path), folder));
  const kinds = folders.map(([, entry]) => `${entry.owner} ${entry.access}`);
  return JSON.stringify([kinds.at(-1), [...new Set(kinds)].sort()]);
}

function observe(
  owner: Owner,
  script: string,
  { from, to }: Request,
  { before, after }: Trees,
  refusal: string | undefined,
): void {
  const isInvolved = (path: string) =>
    [from, to].some((end) => end !== undefined && (isWithin(end, path) || isWithin(path, end)));
  const readable = [...after].filter(([path]) => isInvolved(path))
    .flatMap(([path, { readers }]) => readers.map((user) => `${user} ${path}`));
  owner.observe(script, [...before].filter(([path]) => isInvolved(path)), { refusal, readable });
}
