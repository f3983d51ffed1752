/** The manual's procedures for a running installation, as an impatient owner follows them. */

import { setTimeout as delay } from "node:timers/promises";
import { CTIME_LAG_MS } from "../../../../src/standalone/catalog/file_evidence.ts";
import { dirname } from "node:path/posix";
import { expectFaults } from "../../../support/internal_errors.ts";
import type { SeededRandom } from "../../../support/seed.ts";
import { until } from "../../../support/until.ts";
import { checkCopies, checkRestored, findUnserved, settle } from "./checks.ts";
import { backUp, runDisturbed, runOrdinary, unnamed, VERIFY } from "./commands.ts";
import { changeByHand } from "./file_steps.ts";
import type { Owner } from "./owner.ts";
import { isWithin, pathsOf, readTree, shell } from "./tree.ts";
import { listPaths } from "../outcome.ts";

/** Stops or kills the server, and changes files while it is down. */
export async function restart(owner: Owner, random: SeededRandom): Promise<void> {
  const signal = random.pick(["SIGTERM", "SIGKILL"] as const);
  owner.note(`${signal} to the server`);
  await owner.machine.stop(signal);
  for (let n = 0; n < 2; n++) await changeByHand(owner, random);
  if (random.oneIn(2)) await backUp(owner);
  await owner.machine.start();
}

/** Returns the share or one of its folders to an earlier moment. */
export async function goBack(owner: Owner, random: SeededRandom): Promise<void> {
  if (!owner.hasPast) return await loseFiles(owner, random);
  const moment = random.pick(owner.moments);
  await settle(owner);
  const folder = random.oneIn(3) ? dirname(random.pick(pathsOf(moment.tree, "file"))) : ".";
  const isDeleting = random.oneIn(2);
  const path = folder === "." ? "own" : `own/${folder}`;
  const before = owner.tree;
  const wanted = new Map([...owner.keptOf(moment)].filter(([path]) => isWithin(path, folder)));
  const flags = [`--at=${moment.at}`, "--yes", ...isDeleting ? ["--delete"] : []];
  const { code } = await runOrdinary(owner, ["restore", path, ...flags]);
  const after = readTree(owner.machine.folder);
  checkRestored(owner, wanted, before, after);
  const later = pathsOf(before, "file").filter((path) => !moment.tree.has(path));
  const wrong = later.filter((path) => after.has(path) === (isDeleting && isWithin(path, folder)));
  if (code === 0) {
    owner.expectNone("a restore removes the later files exactly if --delete says so", wrong);
  }
  owner.accept(after);
  // In a restored folder that is not watched yet, only its ctime reveals an edit that keeps the
  // file's time. That takes a later second, as files.md says of uploads.
  await delay(CTIME_LAG_MS - Date.now() % 1000);
}

/** Loses the files by accident or with their disk, and restores them while other commands run. */
export async function loseFiles(owner: Owner, random: SeededRandom): Promise<void> {
  const { machine } = owner;
  const { at } = await settle(owner);
  await checkCopies(owner);
  const isAccident = random.oneIn(2);
  const script = isAccident
    ? `rm -r "$1"/[a-z]*`
    : `mv "$1" "$1.dead${owner.step}"; mkdir -m 755 "$1"`;
  shell(machine.root, script, [machine.folder]);
  owner.note(isAccident ? "all files are removed by accident" : "the share's disk is replaced");
  const before = readTree(machine.folder);
  const words = ["restore", "own", "--yes", ...isAccident && owner.hasPast ? [`--at=${at}`] : []];
  const other = random.oneIn(3) ? owner.machine.backupWords() : [...VERIFY, "--delete-extra"];
  owner.backedUp = undefined;
  const { code } = await runDisturbed(owner, random, { words, folder: machine.folder, other });
  if (code !== 0) {
    await until(async () => {
      const { restores = [] } = await machine.status();
      return restores.every(({ state }) => state !== "running");
    }, "the end of the restore");
    await owner.run(...words);
  }
  const after = readTree(machine.folder);
  checkRestored(owner, owner.tree, before, after);
  owner.countReturn();
  owner.accept(after);
}

