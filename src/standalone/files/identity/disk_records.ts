/**
 * Stores in `.index` what zs3 knows about each bucket's directory. state_names.ts describes the
 * records. A server syncs none, because the lookups that write them are synchronous.
 */

import { type StateFile, stateFile } from "../../../base/disk/state_file.ts";
import { type StateName, statePath } from "../../../base/disk/state_names.ts";
import { unlessThrown } from "../../../base/errors.ts";
import type { TempFilesOptions } from "../temp_files.ts";
import { findIdentity, formatIdentity, type Identity, isSameIdentity } from "./identity.ts";

export interface DiskRecordsOptions extends TempFilesOptions {
  /** Whether a server may be writing to the tree concurrently. Only that server writes records. */
  readonly isShared?: boolean;
}

const REPLACEMENT_ID_BYTES = 16;

export class DiskRecords {
  readonly #options: DiskRecordsOptions;
  /** The identity that each bucket last had in this thread, which outlasts a failed write. */
  readonly #identities = new Map<string, Identity>();

  constructor(options: DiskRecordsOptions) {
    this.#options = options;
  }

  /** Records that a served folder has a marker. Throws if that fails. */
  claim(bucket: string): void {
    this.#options.files.makeDirectory(this.#claimPath(bucket));
  }

  isClaimed(bucket: string): boolean {
    return this.#options.files.stat(this.#claimPath(bucket)) !== undefined;
  }

  findIdentity(bucket: string): Identity | undefined {
    return findIdentity(this.#identityFile(bucket).findText()) ?? this.#identities.get(bucket);
  }

  /** Returns whether this thread has last seen that identity. It reads no file. */
  isCurrent(bucket: string, identity: Identity): boolean {
    return isSameIdentity(this.#identities.get(bucket), identity);
  }

  setIdentity(bucket: string, identity: Identity): void {
    if (this.isCurrent(bucket, identity)) return;
    this.#identities.set(bucket, identity);
    this.#tryWriting(() => {
      if (this.#isWritableFolder(bucket)) this.claim(bucket);
      this.#replace(this.#identityFile(bucket), formatIdentity(identity));
    });
  }

  wasRemarked(bucket: string, identity: Identity): boolean {
    return this.#options.files.stat(this.#remarkedPath(bucket, identity)) !== undefined;
  }

  setRemarked(bucket: string, identity: Identity, isRemarked: boolean): void {
    this.#setFlag(this.#remarkedPath(bucket, identity), isRemarked);
  }

  isRefused(bucket: string): boolean {
    return this.#options.files.stat(this.#refusedPath(bucket)) !== undefined;
  }

  setRefused(bucket: string, isRefused: boolean): void {
    this.#setFlag(this.#refusedPath(bucket), isRefused);
  }

  /** Returns the stamp of a read-only folder, unless the folder had another path then. */
  findStamp(bucket: string): string | undefined {
    const start = `${this.#options.places.pathOf(bucket)}\n`;
    const text = this.#file("seen-BUCKET", bucket).findText();
    return text?.startsWith(start) ? text.slice(start.length) : undefined;
  }

  setStamp(bucket: string, stamp: string): void {
    const text = `${this.#options.places.pathOf(bucket)}\n${stamp}`;
    this.#tryWriting(() => this.#replace(this.#file("seen-BUCKET", bucket), text));
  }

  stampPath(bucket: string): string {
    return statePath(this.#options.dataDir, "seen-BUCKET", bucket);
  }

  /** Returns 0 if there is no record. */
  findServedMs(bucket: string): number {
    return Number(this.#file("served-BUCKET", bucket).findText()) || 0;
  }

  setServedMs(bucket: string, timeMs: number): void {
    this.#tryWriting(() => this.#replace(this.#file("served-BUCKET", bucket), String(timeMs)));
  }

  deleteServedMs(bucket: string): void {
    this.#tryWriting(() => this.#file("served-BUCKET", bucket).remove());
  }

  findReplacement(bucket: string): string | undefined {
    return this.#file("replaced-BUCKET", bucket).findText();
  }

  /**
   * Records for the next backup that zs3 is about to create the bucket's marker or directory.
   * Throws if that fails.
   */
  noteReplacement(bucket: string): void {
    const id = this.#options.random.bytes(REPLACEMENT_ID_BYTES).toHex();
    this.#replace(this.#file("replaced-BUCKET", bucket), id);
  }

  /** Records in a new backup which replacement it has checked. Resolves when that is durable. */
  async saveCheckedReplacement(bucket: string, id: string): Promise<void> {
    await this.#file("replaced-BUCKET", bucket).saveText(id, { isSynced: true });
  }

  #isWritableFolder(bucket: string): boolean {
    return this.#options.places.folders.get(bucket)?.isReadOnly === false;
  }

  #claimPath(bucket: string): string {
    return statePath(this.#options.dataDir, "marked-BUCKET", bucket);
  }

  #identityFile(bucket: string): StateFile {
    const name = this.#isWritableFolder(bucket) ? "marked-BUCKET/identity" : "identity-BUCKET";
    return this.#file(name, bucket);
  }

  #remarkedPath(bucket: string, identity: Identity): string {
    return statePath(
      this.#options.dataDir,
      "marked-BUCKET/remarked IDENTITY",
      bucket,
      formatIdentity(identity),
    );
  }

  #refusedPath(bucket: string): string {
    return statePath(this.#options.dataDir, "marked-BUCKET/refused", bucket);
  }

  #file(name: StateName, bucket: string): StateFile {
    return stateFile(this.#options.files, this.#options.dataDir, name, bucket);
  }

  #replace(file: StateFile, text: string): void {
    if (file.findText() !== text) file.saveText(text);
  }

  #setFlag(path: string, isSet: boolean): void {
    const { files } = this.#options;
    this.#tryWriting(() => {
      if (isSet === (files.stat(path) !== undefined)) return;
      if (isSet) files.makeDirectory(path);
      else files.removeDirectory(path);
    });
  }

  /** Ignores a failure, because reads must work while the data directory is full. */
  #tryWriting(write: () => void): void {
    if (!this.#options.isShared) unlessThrown(Error, write);
  }
}
