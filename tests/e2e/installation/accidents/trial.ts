/**
 * Runs one accident, two nights and the recovery, and judges only by what the owner can see: the
 * files, the answers to requests, and the output of commands.
 */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { setTimeout as sleep } from "node:timers/promises";
import * as s3 from "@aws-sdk/client-s3";
import { MiB } from "../../../../src/base/limits.ts";
import { COARSEST_DISK_CLOCK_MS } from "../../../../src/standalone/files/folder_names.ts";
import { until } from "../../../support/until.ts";
import { ACCIDENTS, CHORES } from "./accidents.ts";
import type { Conditions } from "./conditions.ts";
import { DISK_MIB, openHome } from "./home.ts";
import { findWrongFiles, readFiles } from "../outcome.ts";
import type { Machine } from "../machine.ts";

export interface Scale {
  readonly photos: number;
  /** The duration of a slow accident. */
  readonly slowMs: number;
  /** The directory that has the English locale. */
  readonly locales: string;
}

const VERSIONED_KEY = "misc/edited.txt";

/** Throws, with the history of the trial, unless the owner gets everything back or is warned. */
export async function runTrial(conditions: Conditions, scale: Scale): Promise<void> {
  const { accident, chore, place, protection, hasCreationTimes } = conditions;
  await using home = await openHome({
    place,
    hasCreationTimes,
    hasMirror: protection.includes("mirror"),
    isCramped: protection.includes("cramped"),
  });
  const trial = new Trial(home, conditions, scale);
  try {
    await trial.prepare();
    await (accident === undefined ? trial.runChore(CHORES[chore]) : trial.runAccident());
  } catch (cause) {
    throw new Error(`${cause.message}\n${home.history.join("\n")}`, { cause });
  }
}

class Trial {
  #photos: Map<string, Uint8Array>;
  #noncurrentId: string | undefined;

  constructor(readonly home: Machine, readonly conditions: Conditions, readonly scale: Scale) {}

