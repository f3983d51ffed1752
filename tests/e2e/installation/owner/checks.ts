/** Checks of the share, the server and the copies against what the owner has stored. */

import { until } from "../../../support/until.ts";
import type { Moment, Owner } from "./owner.ts";
import {
  askUsers,
  CLOCK_FILE,
  findDifferences,
  readTree,
  sameAccess,
  sameContent,
  sameRights,
  type Tree,
} from "./tree.ts";
import { findWrongFiles, listPaths, readFiles } from "../outcome.ts";

/** The text of each `BUCKET/KEY`. */
type Objects = Iterable<readonly [string, string]>;

/** The number of times that a copy is read before a file counts as lost from it. */
const READS_MAX = 15;

/** Checks that no copy has lost content that it had, and that the owner can still ask for. */
export async function checkCopies(owner: Owner): Promise<void> {
  const { machine, held } = owner;
  const present = [...owner.objects().values()];
  const past = owner.moments.flatMap((moment) => [...owner.keptOf(moment).values()])
    .filter(({ kind }) => kind === "file").map(({ content }) => content);
  // Without a past, a deletion can reach the mirror before the copy of the same content does.
  const inShare = owner.hasPast ? new Set() : readTexts(machine.folder);
  const copies = [
    ["mirror", machine.mirror, [...present.filter((text) => !inShare.has(text)), ...past]],
    ["backup", `${machine.root}/disk3/backups`, present],
  ] as const;
  for (const [name, root, wanted] of copies) {
    let lost = [...new Set(wanted)].filter((text) => held[name].has(text));
    let reads = 0;
    // A file that the server is moving can be missed by one walk.
    await until(() => {
      held[name] = readTexts(root);
      lost = lost.filter((text) => !held[name].has(text));
      return lost.length === 0 || ++reads === READS_MAX;
    }, `the ${name}`);
    owner.expectNone(`the ${name} keeps what the owner has not deleted`, lost);
  }
}

/** Checks that the copies give no user a way around the access of the share. */
export function checkPrivacy(owner: Owner): void {
  const disk = `${owner.machine.root}/disk3`;
  const files = listPaths(disk).filter((path) => path.endsWith(".jpg"));
  owner.expectNone("only the server's user can read the copies", [...askUsers(disk, files)]);
}

export function checkShare(owner: Owner): void {
  const trees = [owner.tree, readTree(owner.machine.folder)] as const;
  const paths = trees.flatMap((tree) => [...tree.keys()]);
  const changed = findDifferences(paths, trees, (a, b) => sameContent(a, b) && sameAccess(a, b));
  owner.expectNone("the share changes only when someone asks for it", changed);
  owner.accept(trees[1]);
}

/** Compares a restored tree with `wanted`. Entries that existed `before` may keep their access. */
export function checkRestored(owner: Owner, wanted: Tree, before: Tree, after: Tree): void {
  const wrong = findDifferences(wanted.keys(), [wanted, after], sameContent);
  owner.expectNone("everything that a copy keeps can be restored", wrong);
  const added = [...wanted.keys()].filter((path) => after.has(path) && !before.has(path));
  const changed = findDifferences(added, [wanted, after], sameRights);
  owner.expectNone("a restored file or folder has the access that it had", changed);
}

/** Describes, by name, the objects that a mirror or a backup does not have as plain files. */
export function findUncopied(root: string, objects: Objects): Map<string, string> {
  const wanted = [...objects].map(([name, text]) =>
    [name, name.startsWith("docs/secret") ? undefined : text] as const
  );
  return findWrongFiles(root, wanted);
}

/** Describes, by name, the objects that the server does not serve with the given text. */
export async function findUnserved(owner: Owner, objects: Objects): Promise<Map<string, string>> {
  const wrong = new Map<string, string>();
  for (const [name, wanted] of objects) {
    const { code, text } = await owner.machine.send("GET", name);
    if (text !== wanted) {
      wrong.set(name, `${name} answers ${code} "${text}" instead of "${wanted}"`);
    }
  }
  return wrong;
}

/** Waits until the mirror is current, as a patient owner does, and returns that moment. */
export async function settle(owner: Owner): Promise<Moment> {
  const { machine } = owner;
  const clock = new Date().toISOString();
  Deno.writeTextFileSync(`${machine.folder}/${CLOCK_FILE}`, clock);
  const objects = owner.objects().set(`own/${CLOCK_FILE}`, clock);
  let missing: string[] = [];
  await until(async () => {
    missing = [...findUncopied(machine.mirror, objects).values()];
    if (missing.length > 0 && !owner.hasUndecidedEdit) return false;
    const status = await machine.status();
    // An edit that keeps the size and the time can look like damage, and the owner decides.
    const [, name] = /zs3 repair (own\/\S+)/.exec(JSON.stringify(status)) ?? [];
    if (name !== undefined) await owner.run("repair", name, "--keep=file");
    const busy = status.replication?.filter(({ state }) => state !== "current") ?? [];
    missing.push(...busy.map((target) => JSON.stringify(target)));
    return missing.length === 0;
  }, () => `the mirror: ${missing.join("\n")}`);
  owner.hasUndecidedEdit = false;
  const now = new Date();
  await until(() => Date.now() > now.getTime(), "the clock");
  const moment = { at: now.toISOString(), tree: owner.tree, changes: new Map() };
  if (owner.hasPast) owner.moments.push(moment);
  owner.note(`the mirror is current at ${moment.at}`);
  return moment;
}

function readTexts(root: string): Set<string> {
  return new Set(readFiles(root, (name) => name !== ".index").values().map(String));
}
