/**
 * Limits the bytes that a recorder sends at the same time. A recorder never drops a file that is in
 * flight, so those files must be a small part of its bucket, and a slow line must finish them soon.
 */

import { Semaphore } from "../../../base/async/semaphore.ts";
import { MiB } from "../../../base/limits.ts";
import { findQuota } from "../../../store/quota.ts";
import type { OpenTarget } from "../targets/destination.ts";

/** The size of the window, as a share of the quota and in bytes. A larger file is sent alone. */
const WINDOW_SHARE = 1 / 16;
const WINDOW_BYTES_MAX = 8 * MiB;
const WINDOW_FILES_MAX = 32;

export class RecorderWindow {
  readonly #target: OpenTarget;
  readonly #units = new Semaphore(WINDOW_FILES_MAX);
  readonly #keys = new Set<string>();

  constructor(target: OpenTarget) {
    this.#target = target;
  }

  has(key: string): boolean {
    return this.#keys.has(key);
  }

  /** Waits until the key may be sent. The key is in flight until the result is disposed of. */
  async enter(key: string): Promise<Disposable> {
    const { store, bucket } = this.#target;
    const { bytes = Infinity } = findQuota(store.knownSettings(bucket)) ?? {};
    const found = await store.index.find({ bucket, key }).catch(() => {});
    const size = found?.kind === "object" ? found.info.size : 0;
    const share = Math.min(size / Math.min(bytes * WINDOW_SHARE, WINDOW_BYTES_MAX), 1);
    const entered = new DisposableStack();
    entered.use(await this.#units.acquire(Math.ceil(share * WINDOW_FILES_MAX) || 1));
    this.#keys.add(key);
    entered.defer(() => this.#keys.delete(key));
    return entered;
  }
}
