/** Finds what a move or a copy would do. It holds one list page at a time, and changes nothing. */

import { createHash } from "node:crypto";
import { allSettled, inBatches, TimeSlice } from "../../../base/async/concurrency.ts";
import { accessDenied, invalidArgument, S3Error } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import { count } from "../../../base/quantities.ts";
import { allObjects } from "../../../store/all_versions.ts";
import type { KeyAddress, ObjectInfo, ObjectStore } from "../../../store/object_store.ts";
import { isExcludedFromVersioning } from "../../../store/rules/versioning_exclusions.ts";
import { authorizeRead } from "../../s3/authorize.ts";
import {
  assessFile,
  type Assessment,
  type Concern,
  explainFailure,
  fingerprintOf,
  type Move,
  stateOf,
} from "./assess_file.ts";
import { isFolder, isInFolderOf, keysOf, type MovePreview, newKeyOf } from "./move_order.ts";
import { NameList } from "./name_list.ts";

/** The approved work. Keys are represented by their fingerprints. */
export interface MovePlan {
  /** The `stateOf` each object that remains to be counted, or REFUSED. */
  readonly pending: Map<number, number>;
  /** The new keys that lie inside the selection, where the job will meet them again. */
  readonly ownKeys: Set<number>;
  /** The selected folders whose destination has objects. */
  readonly merged: Set<string>;
  /** The selected folders with an object that is refused, or whose new name is taken. */
  readonly obstructed: Set<string>;
  /** The selected entries that are or contain symbolic links. */
  readonly withLinks: Set<string>;
}

/** An object of the selection. One that was selected by its key has not been looked up yet. */
export interface Selected {
  /** The key of the selected object or folder. */
  readonly entry: string;
  readonly key: string;
  readonly object?: ObjectInfo;
}

export const REFUSED = -1;
/** The number of objects that are looked up, or transferred, at once. */
export const CONCURRENT_FILES = 8;

const CONCERNS: Readonly<Record<Concern, (names: NameList) => string>> = {
  published: (names) =>
    `The destination is public. Anyone who knows the new URL may be able to read ${names}.`,
  unpublished: (names) => `The source is public, and that access does not follow ${names}.`,
  versionLoss: (names) =>
    `This permanently deletes ${count(names.count, "noncurrent version")} from a time without ` +
    "versioning, because versioning is now suspended or excludes the name.",
  lock: (names) =>
    "A retention or legal hold does not follow a moved object. The locked version stays under " +
    `the old name, and the new name gets only its bucket's default retention, if any: ${names}.`,
  aclReset: (names) =>
    `You may not set the ACLs of ${names} under the new name. Moving them resets the ACLs to ` +
    "private, so anyone who has access only through one will lose it.",
  linkCopy: (names) =>
    `A symbolic link becomes a copy of the file that it points to: ${names}. Anyone who may read ` +
    "the copy's name can then read that content.",
};

/** `onProgress` receives the number of objects so far, and throws to stop the survey. */
export async function surveyMove(
  move: Move,
  onProgress: (files: number) => Promise<void>,
): Promise<{ preview: MovePreview; plan: MovePlan }> {
  const survey = new Survey(move);
  const { plan } = survey;
  for (const folder of keysOf(move.order).filter(isFolder)) await survey.addFolder(folder);
  const turn = new TimeSlice();
  for await (const batch of inBatches(listSelected(move, keysOf(move.order)), CONCURRENT_FILES)) {
    const answers = await allSettled(
      batch.map((it) =>
        assessSelected(move, plan, it).catch((error) => explainFailure(move, error))
      ),
    );
    for (const [at, selected] of batch.entries()) survey.addFile(selected, answers[at] ?? "");
    await onProgress(plan.pending.size);
    if (turn.isOver) await turn.rest();
  }
  return { preview: survey.finish(), plan };
}

/** Yields the objects of the entries. Throws AccessDenied if the caller may not list a folder. */
export async function* listSelected(
  { order: { bucket }, access }: Move,
  entries: Iterable<string>,
): AsyncGenerator<Selected> {
  for (const entry of entries) {
    if (!isFolder(entry)) {
      yield { entry, key: entry };
      continue;
    }
    if (!await access.mayList({ bucket, key: entry })) {
      throw accessDenied(`You may not list ${bucket}/${entry}.`);
    }
    for await (const object of allObjects(access.services.store, bucket, { prefix: entry })) {
      yield { entry, key: object.key, object };
    }
  }
}

export async function assessSelected(
  move: Move,
  { merged }: MovePlan,
  { entry, key, object }: Selected,
): Promise<Assessment> {
  // A listed object has no version id, on which it depends whether a link can be renamed.
  if (object !== undefined && object.meta.linkTarget === undefined) {
    return await assessFile(move, object, merged.has(entry));
  }
  const { access, order: { bucket } } = move;
  await authorizeRead(access.context(), { bucket, key });
  return await assessFile(
    move,
    await access.services.store.head({ bucket, key }),
    !isFolder(entry) || merged.has(entry),
  );
}

