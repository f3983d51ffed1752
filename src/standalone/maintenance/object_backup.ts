/** Copies the data of one key into a backup, and decides which row describes it. */

import { type FileStat, ignoreUnreadable, unlessUnreadable } from "../../base/disk/files.ts";
import { StartError } from "../../base/start_error.ts";
import { markUnreadable, readSource, reportUnreadable } from "../../jobs/maintenance/backup.ts";
import { findContentHash, hashStateOf, UNPROVEN } from "../../store/etag_hash.ts";
import type { ObjectRow, VersionRow } from "../../store/rows/catalog_rows.ts";
import {
  describesFile,
  filePartSizes,
  foundRow,
  objectInfo,
  withArrival,
  withLinkTarget,
} from "../../store/rows/object_row.ts";
import { ctimeToRecord, hasNewCtime, isEdited } from "../catalog/file_evidence.ts";
import { isSameSnapshot, type ObjectSnapshot, takeSnapshot } from "../catalog/object_snapshot.ts";
import { hashFile } from "../files/file_hash.ts";
import type { FoundFile } from "../files/file_tree.ts";
import { VersionFiles } from "../files/version_files.ts";
import { findBackedUpTarget } from "../objects/file_facts.ts";
import { copyAppended } from "./append_backup.ts";
import { type BackupContext, isPending } from "./backup_context.ts";
import { haveEqualBytes } from "./equal_bytes.ts";
import { makeParents } from "./kept_files.ts";
import type { PreviousBackup } from "./previous_backup.ts";
import type { ServedFiles } from "./served_files.ts";

interface Snapshot extends ObjectSnapshot {
  /** The body of the journal entry, if it has one. */
  readonly body: Uint8Array<ArrayBuffer> | undefined;
}

/** One attempt to copy the key that a snapshot describes. */
interface Attempt extends Snapshot {
  readonly bucket: string;
  readonly key: string;
  /** The name of the temp file in the backup. `to` is its path. */
  readonly temp: string;
  readonly to: string;
  /** Returns whether the catalog still agrees with the snapshot. */
  readonly isCatalogUnchanged: () => boolean;
}

/**
 * The result of one attempt to copy an object. `temp` is the temp file in the backup that holds its
 * data. An object is "gone" if it has a row but no file.
 */
export type Outcome = "retry" | "absent" | "gone" | {
  /**
   * The row, or undefined for a file that was added or modified externally. Such a file is recorded
   * when it is first requested.
   */
  readonly row: ObjectRow | undefined;
  readonly parts: string | undefined;
  readonly temp: string;
  readonly size: number;
  /** Whether the source has a symbolic link in place of the file. */
  readonly isSymlink?: boolean;
};

const DOUBTFUL = "its file is damaged or edited, so the earlier copy was kept, and the present " +
  "file is in the backup's .damaged; run zs3 check, and then follow zs3 status";
const FILE_GONE = "not copied, because its file is gone";

export class ObjectBackup {
  readonly #context: BackupContext;
  readonly #previous: PreviousBackup;
  readonly #served: ServedFiles;
  readonly #sourceVersions: VersionFiles;
  readonly #targetVersions: VersionFiles;
  /** Whether a file has returned to its state in the earlier backup without a request. */
  hasSeenRollback = false;

  constructor(context: BackupContext, previous: PreviousBackup, served: ServedFiles) {
    this.#context = context;
    this.#previous = previous;
    this.#served = served;
    this.#sourceVersions = new VersionFiles(context.source.tree);
    this.#targetVersions = new VersionFiles(context.target.tree);
  }

