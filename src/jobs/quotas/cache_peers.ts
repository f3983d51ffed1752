/**
 * Shares the use of caches between the nodes of a cluster. Every node has its own table of each
 * cache. Writes and deletions are announced to the other nodes in batches. Reads are not: a node
 * asks the others about the keys that it is about to evict.
 */

import type { RunInBackground } from "../../base/async/background.ts";
import type { Timers } from "../../base/async/timers.ts";
import type { KeyChange } from "../../store/quota.ts";
import type { UseTable } from "./use_table.ts";

const ANNOUNCE_DELAY_MS = 50;
const ANNOUNCED_MAX = 500; // the changes per announcement

export interface CachePeersOptions {
  readonly timers: Timers;
  /** Fetches what `encodeUses` returns on each other node, or undefined if that is unknown. */
  readonly fetchPeerReads?:
    | ((bucket: string, keys: readonly string[]) => Promise<readonly (Uint8Array | undefined)[]>)
    | undefined;
  /** Sends changes to the other nodes. A node that misses them finds them in its next listing. */
  readonly announce?:
    | ((bucket: string, changes: readonly KeyChange[]) => Promise<void>)
    | undefined;
}

export interface PeerUses {
  /** Each key's last use on the nodes that answered, or 0. */
  readonly timesMs: readonly number[];
  /** Whether all other nodes answered. */
  readonly isComplete: boolean;
}

export class CachePeers implements Disposable {
  readonly #options: CachePeersOptions;
  readonly #run: RunInBackground;
  readonly #unsent = new Map<string, KeyChange[]>();
  #cancelSend: (() => void) | undefined;

  constructor(options: CachePeersOptions, run: RunInBackground) {
    this.#run = run;
    this.#options = options;
  }

  announce(bucket: string, change: KeyChange): void {
    if (this.#options.announce === undefined) return;
    if (this.#unsent.getOrInsert(bucket, []).push(change) >= ANNOUNCED_MAX) this.#send();
    else this.#cancelSend ??= this.#options.timers.after(ANNOUNCE_DELAY_MS, () => this.#send());
  }

  async findUses(bucket: string, keys: readonly string[]): Promise<PeerUses> {
    const answers = await this.#options.fetchPeerReads?.(bucket, keys) ?? [];
    const times = answers.flatMap((answer) =>
      answer?.length === 8 * keys.length ? [decodeUses(answer, keys)] : []
    );
    return {
      timesMs: keys.map((_, index) => Math.max(0, ...times.map((node) => node[index] || 0))),
      isComplete: times.length === answers.length,
    };
  }

  [Symbol.dispose](): void {
    this.#send();
  }

  #send(): void {
    this.#cancelSend?.();
    this.#cancelSend = undefined;
    for (const [bucket, changes] of this.#unsent) {
      this.#run("announcing changes", async () => await this.#options.announce?.(bucket, changes));
    }
    this.#unsent.clear();
  }
}

/** Encodes the last use of each key as a big-endian double. */
export function encodeUses(table: UseTable, keys: readonly string[]): Uint8Array<ArrayBuffer> {
  const view = new DataView(new ArrayBuffer(8 * keys.length));
  keys.forEach((key, index) => view.setFloat64(8 * index, table.find(key)?.usedMs ?? 0));
  return new Uint8Array(view.buffer);
}

function decodeUses(bytes: Uint8Array, keys: readonly string[]): number[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  return keys.map((_, index) => view.getFloat64(8 * index));
}