export async function hasObjects(
  store: ObjectStore,
  { bucket, key }: KeyAddress,
): Promise<boolean> {
  const query = { prefix: key, delimiter: "", after: { kind: "start" }, limit: 1 } as const;
  return (await store.list(bucket, { ...query, skipsHashing: true })).entries.length > 0;
}

class Survey {
  readonly plan: MovePlan = {
    pending: new Map(),
    ownKeys: new Set(),
    merged: new Set(),
    obstructed: new Set(),
    withLinks: new Set(),
  };
  readonly #move: Move;
  readonly #selected: ReadonlySet<string>;
  readonly #digest = createHash("sha256");
  readonly #concerns = new Map<Concern, NameList>();
  readonly #merged = new NameList();
  readonly #conflicts = new NameList();
  readonly #refused = new NameList();
  readonly #mergeEffects: string[] = [];
  #isVersioned: boolean;
  #bytes = 0;

  constructor(move: Move) {
    this.#move = move;
    this.#selected = new Set(keysOf(move.order));
    this.#isVersioned = move.target.versioning === "Enabled";
  }

  async addFolder(folder: string): Promise<void> {
    const { order, access, publicity } = this.#move;
    const to = { bucket: order.toBucket, key: newKeyOf(order, folder) };
    if (!await hasObjects(access.services.store, to)) return;
    this.plan.merged.add(folder);
    const name = `${to.bucket}/${to.key}`;
    if (await access.mayList(to)) this.#merged.add(name);
    if (!publicity.following.includes(folder)) return;
    this.#mergeEffects.push(`Public access will also apply to what is already in ${name}.`);
  }

  /** Takes the object's assessment, or the reason why it is refused. */
  addFile({ entry, key }: Selected, answer: Assessment | string): void {
    const { pending, obstructed, withLinks } = this.plan;
    const isRefused = typeof answer === "string";
    pending.set(fingerprintOf(key), isRefused ? REFUSED : stateOf(answer));
    if (pending.size > LIMITS.consoleObjectsMax) {
      const limit = count(LIMITS.consoleObjectsMax, "object");
      throw invalidArgument(`The limit is ${limit} at a time. Select fewer objects.`);
    }
    if (isFolder(entry) && (isRefused || answer.existing !== undefined)) obstructed.add(entry);
    if (isRefused) {
      this.#refused.add(`${key}: ${answer}`);
      this.#digest.update(JSON.stringify([key]));
      return;
    }
    const { object, to, existing, concerns } = answer;
    // The caller may be unable to read the existing object, so its ETag must not enter the digest.
    const etag = object.meta.linkTarget === undefined ? object.etag : "link";
    this.#digest.update(JSON.stringify([key, existing && [etag, existing.modifiedMs], concerns]));
    if (object.meta.linkTarget === undefined) this.#bytes += object.size;
    else withLinks.add(entry);
    for (const concern of concerns) {
      const name = concern === "published" ? `${to.bucket}/${to.key}` : key;
      this.#concerns.getOrInsertComputed(concern, () => new NameList()).add(name);
    }
    this.#addDestination(answer);
  }

  finish(): MovePreview {
    const { order: { action, bucket, from, toBucket, to }, publicity } = this.#move;
    const verb = action === "move" ? "moved" : "copied";
    const refused = this.#refused;
    const files = this.plan.pending.size - refused.count;
    const refusal = `${count(refused.count, "object")} cannot be ${verb}. ${refused.names[0]}`;
    if (files === 0 && refused.count > 0) throw new S3Error("InvalidRequest", { message: refusal });
    const effects = [
      ...refused.count > 0 ? [refusal] : [],
      ...publicity.effects,
      ...this.#merged.count > 0
        ? [`The destination already exists: ${this.#merged}. The folders will be merged.`]
        : [],
      ...this.#mergeEffects,
      ...Array.from(this.#concerns, ([concern, names]) => CONCERNS[concern](names)),
    ];
    const { count: taken, names: keys } = this.#conflicts;
    const conflicts = taken > 0
      ? { count: taken, keys, isVersioned: this.#isVersioned }
      : undefined;
    const terms = [action, bucket, from, toBucket, to, [...this.#selected], effects, conflicts];
    const approval = this.#digest.update(JSON.stringify(terms)).digest("hex").slice(0, 32);
    return { files, bytes: this.#bytes, effects, conflicts, approval };
  }

  #addDestination({ to, existing }: Assessment): void {
    const { order, target } = this.#move;
    const isSelected = to.bucket === order.bucket &&
      (this.#selected.has(to.key) || isInFolderOf(this.#selected, to.key));
    if (isSelected) this.plan.ownKeys.add(fingerprintOf(to.key));
    if (existing === undefined) return;
    // Such a copy could replace a source before that source has been copied.
    if (isSelected) {
      throw invalidArgument(
        `${to.key} is both a source and a destination. Choose a different folder.`,
      );
    }
    this.#conflicts.add(to.key);
    this.#isVersioned &&= !isExcludedFromVersioning(target, to.key);
  }
}
