/**
 * Carries out an approved plan. Each step renames, or copies before it deletes, so every file has
 * its old or its new name whenever the job ends.
 */

import { allSettled, inBatches, TimeSlice } from "../../../base/async/concurrency.ts";
import { invalidRequest, S3Error } from "../../../base/errors.ts";
import { Account } from "../../../jobs/account.ts";
import { allObjects } from "../../../store/all_versions.ts";
import { findObject } from "../../../store/find_object.ts";
import type { MovingLinks } from "../../../store/folder_tree.ts";
import type { KeyAddress, ObjectInfo } from "../../../store/object_store.ts";
import {
  assessFile,
  explainFailure,
  fingerprintOf,
  isWithinBucket,
  type Move,
  stateOf,
} from "./assess_file.ts";
import { isFolder, keysOf, type MoveReport, newKeyOf } from "./move_order.ts";
import { NameList } from "./name_list.ts";
import { movePublicAccess, protectDestination } from "./public_move.ts";
import {
  assessSelected,
  CONCURRENT_FILES,
  hasObjects,
  listSelected,
  type MovePlan,
  type Selected,
} from "./survey_move.ts";
import { CHANGED, transferFile } from "./transfer_file.ts";

export interface MoveProgress {
  readonly signal: AbortSignal;
  /** Receives the number of objects that have arrived. */
  onArrival(files: number): void;
}

const BROKEN_LINKS_NAMED_MAX = 3;

export async function runMove(
  move: Move,
  plan: MovePlan,
  progress: MoveProgress,
): Promise<MoveReport> {
  const { order, tree } = move;
  const links = order.action === "move"
    ? await tree?.trackLinks(order.bucket, keysOf(order))
    : undefined;
  await protectDestination(move);
  return await new MoveRun(move, plan, progress, links).run();
}

class MoveRun {
  readonly #move: Move;
  readonly #plan: MovePlan;
  readonly #progress: MoveProgress;
  readonly #links: MovingLinks | undefined;
  readonly #account = new Account();
  /** The creation of each selected folder's new directories, once it has begun. */
  readonly #directories = new Map<string, Promise<void>>();
  /** The fingerprints of the keys that were transferred one by one, with any outcome. */
  readonly #handled = new Set<number>();
  /** The entries that stay in the selected folders, and that no listing has shown. */
  readonly #remaining = new NameList();
  readonly #turn = new TimeSlice();

  constructor(
    move: Move,
    plan: MovePlan,
    progress: MoveProgress,
    links: MovingLinks | undefined,
  ) {
    this.#move = move;
    this.#plan = plan;
    this.#progress = progress;
    this.#links = links;
  }

