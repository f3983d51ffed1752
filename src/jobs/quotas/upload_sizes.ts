/** Follows the size of the parts of a cache's incomplete uploads. */

import type { ObjectStore } from "../../store/object_store.ts";
import type { Reservation } from "../../store/quota.ts";
import { measureUploads } from "./bucket_size.ts";

export class UploadSizes {
  readonly #sizes = new Map<string, number>();
  /** The reservations of the uploads that are being completed. */
  readonly #completions = new Map<string, Promise<Reservation>>();
  #bytes = 0;

  get bytes(): number {
    return this.#bytes;
  }

  /** The size of the parts for which a completion reserves the same bytes again. */
  get completingBytes(): number {
    return this.#completions.keys().reduce((sum, id) => sum + this.sizeOf(id), 0);
  }

  sizeOf(uploadId: string): number {
    return this.#sizes.get(uploadId) ?? 0;
  }

  /** Records a new part, or with undefined the end of the upload. */
  note(uploadId: string, partBytes: number | undefined): void {
    this.#set(uploadId, partBytes === undefined ? 0 : this.sizeOf(uploadId) + partBytes);
  }

  async count(store: ObjectStore, bucket: string): Promise<void> {
    const ended = new Set(this.#sizes.keys());
    for await (const [uploadId, bytes] of measureUploads(store, bucket)) {
      ended.delete(uploadId);
      this.#set(uploadId, bytes);
    }
    for (const uploadId of ended) this.#set(uploadId, 0);
  }

  /** Calls `reserve` only once for an upload, even if its client repeats the completion. */
  async reserveOnce(
    uploadId: string,
    reserve: () => Promise<Reservation>,
  ): Promise<Reservation | undefined> {
    if (this.#completions.has(uploadId) || !this.#sizes.has(uploadId)) {
      await this.#completions.get(uploadId);
      return undefined;
    }
    using held = new DisposableStack();
    const reserving = Promise.resolve().then(reserve);
    this.#completions.set(uploadId, reserving);
    held.defer(() => void this.#completions.delete(uploadId));
    held.use(await reserving);
    return held.move();
  }

  #set(uploadId: string, bytes: number): void {
    this.#bytes += bytes - this.sizeOf(uploadId);
    if (bytes === 0) this.#sizes.delete(uploadId);
    else this.#sizes.set(uploadId, bytes);
  }
}
