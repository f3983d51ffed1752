/**
 * Stores in `.index` what zs3 knows about each bucket's directory:
 *
 *     marked-BUCKET/                    a served folder has been marked
 *     marked-BUCKET/identity            the directory that last had the marker
 *     marked-BUCKET/remarked IDENTITY/  the marker was put back into this directory
 *     marked-BUCKET/refused/            the folder was emptied, and only a marker ends the refusal
 *     identity-BUCKET                   the last directory of a mount point or a read-only folder
 *     seen-BUCKET                       the path and the stamp of a read-only folder
 *     served-BUCKET                     a time at which the bucket was in service
 *     replaced-BUCKET                   a random id of the marker or directory that zs3 last made
 *
 * Nothing is synced, because the lookups that write these records are synchronous.
 */

import { readSmallFile, replaceFile } from "../../../base/disk/small_files.ts";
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
    return findIdentity(this.#read(this.#identityPath(bucket))) ?? this.#identities.get(bucket);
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
      this.#replace(this.#identityPath(bucket), formatIdentity(identity));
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
    const text = this.#read(this.stampPath(bucket));
    return text?.startsWith(start) ? text.slice(start.length) : undefined;
  }

  setStamp(bucket: string, stamp: string): void {
    const text = `${this.#options.places.pathOf(bucket)}\n${stamp}`;
    this.#tryWriting(() => this.#replace(this.stampPath(bucket), text));
  }

  stampPath(bucket: string): string {
    return `${this.#options.dataDir}/.index/seen-${bucket}`;
  }

  /** Returns 0 if there is no record. */
  findServedMs(bucket: string): number {
    return Number(this.#read(this.#servedPath(bucket))) || 0;
  }

  setServedMs(bucket: string, timeMs: number): void {
    this.#tryWriting(() => this.#replace(this.#servedPath(bucket), String(timeMs)));
  }

  deleteServedMs(bucket: string): void {
    this.#tryWriting(() => this.#options.files.remove(this.#servedPath(bucket)));
  }

  findReplacement(bucket: string): string | undefined {
    return this.#read(this.replacementPath(bucket));
  }

  /**
   * Records for the next backup that zs3 is about to create the bucket's marker or directory.
   * Throws if that fails.
   */
  noteReplacement(bucket: string): void {
    const id = this.#options.random.bytes(REPLACEMENT_ID_BYTES).toHex();
    this.#replace(this.replacementPath(bucket), id);
  }

  replacementPath(bucket: string): string {
    return `${this.#options.dataDir}/.index/replaced-${bucket}`;
  }

  #isWritableFolder(bucket: string): boolean {
    return this.#options.places.folders.get(bucket)?.isReadOnly === false;
  }

  #servedPath(bucket: string): string {
    return `${this.#options.dataDir}/.index/served-${bucket}`;
  }

  #claimPath(bucket: string): string {
    return `${this.#options.dataDir}/.index/marked-${bucket}`;
  }

  #identityPath(bucket: string): string {
    return this.#isWritableFolder(bucket)
      ? `${this.#claimPath(bucket)}/identity`
      : `${this.#options.dataDir}/.index/identity-${bucket}`;
  }

  #remarkedPath(bucket: string, identity: Identity): string {
    return `${this.#claimPath(bucket)}/remarked ${formatIdentity(identity)}`;
  }

  #refusedPath(bucket: string): string {
    return `${this.#claimPath(bucket)}/refused`;
  }

  #read(path: string): string | undefined {
    return readSmallFile(this.#options.files, path)?.toString();
  }

  #replace(path: string, text: string): void {
    if (this.#read(path) === text) return;
    replaceFile(this.#options.files, path, text, { isUnsynced: true });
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
