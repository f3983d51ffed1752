/** Limits the memory for the long calls that peers are sending to this node. */

import { Semaphore } from "../../base/async/semaphore.ts";
import type { NodeId } from "./transport.ts";

const WAITING_MAX = 1024; // per sender
// The share that one sender may occupy. A sender that hangs in the middle of its calls holds their
// memory until they time out.
const SENDER_SHARE = 1 / 3;

export class ReceiveMemory {
  readonly #total: Semaphore;
  readonly #shares = new Map<NodeId, Semaphore>();

  constructor(bytesMax: number) {
    this.#total = new Semaphore(bytesMax);
  }

  /**
   * Reserves memory for a call. A call that exceeds a sender's share takes the whole share, and one
   * that exceeds the budget is received alone. Throws like `Semaphore.acquire`.
   */
  async reserve(from: NodeId, bytes: number, signal: AbortSignal): Promise<Disposable> {
    const { total } = this.#total;
    const share = this.#shares.get(from) ??
      new Semaphore(Math.ceil(total * SENDER_SHARE), WAITING_MAX);
    this.#shares.set(from, share);
    using held = new DisposableStack();
    held.defer(() => {
      if (share.isIdle && this.#shares.get(from) === share) this.#shares.delete(from);
    });
    held.use(await share.acquire(Math.min(bytes, share.total), signal));
    held.use(await this.#total.acquire(Math.min(bytes, total), signal));
    return held.move();
  }
}