  /** Makes one attempt to copy the current version into a temp file of the backup. */
  async copyCurrent(bucket: string, key: string): Promise<Outcome> {
    const { source, target: { tree: { temps } }, watch } = this.#context;
    const snapshot = this.takeSnapshot(bucket, key);
    const temp = temps.newName();
    const isCatalogUnchanged = () => isSameSnapshot(snapshot, this.takeSnapshot(bucket, key));
    const entry = isPending(this.#context, snapshot.entry) ? snapshot.entry : undefined;
    const to = temps.path(temp);
    const attempt = { ...snapshot, entry, bucket, key, temp, to, isCatalogUnchanged };
    const { row, parts } = attempt;
    if (row && await this.#copyFromJournal(attempt, row)) {
      return { row, parts, temp, size: row.size };
    }
    if (row && await copyAppended(this.#context, snapshot, to)) {
      return { row, parts, temp, size: row.size };
    }
    if (entry?.action === "remove") return row === undefined ? "absent" : "retry";
    const readMs = Date.now();
    let found: FoundFile | undefined;
    try {
      found = readSource(() => source.tree.findRecorded(bucket, key, undefined));
    } catch (error) {
      // The previous backup may hold the only readable copy. The walk reports the directory.
      if (row === undefined || !await this.#previous.linkCurrent(row, to)) throw error;
      return { row, parts, temp, size: row.size };
    }
    if (found === undefined) return this.#explainAbsence(attempt);
    const outcome = await this.#copyFile(attempt, found, readMs);
    if (this.#served.isShared(bucket, to, found.stat)) watch.shared?.(`${bucket}/${key}`);
    return outcome;
  }

  /** Copies the key's noncurrent versions. Returns false if one was deleted concurrently. */
  async copyVersions({ versions }: Snapshot): Promise<boolean> {
    const { source } = this.#context;
    for (const row of versions) {
      const { bucket, key, id } = row;
      const parts = source.view.read.findVersionParts(bucket, key, id) ?? null;
      // An earlier round may have copied bytes that `zs3 rekey` has replaced since.
      if (this.#context.write.findVersionAt(bucket, key, id)?.etag !== row.etag) {
        const stale = this.#targetVersions.find(bucket, key, id);
        if (stale !== undefined) this.#context.files.remove(stale.path);
      }
      if (row.meta !== null && this.#targetVersions.find(bucket, key, id) === undefined) {
        const { name, changed } = this.#targetVersions.makePlace(bucket, key, id);
        for (const path of changed) this.#context.folders.add(path);
        try {
          const found = this.#previous.findVersion(row) ??
            readSource(() => this.#sourceVersions.findExpected(source.view.read, row));
          if (found === undefined) {
            // A version's file is created before its row and removed after it.
            if (source.view.read.findVersionAt(bucket, key, id) === undefined) return false;
            this.#context.watch.problem(`${bucket}/${key} (version ${id})`, FILE_GONE);
            continue;
          }
          if (!await this.#placeVersion(row, found.path, name)) return false;
        } catch (error) {
          reportUnreadable(this.#context.watch, `${bucket}/${key} (version ${id})`, error);
          continue;
        }
      }
      const mtime = this.#targetVersions.find(bucket, key, id)?.stat.mtimeMs ?? row.mtime;
      this.#context.write.putVersion({ ...row, mtime }, parts);
    }
    return true;
  }

  async #placeVersion(
    { bucket, key, id, mtime }: VersionRow,
    from: string,
    to: string,
  ): Promise<boolean> {
    const { placing, watch } = this.#context;
    const served = this.#served;
    const live = served.has(bucket) ? this.#sourceVersions.find(bucket, key, id) : undefined;
    const isPlaced = await served.replaceCopy(bucket, from, live?.path, to) ||
      await placing.place(from, to, mtime, () => true, served.mayLink(bucket, from, live?.stat));
    if (served.isShared(bucket, to, live?.stat)) watch.shared?.(`${bucket}/${key} (version ${id})`);
    return isPlaced;
  }

  takeSnapshot(bucket: string, key: string): Snapshot {
    const { view } = this.#context.source;
    return view.inSnapshot(() => {
      const snapshot = takeSnapshot(view.read, bucket, key);
      const { entry } = snapshot;
      const body = entry?.action === "write" ? view.read.findJournalBody(entry.seq) : undefined;
      return { ...snapshot, body };
    });
  }

  /** Copies the bytes of a write that the journal still holds. Returns whether it had them. */
  async #copyFromJournal(
    { body, entry, to, isCatalogUnchanged }: Attempt,
    row: ObjectRow,
  ): Promise<boolean> {
    const { source, placing } = this.#context;
    if (body !== undefined) {
      await placing.write(body, to, row.mtime);
      return true;
    }
    if (typeof entry?.temp !== "string") return false;
    const from = source.tree.temps.path(entry.temp);
    const mayLink = !this.#served.has(row.bucket); // The temp file is about to become its file.
    return await placing.place(from, to, row.mtime, isCatalogUnchanged, mayLink);
  }

  #explainAbsence({ bucket, row, entry, isCatalogUnchanged }: Attempt): Outcome {
    if (!isCatalogUnchanged() || entry !== undefined) return "retry";
    if (row === undefined) return "absent";
    if (this.#context.source.tree.findBucket(bucket)) return "gone";
    throw new StartError(`the directory of the bucket ${bucket} disappeared: mount it again`);
  }

  /** Links the previous backup's copy if the file is unchanged, and copies the file otherwise. */
  async #copyFile(attempt: Attempt, found: FoundFile, readMs: number): Promise<Outcome> {
    const { bucket, key, row, parts, entry, to } = attempt;
    const { stat } = found;
    // With a journal entry, the file may still have the bytes of an earlier write.
    const isSettled = entry === undefined;
    const outdated = row && isSettled ? this.#previous.findOutdated(row, stat) : undefined;
    const match = await this.#compare(attempt, found, outdated !== undefined);
    if (row === undefined || match === "different") {
      return isSettled ? await this.#copyEdited(attempt, found) : "retry";
    }
    if (match === "doubtful" && !attempt.isCatalogUnchanged()) return "retry";
    const isUnproved = match === "same" && outdated !== undefined &&
      findContentHash(objectInfo(outdated, null)) === undefined;
    const isLinked = (match === "same" && isSettled && await this.#replaceCopy(attempt, found)) ||
      (!isUnproved && this.#mayReuse(attempt, found) && await this.#previous.linkCurrent(row, to));
    if (isLinked && match === "doubtful") await this.#takeDoubtful(bucket, key, found);
    if (!isLinked && !await this.#place(attempt, found)) return "retry";
    // The backup's row records the change time at which its copy was equal to the file.
    const ctime = match === "same" && isSettled ? ctimeToRecord(stat, readMs) : null;
    return outcomeOf(attempt, found, { ...row, ctime }, parts);
  }

  /** Returns false if the previous backup has only a hard link, which a copy should replace. */
  #mayReuse({ bucket, key }: Attempt, { stat }: FoundFile): boolean {
    if (!this.#served.has(bucket)) return true;
    return this.#served.mayLink(
      bucket,
      this.#context.previous?.tree.findFile(bucket, key)?.path,
      stat,
    );
  }

  /** See `ServedFiles.replaceCopy`. Returns false too if the file or its key has changed. */
  async #replaceCopy(attempt: Attempt, found: FoundFile): Promise<boolean> {
    const { bucket, key, to } = attempt;
    const { previous, files } = this.#context;
    if (!this.#served.isCrowded) return false;
    const copy = unlessUnreadable(() => previous?.tree.findFile(bucket, key));
    if (!await this.#served.replaceCopy(bucket, copy?.path, found.path, to)) return false;
    if (this.#isSourceUnchanged(attempt, found)) return true;
    files.remove(to);
    return false;
  }

  /** Copies a file that another program has added or modified, as it is. */
  async #copyEdited(attempt: Attempt, found: FoundFile): Promise<Outcome> {
    const { bucket, key, row, parts, temp, to } = attempt;
    const { stat, linkTarget } = found;
    this.#noteEdit(bucket, key, row, stat);
    if (!await this.#replaceCopy(attempt, found) && !await this.#place(attempt, found)) {
      return "retry";
    }
    // A new modification time must not give damaged or unproven bytes a new hash.
    if (row?.size === stat.size && this.#isDoubtful(row)) {
      return outcomeOf(attempt, found, { ...row, mtime: stat.mtimeMs }, parts);
    }
    const linked = linkTarget ?? findBackedUpTarget(row, stat);
    if (!this.#isSourceUnchanged(attempt, found)) {
      this.#context.files.remove(to);
      return "retry";
    }
    if (linked === undefined) return { row: undefined, parts: undefined, temp, size: stat.size };
    // Without a row, nothing would restrict the readers of a link's content.
    const unhashed = { ...foundRow(bucket, key, stat), version: row?.version ?? null };
    const meta = withLinkTarget(withArrival(unhashed.meta, Date.now()), linked);
    return outcomeOf(attempt, found, { ...unhashed, meta });
  }

  /** Links or copies the file, and returns false if it or its key has changed meanwhile. */
  async #place(attempt: Attempt, found: FoundFile): Promise<boolean> {
    const isUnchanged = () => this.#isSourceUnchanged(attempt, found);
    const from = await this.#findEqualCopy(attempt, found) ?? found.path;
    const { bucket, to } = attempt;
    const mayLink = this.#served.mayLink(bucket, from, found.stat);
    return await this.#context.placing.place(from, to, found.stat.mtimeMs, isUnchanged, mayLink);
  }

  /**
   * Returns the previous backup's file if it has the same bytes and time, and a link to it saves a
   * copy. `KeptSpace` makes no room for such a file, although no record may vouch for it.
   */
  async #findEqualCopy(
    { bucket, key, to }: Attempt,
    { path, stat }: FoundFile,
  ): Promise<string | undefined> {
    const { previous, files, watch } = this.#context;
    const copy = unlessUnreadable(() => previous?.tree.findFile(bucket, key));
    if (copy?.stat.size !== stat.size || copy.stat.mtimeMs !== stat.mtimeMs) return undefined;
    const canLink = (from: string): boolean => files.link(from, to) && files.remove(to);
    const isSourceAsGood = this.#served.has(bucket)
      ? this.#served.isShared(bucket, copy.path, stat)
      : canLink(path);
    if (isSourceAsGood || !canLink(copy.path)) return undefined;
    const isEqual = await haveEqualBytes(files, path, copy.path, stat.size, (n) => watch.pace(n))
      .catch(ignoreUnreadable);
    return isEqual ? copy.path : undefined;
  }

  #isSourceUnchanged({ isCatalogUnchanged }: Attempt, { path, stat }: FoundFile): boolean {
    const now = this.#context.files.stat(path);
    return isCatalogUnchanged() && now?.size === stat.size && now.mtimeMs === stat.mtimeMs;
  }

  /** Examines a file that its row does not describe for signs of a backup being copied back. */
  #noteEdit(bucket: string, key: string, row: ObjectRow | undefined, stat: FileStat): void {
    const { previous, watch } = this.#context;
    if (row !== undefined) {
      if (row.size === stat.size && (row.mtime === stat.mtimeMs || !isEdited(row, stat))) return;
      watch.lacks?.(`${bucket}/${key}`);
    }
    // The file has returned to its state in the earlier backup, and the catalog may follow.
    const known = previous?.view.read.findObject(bucket, key);
    if (known?.etag && known.etag !== row?.etag && describesFile(known, stat)) {
      this.hasSeenRollback = true;
    }
  }

  /**
   * Saves a file that contradicts its hash next to the earlier copy, because either may be right.
   */
  async #takeDoubtful(bucket: string, key: string, { path, stat }: FoundFile): Promise<void> {
    const { source, target, files, placing, watch } = this.#context;
    watch.problem(`${bucket}/${key}`, DOUBTFUL);
    const name = `.damaged/${bucket}${path.slice(source.tree.bucketPath(bucket).length)}`;
    const to = makeParents(this.#context, target.tree.dataDir, name);
    files.remove(to); // An earlier round may have saved it.
    await placing.place(
      path,
      to,
      stat.mtimeMs,
      () => true,
      this.#served.mayLink(bucket, path, stat),
    );
  }

  /** Compares a file with its row, by its hash if the times leave that open. */
  async #compare(
    { row, parts, entry }: Snapshot,
    { path, stat }: FoundFile,
    mayHaveChanged: boolean,
  ): Promise<"same" | "different" | "doubtful"> {
    const { source, files, watch } = this.#context;
    if (row?.size !== stat.size || row.etag === null) return "different";
    const isDescribed = describesFile(row, stat);
    const isSuspect = !isDescribed || mayHaveChanged ||
      (source.tree.places.folders.has(row.bucket) && hasNewCtime(row, stat));
    const expected = findContentHash(objectInfo(row, null));
    if (!isSuspect || entry !== undefined || expected === undefined) {
      return isDescribed ? "same" : "different";
    }
    const partSizes = filePartSizes(parts, row.meta);
    const hash = await hashFile(files, path, row.size, { partSizes, pace: (n) => watch.pace(n) })
      .catch((error) => Promise.reject(markUnreadable(error)));
    if (hash === expected) return "same";
    return isEdited(row, stat) && !this.#isDoubtful(row) ? "different" : "doubtful";
  }

  #isDoubtful(row: ObjectRow): boolean {
    const info = objectInfo(row, null);
    return this.#context.damaged.has(info) || hashStateOf(info) === UNPROVEN;
  }
}

function outcomeOf(
  { temp }: Attempt,
  { linkTarget }: FoundFile,
  row: ObjectRow,
  parts?: string,
): Outcome {
  const meta = withLinkTarget(row.meta, linkTarget);
  return {
    row: { ...row, meta },
    parts,
    temp,
    size: row.size,
    isSymlink: linkTarget !== undefined,
  };
}
