/** Copies the data of one key into a backup, and decides which row describes it. */

import { haveEqualBytes } from "../../base/disk/equal_bytes.ts";
import { type FileStat, ignoreUnreadable, unlessUnreadable } from "../../base/disk/files.ts";
import { StartError } from "../../base/start_error.ts";
import { markUnreadable, readSource, reportUnreadable } from "../../jobs/maintenance/backup.ts";
import { isSameFile } from "../../jobs/maintenance/backup_files.ts";
import { findContentHash, hashStateOf, UNPROVEN } from "../../store/etag_hash.ts";
import type { ObjectRow } from "../../store/rows/catalog_rows.ts";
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
import { copyAppended, isAppendedRow } from "./append_backup.ts";
import { type BackupContext, isPending } from "./backup_context.ts";
import { makeParents } from "./kept_files.ts";
import type { PreviousBackup, SizedFile } from "./previous_backup.ts";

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
  /**
   * Whether the file may grow while it is copied. The first attempt does not allow that, because
   * a file that an editor has just saved is better copied whole.
   */
  readonly mayGrow: boolean;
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
  readonly #sourceVersions: VersionFiles;
  readonly #targetVersions: VersionFiles;
  /** Whether a file has returned to its state in the earlier backup without a request. */
  hasSeenRollback = false;

  constructor(context: BackupContext, previous: PreviousBackup) {
    this.#context = context;
    this.#previous = previous;
    this.#sourceVersions = new VersionFiles(context.source.tree);
    this.#targetVersions = new VersionFiles(context.target.tree);
  }

  /** Makes one attempt to copy the current version into a temp file of the backup. */
  async copyCurrent(bucket: string, key: string, mayGrow: boolean): Promise<Outcome> {
    const { source, target: { tree: { temps } } } = this.#context;
    const snapshot = this.takeSnapshot(bucket, key);
    const temp = temps.newName();
    const isCatalogUnchanged = () => isSameSnapshot(snapshot, this.takeSnapshot(bucket, key));
    const entry = isPending(this.#context, snapshot.entry) ? snapshot.entry : undefined;
    const to = temps.path(temp);
    const attempt = { ...snapshot, entry, bucket, key, temp, to, isCatalogUnchanged, mayGrow };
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
      if (row === undefined || !await this.#reuse(row, to, undefined)) throw error;
      return { row, parts, temp, size: row.size };
    }
    if (found === undefined) return this.#explainAbsence(attempt);
    const outcome = await this.#copyFile(attempt, found, readMs);
    if (outcome !== "retry" && this.#mayLink(row)) await this.#share(`${bucket}/${key}`, to, found);
    return outcome;
  }

  /** Copies the key's noncurrent versions. Returns false if one was deleted concurrently. */
  async copyVersions({ versions }: Snapshot): Promise<boolean> {
    const { source, placing } = this.#context;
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
          const findLive = () => this.#sourceVersions.findExpected(source.view.read, row);
          const live = unlessUnreadable(findLive);
          const copy = this.#previous.findVersion(row);
          const found = copy ?? readSource(findLive);
          if (found === undefined) {
            // A version's file is created before its row and removed after it.
            if (source.view.read.findVersionAt(bucket, key, id) === undefined) return false;
            this.#context.watch.problem(`${bucket}/${key} (version ${id})`, FILE_GONE);
            continue;
          }
          const mayLink = copy
            ? this.#previous.mayReuse(copy.stat, live?.stat, this.#context.mayLink)
            : this.#context.mayLink;
          if (!await placing.place(found.path, name, row.mtime, { mayLink })) return false;
          if (live) await this.#share(`${bucket}/${key} (version ${id})`, name, live);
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

  /** Returns whether the backup may have a hard link to the server's file of a current version. */
  #mayLink(row: ObjectRow | undefined): boolean {
    return this.#context.mayLink && !isAppendedRow(row);
  }

  /**
   * With `--link`, reports the backup's file at `path` as a hard link to the server's file `live`.
   * An earlier copy becomes one, unless its bytes differ, because it may be the only intact one.
   */
  async #share(subject: string, path: string, live: SizedFile): Promise<void> {
    const { files, mayLink, watch, target: { tree: { temps } } } = this.#context;
    if (!mayLink) return;
    const own = files.stat(path);
    if (!isSameFile(own, live.stat)) {
      const link = temps.path(temps.newName());
      if (own === undefined || !files.link(live.path, link)) return;
      const isEqual = await haveEqualBytes(files, link, path, own.size, (n) => watch.pace(n))
        .catch(ignoreUnreadable);
      const now = files.stat(link);
      if (!isEqual || now?.size !== own.size || now.mtimeMs !== live.stat.mtimeMs) {
        files.remove(link);
        return;
      }
      files.rename(link, path);
    }
    watch.shared?.(subject);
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
    const { source, files, placing } = this.#context;
    if (body !== undefined) {
      await placing.write(body, to, row.mtime);
      return true;
    }
    if (typeof entry?.temp !== "string") return false;
    const from = source.tree.temps.path(entry.temp);
    const stat = unlessUnreadable(() => files.stat(from));
    const mayLink = this.#mayLink(row);
    const options = { mayLink, size: row.size, isExpected: isCatalogUnchanged };
    if (!await placing.place(from, to, row.mtime, options)) return false;
    if (stat && mayLink) await this.#share(`${row.bucket}/${row.key}`, to, { path: from, stat });
    return true;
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
    const isLinked = !isUnproved && await this.#reuse(row, to, stat);
    if (isLinked && match === "doubtful") await this.#takeDoubtful(bucket, key, found);
    if (!isLinked && !await this.#place(attempt, found, false)) return "retry";
    // The backup's row records the change time at which its copy was equal to the file.
    const ctime = match === "same" && isSettled ? ctimeToRecord(stat, readMs) : null;
    return outcomeOf(attempt, found, { ...row, ctime }, parts);
  }

  /** Links the previous backup's file of the same version, and returns whether it did. */
  async #reuse(row: ObjectRow, to: string, live: FileStat | undefined): Promise<boolean> {
    const copy = this.#previous.findCurrent(row);
    return copy !== undefined && this.#previous.mayReuse(copy.stat, live, this.#mayLink(row)) &&
      await this.#context.placing.place(copy.path, to, row.mtime, { mayLink: true });
  }

  /** Copies a file that another program has added or modified, as it is. */
  async #copyEdited(attempt: Attempt, found: FoundFile): Promise<Outcome> {
    const { bucket, key, row, parts, temp } = attempt;
    const { stat, linkTarget } = found;
    this.#noteEdit(bucket, key, row, stat);
    if (!await this.#place(attempt, found, attempt.mayGrow)) return "retry";
    // A new modification time must not give damaged or unproven bytes a new hash.
    if (row?.size === stat.size && this.#isDoubtful(row)) {
      return outcomeOf(attempt, found, { ...row, mtime: stat.mtimeMs }, parts);
    }
    const linked = linkTarget ?? findBackedUpTarget(row, stat);
    if (linked === undefined) return { row: undefined, parts: undefined, temp, size: stat.size };
    // Without a row, nothing would restrict the readers of a link's content.
    const unhashed = { ...foundRow(bucket, key, stat), version: row?.version ?? null };
    const meta = withLinkTarget(withArrival(unhashed.meta, Date.now()), linked);
    return outcomeOf(attempt, found, { ...unhashed, meta });
  }

  /**
   * Copies the file up to the size with which it was found. Returns false if it or its key has
   * changed since then. With `mayHaveGrown`, it may be longer by the time it is opened.
   */
  async #place(attempt: Attempt, found: FoundFile, mayHaveGrown: boolean): Promise<boolean> {
    const { files, placing } = this.#context;
    const { size, mtimeMs } = found.stat;
    const isExpected = (): boolean => {
      const now = files.stat(found.path);
      if (now === undefined || !attempt.isCatalogUnchanged()) return false;
      if (now.size === size) return now.mtimeMs === mtimeMs;
      return mayHaveGrown && now.size > size && isSameFile(now, found.stat);
    };
    const copy = await this.#findEqualCopy(attempt, found);
    const mayLink = copy !== undefined || this.#mayLink(attempt.row);
    const options = { mayLink, size, isExpected, mayGrow: attempt.mayGrow };
    return await placing.place(copy ?? found.path, attempt.to, mtimeMs, options);
  }

  /**
   * Returns the previous backup's own copy if it has the same bytes and time, and can be linked. No
   * record needs to vouch for it.
   */
  async #findEqualCopy(
    { bucket, key, to }: Attempt,
    { path, stat }: FoundFile,
  ): Promise<string | undefined> {
    const { previous, files, watch } = this.#context;
    const named = unlessUnreadable(() => previous?.tree.findFile(bucket, key));
    const isAlike = named?.stat.size === stat.size && named.stat.mtimeMs === stat.mtimeMs;
    const copy = isAlike ? named : await this.#previous.takeOrphan({ path, stat });
    if (!copy || isSameFile(copy.stat, stat) || !files.link(copy.path, to)) return undefined;
    files.remove(to);
    const isEqual = await haveEqualBytes(files, path, copy.path, stat.size, (n) => watch.pace(n))
      .catch(ignoreUnreadable);
    return isEqual ? copy.path : undefined;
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
    const { source, target, files, placing, mayLink, watch } = this.#context;
    watch.problem(`${bucket}/${key}`, DOUBTFUL);
    const name = `.damaged/${bucket}${path.slice(source.tree.bucketPath(bucket).length)}`;
    const to = makeParents(this.#context, target.tree.dataDir, name);
    files.remove(to); // An earlier round may have saved it.
    await placing.place(path, to, stat.mtimeMs, { mayLink });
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