  get #accident() {
    return ACCIDENTS[this.conditions.accident] ?? {};
  }

  #has(protection: string): boolean {
    return this.conditions.protection.includes(protection);
  }

  async prepare(): Promise<void> {
    const { home, conditions: { isListed }, scale: { photos } } = this;
    const bytes = this.#has("cramped") ? Math.floor(0.6 * DISK_MIB * MiB / photos) : 3000;
    await home.shell(`mkdir -p stash/album stash/misc wrong; echo unrelated >wrong/notes.txt
      for n in $(seq ${photos}); do head -c ${bytes} /dev/urandom >stash/album/$n.jpg; done
      mv stash/album/{2,3,4}.jpg stash/misc`);
    const fill = () => home.shell('cp -a stash/* "$PHOTOS"');
    if (this.#accident.hidesOlderFiles) await this.#serveWithoutDisk(fill);
    await home.disks.plug("photos");
    const isMoved = this.#accident.hidesOlderFiles;
    await home.shell(`mkdir -p "$PHOTOS"; ${isMoved ? 'cp -a old/. "$PHOTOS"' : ""}`);
    if (isListed && !isMoved) await fill();
    await home.start();
    if (this.#has("versioning")) await this.#addVersions();
    else assertEquals(await home.client.put("photos", VERSIONED_KEY, "new"), "ok");
    if (!isListed && !isMoved) await fill();
    await home.shell(`printf new >stash/${VERSIONED_KEY}`);
    this.#photos = readFiles(`${home.root}/work/stash`);
    if (isListed) assertEquals(await home.list(), "ok");
    if (this.#has("mirror")) await home.untilCopied();
    if (!this.#has("backup")) return;
    await this.#passTime();
    assertEquals((await home.backUp()).code, 0, "the first backup");
    await this.#passTime();
  }

  async runChore(script: string): Promise<void> {
    const { home } = this;
    const failures = await this.#inflict(script);
    await this.#finishRestart();
    assertEquals(failures, []);
    assertEquals(await home.client.put("photos", "after", "after"), "ok");
    if (this.#has("mirror")) await home.untilCopied();
    if (this.#has("backup")) assertEquals((await home.backUp()).code, 0, "the backup");
    assertEquals((await home.command("status")).code, 0, "the status");
  }

  async runAccident(): Promise<void> {
    const { home } = this;
    const { script, disk, reaction } = this.#accident;
    if (disk !== undefined) return await this.#runWithoutDisk(disk);
    await this.#inflict(script);
    if (reaction !== undefined) {
      if (!home.isRunning) await home.start();
      await home.list();
      await home.shell(reaction);
    }
    await this.#finishRestart();
    const backup = await this.#runNights();
    await this.#checkVersions();
    if (this.#has("mirror")) await this.#restoreFromMirror();
    else if (this.#has("backup")) await this.#restoreFromBackup(backup);
    else return;
    await this.#requirePhotos();
    if (this.#has("mirror") && this.#noncurrentId !== undefined) {
      assertEquals(await home.client.get("photos", VERSIONED_KEY, this.#noncurrentId), "old");
    }
    if (this.#has("backup")) {
      const { code, text } = await home.backUp();
      // A backup can only name a version that neither it nor the folder has.
      assert(code === 0 || (this.#has("versioning") && /its file is gone/.test(text)), text);
    }
  }

  /**
   * Separates the night from the day. Outside a served folder, zs3 dates directories in steps, and
   * could take one that is copied back from a backup of the same step for unchanged.
   */
  async #passTime(): Promise<void> {
    if (this.conditions.place.startsWith("a served")) return;
    const step = () => Math.floor(Date.now() / COARSEST_DISK_CLOCK_MS);
    const first = step();
    await until(() => step() > first, "the next step of the clock");
  }

  /** Serves the files from the mount point, and keeps a copy for the disk that will hide them. */
  async #serveWithoutDisk(fill: () => Promise<void>): Promise<void> {
    const { home } = this;
    await fill();
    await home.start();
    assertEquals(await home.list(), "ok");
    await home.stop();
    await home.shell(`cp -a "$PHOTOS" old; find "$PHOTOS" -mindepth 1 -type d -empty -delete`);
  }

  async #addVersions(): Promise<void> {
    const { client } = this.home;
    const VersioningConfiguration = { Status: "Enabled" };
    await client.send(
      new s3.PutBucketVersioningCommand({ Bucket: "photos", VersioningConfiguration }),
    );
    const put = new s3.PutObjectCommand({ Bucket: "photos", Key: VERSIONED_KEY, Body: "old" });
    this.#noncurrentId = (await client.send(put)).VersionId;
    assertEquals(await client.put("photos", VERSIONED_KEY, "new"), "ok");
  }

  /** Runs a script while a client keeps listing. Returns the errors that the client got. */
  async #inflict(script: string): Promise<string[]> {
    const { home, conditions: { restart, isSlow, isListed }, scale } = this;
    if (restart === "before") await home.restart();
    if (restart === "around") await home.stop();
    const delayUs = Math.round(1000 * scale.slowMs / scale.photos);
    const SLOWLY = isSlow
      ? `strace -f -o /dev/null -e inject=?unlink,unlinkat:delay_enter=${delayUs}`
      : "";
    const locale = this.#accident.isEnglish && { LOCPATH: scale.locales, LC_ALL: "en_US" };
    let isOver = false;
    const running = home.shell(script, { SLOWLY, ...locale }).then(
      () => [],
      // zs3 may put its marker back into a directory that the program has just emptied.
      (error) => /Directory not empty/.test(error.message) ? [] : [error],
    ).finally(() => isOver = true);
    const answers = [];
    for (let step = 0; !isOver || step === 0; step++) {
      await sleep(isSlow ? scale.slowMs / 5 : 20);
      if (restart === "during" && step === 0) await home.restart();
      if (isListed && home.isRunning) answers.push(await home.list());
    }
    for (const error of await running) throw error;
    return answers.filter((answer) => answer !== "ok");
  }

  async #finishRestart(): Promise<void> {
    if (this.conditions.restart === "after" || !this.home.isRunning) await this.home.restart();
  }

  /** Returns the result of the second backup, because a refusal must last. */
  async #runNights() {
    const { home } = this;
    if (this.#has("mirror")) await home.untilCopied();
    else if (this.conditions.isListed) await home.list();
    if (!this.#has("backup")) return undefined;
    await home.backUp();
    return await home.backUp();
  }

  /** Neither an upload nor a backup may succeed on the wrong disk. */
  async #runWithoutDisk(disk: "none" | "blank"): Promise<void> {
    const { home, conditions: { restart } } = this;
    if (restart === "before") await home.restart();
    if (restart === "around") await home.stop();
    await home.disks.unplug("photos");
    if (restart === "during") await home.restart();
    if (disk === "blank") await home.disks.plug("blank");
    if (disk === "blank") await home.shell('mkdir -p "$PHOTOS"');
    await this.#finishRestart();
    assertEquals(await home.client.put("photos", "stray", "stray"), "ServiceUnavailable");
    const backup = await this.#runNights();
    if (backup !== undefined) assertEquals(backup.code, 1, "the backup");
    assertMatch((await home.command("status")).text, /^! the directory of the bucket photos/m);
    if (disk === "blank") await home.disks.unplug("blank");
    await home.disks.plug("photos");
    await this.#requirePhotos();
  }

  /** A noncurrent version must be readable, or else the status must be an alarm. */
  async #checkVersions(): Promise<void> {
    const { home } = this;
    if (this.#noncurrentId === undefined) return;
    // Newer versions must not hide the loss.
    for (const body of ["first", "second"]) await home.client.put("photos", "later.txt", body);
    if (await home.client.get("photos", VERSIONED_KEY, this.#noncurrentId) === "old") return;
    const { text } = await home.command("status");
    assertMatch(text, /^! (the directory of the bucket photos|.*noncurrent version)/m);
  }

  async #restoreFromMirror(): Promise<void> {
    const { home } = this;
    const { code, text } = await home.command("restore", "photos", "--yes");
    if (code === 0) return;
    if (/does not exist: .*create that folder/.test(text)) await home.shell('mkdir "$PHOTOS"');
    else {
      assertMatch(text, /has files/);
      await home.shell(
        'mkdir aside; find "$PHOTOS" -mindepth 1 -maxdepth 1 -exec mv -t aside {} +',
      );
    }
    assertEquals((await home.command("restore", "photos", "--yes")).code, 0, "the restore");
  }

  async #restoreFromBackup({ code, text }): Promise<void> {
    const { home } = this;
    const { isPartial, reaction } = this.#accident;
    if (code === 0) {
      assert(isPartial || reaction, "the backup has followed the accident in silence");
      assertMatch(text, /\.missing has \d+ files/);
      await home.shell(`cp -a --backup=numbered ${home.backup}/.missing/*/photos/. "$PHOTOS"`);
    } else if (/directory of the bucket photos is missing/.test(text)) {
      // The owner brings the directory back, and the status says how to have it served.
      const flags = this.#has("cramped") ? "-aln" : "-an";
      await home.shell(`cp ${flags} ${home.backup}/photos/. "$PHOTOS"`);
      const command = /mkdir -p ('[^']*'|[^\s`]+)/.exec((await home.command("status")).text);
      if (command !== null) await home.shell(command[0]);
    } else {
      assertMatch(text, /photos has lost \d+ of the \d+ files/);
      await home.shell(/`(cp .*)`/.exec(text)[1]);
    }
  }

  async #requirePhotos(): Promise<void> {
    const { home } = this;
    const lacking = [...findWrongFiles(home.folder, this.#photos).values()];
    assertEquals(lacking.length, 0, `${lacking.length} photos have not returned, as ${lacking[0]}`);
    const listed = await home.client.list("photos");
    assertEquals([...this.#photos.keys()].filter((key) => !listed.includes(key)), []);
  }
}
