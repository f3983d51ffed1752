/** Presents the rows of one key as the state that the S3 rules operate on. */

import type { Random } from "../../../base/async/clock.ts";
import type { KeyState, Stamp, UploadState, Version } from "../../../store/model.ts";
import type { BucketInfo, VersionAddress } from "../../../store/object_store.ts";
import type { VersionChain } from "../../../store/rules/version_steps.ts";
import { newVersionId, versionIdOf } from "../../../store/version_id.ts";
import { objectInfo, versionOf } from "../../../store/rows/object_row.ts";
import type { CachedBucket } from "./postgres_buckets.ts";
import type { KeyRow, PlacedRow } from "./rows.ts";

export type ChangeTarget = VersionAddress & { readonly uploadId?: string };

export interface KeyRows {
  readonly bucket: CachedBucket;
  /** The current version, unless it is a delete marker. */
  readonly newest: KeyRow | undefined;
  /**
   * The relevant rows of `versions`, in any order: the two newest, the one that the request names,
   * and the null version.
   */
  readonly older: readonly PlacedRow[];
  readonly upload: UploadState | undefined;
}

export class KeyFacts implements KeyState, Stamp, VersionChain<PlacedRow> {
  readonly row: KeyRow | undefined;
  /** The rows of `versions` that were read, newest first. */
  readonly older: readonly PlacedRow[];
  readonly home: CachedBucket;
  readonly upload: UploadState | undefined;
  readonly versionOf: (entry: PlacedRow) => Version = versionOf;
  #versionId: string | undefined;

  constructor(
    readonly target: ChangeTarget,
    { bucket, newest, older, upload }: KeyRows,
    readonly timeMs: number,
    readonly random: Random,
  ) {
    this.home = bucket;
    this.row = newest;
    const places = new Map(older.map((row) => [row.id, row]));
    this.older = Array.from(places.values()).sort((a, b) => a.id < b.id ? 1 : -1);
    this.upload = upload;
  }

  get bucket(): BucketInfo {
    return this.home.info;
  }

  get isVersioned(): boolean {
    return this.bucket.versioning !== undefined;
  }

  get newest(): Version | undefined {
    if (this.row !== undefined) {
      return { kind: "object", info: objectInfo(this.row, this.bucket.versioning ?? null) };
    }
    const [last] = this.older;
    return last && versionOf(last);
  }

  get hasHistory(): boolean {
    return this.latestEntries().length > 0;
  }

  get named(): Version | undefined {
    const { versionId } = this.target;
    if (versionId === undefined) return undefined;
    if (versionId === this.currentId) return this.newest;
    return this.findEntries(versionId).map(versionOf)[0];
  }

  get versionId(): string {
    const last = [this.row?.version ?? "", this.older[0]?.id ?? ""].sort().at(-1);
    return this.#versionId ??= newVersionId(this.timeMs, last || undefined, this.random);
  }

  get currentId(): string | undefined {
    const { newest } = this;
    return newest && versionIdOf(newest.info);
  }

  get hasObject(): boolean {
    return this.row !== undefined;
  }

  latestEntries(): readonly PlacedRow[] {
    return this.older;
  }

  findEntries(versionId: string): readonly PlacedRow[] {
    return this.older.filter((row) => versionIdOf(versionOf(row).info) === versionId);
  }
}
