/** The ways in which a program ends: the data directory is lost, and a copy must bring it back. */

import type { SeededRandom } from "../../../support/seed.ts";
import { checkCopies, checkRestored, findUnserved, settle } from "./checks.ts";
import { backUp, runOrdinary } from "./commands.ts";
import { storeDocument } from "./file_steps.ts";
import type { Owner } from "./owner.ts";
import { copyPartly } from "./procedures.ts";
import { readTree, shell } from "./tree.ts";

/** Copies the backup over the directory of a killed server, or into a new one. */
export async function recoverFromBackup(owner: Owner, random: SeededRandom): Promise<void> {
  const { machine } = owner;
  const { root, backup, dataDir } = machine;
  if (owner.backedUp === undefined) {
    await settle(owner);
    await backUp(owner);
  }
  const { backedUp } = owner;
  if (backedUp === undefined) throw new Error("an undisturbed server cannot be backed up");
  for (let n = 0; n < 6; n++) await storeDocument(owner, random);
  await machine.stop("SIGKILL");
  machine.isFolderServed = false;
  if (random.oneIn(2)) {
    shell(root, 'rm -r "$1"', [dataDir]);
    copyPartly(owner, random, backup, dataDir);
    await owner.run(...owner.machine.backupWords());
    await checkCopies(owner);
  }
  owner.note("the backup is copied over the data directory");
  shell(root, 'cp -a "$1"/. "$2"', [backup, dataDir]);
  const refusal = await machine.tryStart();
  if (refusal !== undefined) {
    owner.note(`the server refuses, so its directory is replaced: ${refusal}`);
    shell(root, 'rm -r "$2"; cp -a "$1" "$2"', [backup, dataDir]);
    await machine.start();
  }
  const wrong = await findUnserved(owner, backedUp);
  owner.expectNone("a server on a backup serves what was backed up", wrong.values());
}

/** Restores the whole server after the loss of its catalog, its system disk or both its disks. */
export async function recoverFromMirror(owner: Owner, random: SeededRandom): Promise<void> {
  const { machine } = owner;
  const loss = random.pick(["catalog", "system disk", "both disks", "both disks"] as const);
  const moment = loss === "both disks" && owner.hasPast ? random.pick(owner.moments) : undefined;
  await settle(owner);
  await machine.stop("SIGTERM");
  owner.note(`the owner loses: ${loss}`);
  shell(machine.root, loss === "catalog" ? "rm -r data/.index" : "rm -r data");
  if (loss === "both disks") shell(machine.folder, "rm -r ./*");
  const before = readTree(machine.folder);
  const at = moment === undefined ? [] : [`--at=${moment.at}`];
  await runOrdinary(owner, ["restore", "--all", `--from=${machine.mirror}`, "--yes", ...at]);
  const wanted = moment === undefined ? owner.tree : owner.keptOf(moment);
  checkRestored(owner, wanted, before, readTree(machine.folder));
  if (moment !== undefined) return;
  await machine.start();
  const wrong = await findUnserved(owner, owner.objects());
  owner.expectNone("a restored server serves everything", wrong.values());
  await backUp(owner);
  await checkCopies(owner);
}
