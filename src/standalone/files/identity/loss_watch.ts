/**
 * Watches a served folder that has lost its marker. The program that removed the marker may still
 * be running, so the folder is refused if most of its files follow.
 */

import type { ObjectRow } from "../../../store/rows/catalog_rows.ts";
import { settingsOf } from "../../../store/rows/object_row.ts";
import { targetsOf } from "../../../store/rules/replication_targets.ts";
import { type Identity, isBackdated, isSameIdentity } from "./identity.ts";
import type { RecordedFiles, RecordedFilesOptions } from "./recorded_files.ts";

export interface Loss {
  /** The size of the sample, and the number of its files that are gone. */
  readonly sampled: number;
  readonly gone: number;
  /** The time since the marker or a sampled file was last seen to disappear. */
  readonly quietMs: number;
}

export type LossVerdict = "refuse" | "watch" | "over";

interface Watch {
  identity: Identity;
  /** The objects at the start. The catalog forgets the removed ones while the folder is served. */
  readonly sample: readonly ObjectRow[];
  gone: number;
  changedMs: number;
}

/** The time without a further loss of files after which a marker that was put back is trusted. */
export const CLEANING_MS = 10_000;

export function judgeLoss({ sampled, gone, quietMs }: Loss): LossVerdict {
  if (2 * gone > sampled) return "refuse";
  return quietMs > CLEANING_MS ? "over" : "watch";
}

/** Returns whether an emptied directory may be another disk, or would empty a copy. */
export function isLossHarmful({ bornMs }: Identity, hasCopy: boolean): boolean {
  return bornMs === 0 || hasCopy;
}

export class LossWatch {
  readonly #rows: RecordedFilesOptions["rows"];
  readonly #recorded: RecordedFiles;
  readonly #watches = new Map<string, Watch>();

  constructor({ rows }: RecordedFilesOptions, recorded: RecordedFiles) {
    this.#rows = rows;
    this.#recorded = recorded;
  }

  begin(bucket: string, identity: Identity): void {
    const sample = this.#recorded.sample(bucket);
    this.#watches.set(bucket, { identity, sample, gone: 0, changedMs: performance.now() });
  }

  end(bucket: string): void {
    this.#watches.delete(bucket);
  }

  /** Returns whether this directory is being watched. The watch over any other one ends. */
  continues(bucket: string, identity: Identity, isMarked: boolean): boolean {
    const watch = this.#watches.get(bucket);
    if (watch === undefined) return false;
    if (isMarked && isBackdated(watch.identity, identity)) watch.identity = identity;
    if (isSameIdentity(watch.identity, identity)) return true;
    this.end(bucket);
    return false;
  }

  /** Counts the lost files again. Any verdict but "watch" ends the watch. */
  check(bucket: string, isMarked: boolean): LossVerdict {
    const watch = this.#watches.get(bucket);
    if (watch === undefined) return "over";
    const gone = this.#countGone(bucket, watch);
    if (!isMarked || gone !== watch.gone) watch.changedMs = performance.now();
    watch.gone = gone;
    const quietMs = performance.now() - watch.changedMs;
    const verdict = judgeLoss({ sampled: watch.sample.length, gone, quietMs });
    if (verdict !== "watch") this.end(bucket);
    return verdict;
  }

  #countGone(bucket: string, { identity, sample }: Watch): number {
    const read = this.#rows?.();
    const row = read?.findBucket(bucket);
    if (!isLossHarmful(identity, targetsOf(row && settingsOf(row)).length > 0)) return 0;
    // An object that a request has deleted is neither recorded nor expected to return.
    const isExpected = ({ key, size, mtime }: ObjectRow): unknown =>
      read?.findObject(bucket, key) || read?.isReturned(bucket, key, { size, mtimeMs: mtime });
    return sample.filter((one) => !this.#recorded.hasFile(one, false) && isExpected(one)).length;
  }
}