  async run(): Promise<MoveReport> {
    const { order, access: { services: { store } } } = this.#move;
    const rest: string[] = [];
    for (const entry of keysOf(order)) {
      if (!isFolder(entry) || !await this.#renameFolder(entry)) rest.push(entry);
    }
    // A link that becomes a copy needs its target, so the links go first, and one at a time.
    const isLink = ({ key, object }: Selected): boolean =>
      this.#plan.pending.has(fingerprintOf(key)) &&
      (object === undefined || object.meta.linkTarget !== undefined);
    const withLinks = rest.filter((entry) => this.#plan.withLinks.has(entry));
    for await (const selected of listSelected(this.#move, withLinks)) {
      if (isLink(selected)) await this.#transfer(selected);
    }
    for await (const batch of inBatches(listSelected(this.#move, rest), CONCURRENT_FILES)) {
      const files = batch.filter(({ key }) => !this.#handled.has(fingerprintOf(key)));
      await allSettled(files.map((selected) => this.#transfer(selected)));
    }
    for (const folder of rest.filter(isFolder)) {
      await this.#finishFolder(folder);
      await this.#countRemaining(folder);
    }
    for (const _ of this.#plan.pending) {
      this.#account.add("failed", "An object", "Another client has removed it since the preview.");
    }
    const isOccupied = (key: string) => hasObjects(store, { bucket: order.bucket, key });
    const remarks = [
      ...await movePublicAccess(this.#move, isOccupied),
      ...this.#remaining.count > 0
        ? [`These entries remain only in the source: ${this.#remaining}.`]
        : [],
      ...this.#describeBrokenLinks(),
    ];
    return { account: this.#account.toJSON(), remarks };
  }

  /** Returns false if objects may remain, which must then move one by one. */
  async #renameFolder(folder: string): Promise<boolean> {
    const { access } = this.#move;
    if (this.#plan.obstructed.has(folder) || !await this.#mayRename(folder)) return false;
    const admitted: number[] = [];
    const isRenamed = await this.#tryRename(folder, async (object, newKey) => {
      this.#progress.signal.throwIfAborted();
      const id = fingerprintOf(object.key);
      const state = stateOf(await assessFile(this.#move, object, false));
      if (this.#plan.pending.get(id) !== state) throw invalidRequest(CHANGED);
      await access.authorizeRename(object, newKey);
      admitted.push(id);
    });
    if (isRenamed) {
      await this.#follow(folder, this.#destinationOf(folder).key);
      for (const id of admitted) this.#countArrival(id);
    } else if (admitted.length > 0) await this.#countRenamed(folder, new Set(admitted));
    return isRenamed;
  }

  async #mayRename(folder: string): Promise<boolean> {
    const { order, access } = this.#move;
    await this.#pause();
    return this.#move.tree !== undefined && isWithinBucket(order) &&
      await access.mayMoveFolder(
        { bucket: order.bucket, key: folder },
        this.#destinationOf(folder),
      );
  }

  /** Leaves a refusal unreported, because the transfer of each object names its own reason. */
  async #tryRename(
    from: string,
    admit: (object: ObjectInfo, newKey: string) => Promise<void>,
  ): Promise<boolean> {
    const { access: { services: { store }, cause } } = this.#move;
    const { bucket, key: to } = this.#destinationOf(from);
    return await store.rename({ bucket, from, to, admit, cause, repairsLinks: true })
      .then(() => true, (error) => this.#ignore(error));
  }

  /** Counts the objects that a rename has moved before it failed. */
  async #countRenamed(folder: string, admitted: ReadonlySet<number>): Promise<void> {
    const { store } = this.#move.access.services;
    const { bucket, key: prefix } = this.#destinationOf(folder);
    for await (const { key: newKey } of allObjects(store, bucket, { prefix })) {
      const key = folder + newKey.slice(prefix.length);
      if (!admitted.has(fingerprintOf(key)) || await findObject(store, { bucket, key })) continue;
      await this.#follow(key, newKey);
      this.#countArrival(fingerprintOf(key));
    }
  }

  async #transfer(selected: Selected): Promise<void> {
    const { entry, key } = selected;
    const { pending, ownKeys } = this.#plan;
    const id = fingerprintOf(key);
    const approved = pending.get(id);
    this.#handled.add(id);
    await this.#pause();
    if (approved === undefined) {
      if (!ownKeys.has(id)) this.#account.add("leftOut", key, "It was added after the preview.");
      return;
    }
    try {
      const assessment = await assessSelected(this.#move, this.#plan, selected);
      if (stateOf(assessment) !== approved) {
        throw invalidRequest("It or its destination has changed since the preview, so it stays.");
      }
      if (isFolder(entry)) await this.#copyDirectories(entry);
      // A link must not lead to the old name once that is gone. A copied link is about to go.
      const isLink = assessment.object.meta.linkTarget !== undefined;
      const newKey = await transferFile(this.#move, assessment, async (newKey) => {
        if (!isLink && !isFolder(key)) await this.#follow(key, newKey);
      });
      if (newKey === undefined) this.#account.add("leftOut", key, "Its new name is taken.");
      else {
        if (!isFolder(key)) await this.#follow(key, newKey);
        this.#countArrival(id);
      }
    } catch (error) {
      this.#account.add("failed", key, explainFailure(this.#move, error));
    }
    pending.delete(id);
  }

  #copyDirectories(folder: string): Promise<void> {
    const from = { bucket: this.#move.order.bucket, key: folder };
    return this.#directories.getOrInsertComputed(folder, async () => {
      await this.#move.tree?.copyFolders(from, this.#destinationOf(folder));
    });
  }

  /** Moves what remains of an emptied folder: its empty subfolders, and entries without a key. */
  async #finishFolder(key: string): Promise<void> {
    const { order: { action, bucket, toBucket }, access } = this.#move;
    const to = this.#destinationOf(key);
    await this.#pause();
    if (action === "copy" || this.#move.tree === undefined) return;
    if (await hasObjects(access.services.store, { bucket, key })) return;
    if (!await access.mayMoveFolder({ bucket, key }, to)) return;
    if (bucket === toBucket) {
      await this.#tryRename(key, () => Promise.reject(invalidRequest(CHANGED)));
      return await this.#follow(key, to.key);
    }
    await this.#copyDirectories(key).then(() => this.#move.tree?.removeFolder(bucket, key))
      .catch((error) => this.#ignore(error));
  }

  /** Counts the entries that are not objects, such as unreadable folders and links to folders. */
  async #countRemaining(folder: string): Promise<void> {
    const { order: { action, bucket }, tree } = this.#move;
    const isHandled = (key: string): boolean =>
      this.#handled.has(fingerprintOf(key)) || this.#plan.ownKeys.has(fingerprintOf(key));
    for await (const entry of tree?.listOtherEntries({ bucket, key: folder }, isHandled) ?? []) {
      await this.#pause();
      if (entry.isSystem && action === "copy") continue;
      this.#account.add("leftOut", entry.name, `It was left out, because ${entry.reason}.`);
      this.#remaining.add(entry.name);
    }
  }

  async #follow(key: string, newKey: string): Promise<void> {
    await this.#links?.follow(key, isWithinBucket(this.#move.order) ? newKey : undefined);
  }

  #describeBrokenLinks(): string[] {
    return (this.#links?.listFaults() ?? []).slice(0, BROKEN_LINKS_NAMED_MAX)
      .map(({ path, reason }) =>
        `The symbolic link ${path} could not follow its target: ${reason}.`
      );
  }

  #countArrival(id: number): void {
    this.#plan.pending.delete(id);
    this.#account.addVerified();
    this.#progress.onArrival(this.#account.counts.verified);
  }

  #destinationOf(key: string): KeyAddress {
    const { order } = this.#move;
    return { bucket: order.toBucket, key: newKeyOf(order, key) };
  }

  /** Logs an internal fault, and rethrows an error that ends the job. */
  #ignore(error: unknown): false {
    const { signal } = this.#progress;
    if (error instanceof S3Error || !signal.aborted) explainFailure(this.#move, error);
    return false;
  }

  /** Yields to other requests, and throws if the job was stopped. */
  async #pause(): Promise<void> {
    while (this.#turn.isOver) await this.#turn.rest();
    this.#progress.signal.throwIfAborted();
  }
}
