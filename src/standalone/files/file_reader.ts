/** Reads an open file at any offset, in the way that suits its disk. */

import type { Disk } from "../../base/disk/disk.ts";
import type { OpenFile } from "../../base/disk/files.ts";
import { S3Error } from "../../base/errors.ts";

/** The duration of a read from which its file counts as cold, even on a disk that seemed fast. */
const COLD_READ_MS = 30;

export class FileReader {
  readonly #file: OpenFile;
  readonly #disk: Disk;
  /** The offset up to which the file is read ahead. */
  readonly #end: number;
  #deviceReads: number | undefined;
  #position = 0;
  #cachedEnd = 0;
  #hasWaited = false;

  /** Takes ownership of the file, which must be at offset 0. */
  constructor(file: OpenFile, disk: Disk, end: number) {
    this.#file = file;
    this.#disk = disk;
    this.#end = end;
  }

  /** Fills the buffer from a disk that `isDirect`. Throws SlowDown. */
  fillSync(buffer: Uint8Array, offset: number): void {
    this.#seek(offset);
    this.#disk.measure(buffer.length, () => {
      for (let at = 0; at < buffer.length;) {
        at += this.#advance(this.#file.readSync(at === 0 ? buffer : buffer.subarray(at)));
      }
    });
  }

  /** Fills the buffer. Throws SlowDown. See `ChunkSource.read` for `isPaced`. */
  async fill(buffer: Uint8Array, offset: number, isPaced: boolean): Promise<void> {
    const left = this.#end - offset;
    const startMs = performance.now();
    if (offset >= this.#cachedEnd && left > buffer.length && this.#isCold()) {
      this.#seek(offset);
      this.#position = this.#cachedEnd = offset + await this.#disk.readAhead(this.#file, left);
    }
    // An asynchronous read switches threads twice, which takes a third of a download's CPU time.
    if (isPaced && this.#disk.isDirect) this.fillSync(buffer, offset);
    else {
      this.#seek(offset);
      for (let at = 0; at < buffer.length;) {
        at += this.#advance(await this.#file.read(buffer.subarray(at)));
      }
    }
    this.#hasWaited ||= performance.now() - startMs > COLD_READ_MS;
  }

  /** Lends the file at offset 0 to `work`. */
  async rewound<T>(work: (file: OpenFile) => Promise<T>): Promise<T> {
    this.#seek(0);
    this.#position = NaN;
    return await work(this.#file);
  }

  close(): void {
    this.#file.close();
  }

  /** Returns whether the file comes from the device. A cached one would only be copied twice. */
  #isCold(): boolean {
    this.#deviceReads ??= this.#disk.countDeviceReads();
    return (this.#hasWaited || this.#disk.state === "slow") &&
      this.#disk.countDeviceReads() > this.#deviceReads;
  }

  #seek(offset: number): void {
    if (offset !== this.#position) this.#file.seekSync(offset);
    this.#position = offset;
  }

  #advance(count: number): number {
    if (count === 0) throw fileTruncated();
    this.#position += count;
    return count;
  }
}

function fileTruncated(): S3Error {
  const message = "The object's file was truncated while it was being read; try again.";
  return new S3Error("SlowDown", { message });
}
