/**
 * Batches record reads per member, because a call costs several times as much as a read in it. The
 * reads of one turn of the event loop share a call. Reads that arrive while a call is in flight
 * wait for it to finish, for at most READ_GATHER_MS, and are then sent together.
 */

import type { Json } from "../../../base/json.ts";
import type { Timers } from "../../../base/async/timers.ts";
import type { Peers } from "../../members/peers.ts";
import { isArray, malformed } from "../../transport/message_fields.ts";
import type { MemberKey } from "../../members/member.ts";

export const RECORD_NAMES_MAX = 1000; // records requested per read call
export const READ_CALL_MS = 2_000;
export const READ_HEDGE_MS = 50; // the delay before a read is also sent to another member
const READ_GATHER_MS = 2; // the delay for batching reads to one member

interface Read {
  readonly names: readonly Json[];
  readonly onLate: () => void;
  readonly resolve: (answers: readonly Json[]) => void;
  readonly reject: (fault: unknown) => void;
}

interface ReadQueue {
  waiting: Read[];
  callsInFlight: number;
  /** Whether the waiting reads will be sent at the end of this turn. */
  isDue: boolean;
  cancel: (() => void) | undefined;
}

export class ReadCalls {
  readonly #peers: Pick<Peers, "call">;
  readonly #timers: Timers;
  /** The queues of the members that have calls in flight. */
  readonly #queues = new Map<MemberKey, ReadQueue>();

  constructor(peers: Pick<Peers, "call">, timers: Timers) {
    this.#peers = peers;
    this.#timers = timers;
  }

  /**
   * Returns the member's responses for at most RECORD_NAMES_MAX names, in order. The read
   * never joins a request that was already sent. Calls `onLate` if the request takes longer than
   * READ_HEDGE_MS.
   */
  read(
    member: MemberKey,
    names: readonly Json[],
    onLate: () => void = () => {},
  ): Promise<readonly Json[]> {
    return new Promise((resolve, reject) => {
      const queue = this.#queues.get(member) ??
        { waiting: [], callsInFlight: 0, isDue: false, cancel: undefined };
      this.#queues.set(member, queue);
      queue.waiting.push({ names, onLate, resolve, reject });
      if (queue.isDue) return;
      if (queue.callsInFlight === 0) void this.#sendAfterTurn(member, queue);
      else queue.cancel ??= this.#timers.after(READ_GATHER_MS, () => this.#send(member, queue));
    });
  }

  async #sendAfterTurn(member: MemberKey, queue: ReadQueue): Promise<void> {
    queue.isDue = true;
    await this.#timers.nextTurn?.();
    queue.isDue = false;
    this.#send(member, queue);
  }

  /** Sends all queued reads in as few calls as possible. */
  #send(member: MemberKey, queue: ReadQueue): void {
    queue.cancel?.();
    queue.cancel = undefined;
    const { waiting } = queue;
    queue.waiting = [];
    for (const batch of batches(waiting)) {
      queue.callsInFlight++;
      this.#call(member, batch).finally(() => {
        queue.callsInFlight--;
        if (queue.waiting.length > 0) void this.#sendAfterTurn(member, queue);
        else if (queue.callsInFlight === 0) this.#queues.delete(member);
      });
    }
  }

  /** Sends one batch and settles its reads. Never rejects. */
  async #call(member: MemberKey, batch: readonly Read[]): Promise<void> {
    const cancel = this.#timers.after(READ_HEDGE_MS, () => {
      for (const { onLate } of batch) onLate();
    });
    try {
      const names: Json[] = [];
      for (const read of batch) names.push(...read.names);
      const message = { kind: "record.read", data: { names } };
      const { data: { records } } = await this.#peers.call(member, message, READ_CALL_MS);
      if (!isArray(records) || records.length !== names.length) throw malformed("records");
      let at = 0;
      for (const read of batch) read.resolve(records.slice(at, at += read.names.length));
    } catch (fault) {
      for (const read of batch) read.reject(fault);
    } finally {
      cancel();
    }
  }
}

function batches(reads: readonly Read[]): Read[][] {
  const batches: Read[][] = [];
  let count = Infinity;
  for (const read of reads) {
    count += read.names.length;
    if (count > RECORD_NAMES_MAX) {
      batches.push([]);
      count = read.names.length;
    }
    batches.at(-1)?.push(read);
  }
  return batches;
}