/** Moves the share to a new disk, but starts the server and the backup before the copy is whole. */
export async function moveShare(owner: Owner, random: SeededRandom): Promise<void> {
  const { machine } = owner;
  await settle(owner);
  await backUp(owner);
  await checkCopies(owner);
  await machine.stop("SIGTERM");
  const old = machine.folder;
  machine.folder = `${machine.root}/disk2/share${owner.step}`;
  copyPartly(owner, random, old, machine.folder);
  const refusal = await machine.tryStart();
  await owner.run(...owner.machine.backupWords());
  owner.backedUp = undefined;
  await checkCopies(owner);
  shell(machine.root, 'cp -au "$1"/[a-z]* "$2"', [old, machine.folder]);
  if (refusal !== undefined) await machine.start();
  owner.countReturn();
}

/** Adds a master key, and removes the old one whether or not `rekey` has run to its end. */
export async function rotateKey(owner: Owner, random: SeededRandom): Promise<void> {
  const { machine } = owner;
  const [old = "", ...older] = machine.keys;
  const all = [`key-${owner.step}`, old, ...older];
  await restartWithKeys(owner, all);
  const other = random.pick([owner.machine.backupWords(), [...VERIFY, "--read"]]);
  owner.backedUp = undefined;
  const plan = { words: ["rekey", old], folder: `${machine.dataDir}/docs`, other };
  const isRekeyed = random.oneIn(2) && (await runDisturbed(owner, random, plan)).code === 0;
  const refusal = await restartWithKeys(owner, all.filter((name) => name !== old));
  if (refusal === undefined) await checkWithoutKey(owner, isRekeyed);
  else if (isRekeyed) owner.expectNone("after a successful rekey, the old key can go", [refusal]);
  // The past and the backup still need the old key, so every later process gets it.
  machine.keys = all;
  if (refusal !== undefined || !isRekeyed) await restartWithKeys(owner, all);
}

/** Copies the first entries of a directory in sorted order, as an unfinished rsync has. */
export function copyPartly(owner: Owner, random: SeededRandom, from: string, to: string): void {
  const paths = listPaths(from);
  const copied = paths.slice(0, Math.ceil(paths.length * (1 + random.below(8)) / 10));
  const tar = 'to=$1; shift; mkdir -m 755 "$to"; tar c $o --no-recursion "$@" | tar xp $o -C "$to"';
  shell(from, `o='--acls --numeric-owner --format=posix'; ${tar}`, [to, ...copied]);
  owner.note(`${copied.length} of ${paths.length} entries are copied from ${from} to ${to}`);
}

async function restartWithKeys(owner: Owner, keys: string[]): Promise<string | undefined> {
  await owner.machine.stop("SIGTERM");
  owner.machine.keys = keys;
  owner.note(`the server starts with the keys ${keys}`);
  return await owner.machine.tryStart();
}

async function checkWithoutKey(owner: Owner, isRekeyed: boolean): Promise<void> {
  const documents = [...owner.objects()].filter(([name]) => name.startsWith("docs/"));
  if (isRekeyed) {
    const unreadable = await findUnserved(owner, documents);
    return owner.expectNone("after a successful rekey, the old key can go", unreadable.values());
  }
  expectFaults(/master key/, /GetObject.*InternalError/);
  await until(async () => {
    const { replication = [] } = await owner.machine.status();
    return replication.every(({ state }) => state !== "unknown");
  }, "the state of the mirror");
  const status = await owner.run("status");
  const verified = await owner.run(...VERIFY, "--read");
  const unreadable = await findUnserved(owner, documents);
  if (status.code === 0) owner.expectNone("status reports a missing key", unreadable.values());
  if (verified.code !== 0) return;
  owner.expectNone("verify names what needs a missing key", unnamed(verified, unreadable));
}
