/**
 * The iterative node lookup of the Kademlia paper (section 2.3). `Lookup` is a pure state machine
 * that decides which nodes to query and when to stop. `driveLookup` sends the requests.
 */

import type { Contact, NodeId } from "../transport/transport.ts";
import type { Timers } from "../../base/async/timers.ts";
import { type DhtKey, insertByDistance } from "./distance.ts";

export const DHT_LOOKUP_MESSAGES_MAX = 200;
export const DHT_ADDRESSES_TRIED_MAX = 3;
export const DHT_ANSWER_CONTACTS_MAX = 64;

/**
 * The state of a candidate:
 * - new: ready to be queried.
 * - asked: a request is in flight.
 * - slow: a request is in flight, but the lookup proceeds without it.
 * - answered: the node responded.
 * - failed: the requests to all of its addresses failed.
 */
type State = "new" | "asked" | "slow" | "answered" | "failed";

interface Candidate {
  readonly id: NodeId;
  /**
   * The addresses that other nodes reported, which are tried in order. There can be several,
   * because the node may have moved or a report may be false.
   */
  readonly addresses: string[];
  /** The number of addresses that have failed. */
  failed: number;
  /** Whether a slow request has already been retried. */
  isAskedAgain: boolean;
  state: State;
  /** The length of the chain of requests that led to this node, including the request to it. */
  readonly hops: number;
}

export interface LookupOptions {
  /** This node's id, which is never queried or returned. */
  readonly self: NodeId;
  /** The number of nodes to find. */
  readonly k: number;
  /** The number of concurrent requests. */
  readonly alpha: number;
}

/** The cost of a lookup. */
export interface LookupReport {
  readonly messages: number;
  /** The number of requests that failed, timed out or had a malformed response. */
  readonly failures: number;
  /** The hop count of the closest node found, or 0 if no node was found. */
  readonly hops: number;
}

/**
 * The state of one lookup. It queries the k closest known nodes, α at a time. If a round of
 * responses yields no closer node, it queries all the rest of the k concurrently. It ends when the
 * k closest have responded. Failed nodes are skipped, and so are slow nodes until they respond.
 */
export class Lookup {
  readonly #target: DhtKey;
  readonly #options: LookupOptions;
  readonly #candidates = new Map<NodeId, Candidate>();
  /** The candidates, closest first. */
  readonly #byDistance: Candidate[] = [];
  #messages = 0;
  #failures = 0;
  /** The number of requests that have ended since a new closest node was discovered. */
  #endedSinceNearer = 0;
  #isEnded = false;

  constructor(target: DhtKey, options: LookupOptions) {
    this.#target = target;
    this.#options = options;
  }

  /** Adds the initial candidates. */
  offer(contacts: Iterable<Contact>): void {
    for (const contact of contacts) this.#addCandidate(contact, 1);
  }

  /** Returns the contacts to query now. The caller must report the outcome of each request. */
  take(): Contact[] {
    if (this.#isEnded) return [];
    const frontier = this.#frontier();
    const { k, alpha } = this.#options;
    const concurrency = this.#endedSinceNearer >= alpha ? k : alpha;
    const inFlight = frontier.filter(({ state }) => state === "asked").length;
    const freeSlots = Math.min(concurrency - inFlight, DHT_LOOKUP_MESSAGES_MAX - this.#messages);
    const taken = frontier.filter(({ state }) => state === "new").slice(0, Math.max(freeSlots, 0));
    this.#messages += taken.length;
    for (const candidate of taken) candidate.state = "asked";
    return taken.map(contactOf);
  }

  /** Records a response, and adds the contacts in it as candidates. */
  answered(id: NodeId, contacts: readonly Contact[]): void {
    const candidate = this.#candidates.get(id);
    if (candidate === undefined || candidate.state === "answered") return;
    candidate.state = "answered";
    this.#endedSinceNearer++;
    for (const contact of contacts.slice(0, DHT_ANSWER_CONTACTS_MAX)) {
      this.#addCandidate(contact, candidate.hops + 1);
    }
  }

  /**
   * Records that a response is overdue. The request may have been lost, so it is retried once.
   * After that, the lookup proceeds without the node.
   */
  slow(id: NodeId): void {
    const candidate = this.#candidates.get(id);
    if (candidate?.state !== "asked") return;
    candidate.state = candidate.isAskedAgain ? "slow" : "new";
    candidate.isAskedAgain = true;
    this.#endedSinceNearer++;
  }

  failed(id: NodeId): void {
    const candidate = this.#candidates.get(id);
    if (candidate === undefined || candidate.state === "answered") return;
    this.#failures++;
    this.#endedSinceNearer++;
    candidate.failed++;
    candidate.state = candidate.failed < candidate.addresses.length ? "new" : "failed";
  }

  /** Ends the lookup early. */
  end(): void {
    this.#isEnded = true;
  }

  get isDone(): boolean {
    if (this.#isEnded) return true;
    const frontier = this.#frontier();
    if (frontier.some(({ state }) => state === "asked")) return false;
    const canAsk = this.#messages < DHT_LOOKUP_MESSAGES_MAX;
    if (canAsk && frontier.some(({ state }) => state === "new")) return false;
    const answers = frontier.filter(({ state }) => state === "answered").length;
    return answers >= this.#options.k || !this.#byDistance.some(({ state }) => state === "slow");
  }

  /** The nodes that responded, closest first. The first k are the result. */
  get found(): Contact[] {
    return this.#byDistance.filter(({ state }) => state === "answered").map(contactOf);
  }

  get report(): LookupReport {
    const hops = this.#byDistance.find(({ state }) => state === "answered")?.hops ?? 0;
    return { messages: this.#messages, failures: this.#failures, hops };
  }

  #addCandidate({ id, address }: Contact, hops: number): void {
    if (id === this.#options.self) return;
    const known = this.#candidates.get(id);
    if (known !== undefined) return addAddress(known, address);
    const candidate: Candidate = {
      id,
      addresses: [address],
      failed: 0,
      isAskedAgain: false,
      state: "new",
      hops,
    };
    this.#candidates.set(id, candidate);
    insertByDistance(this.#target, this.#byDistance, candidate);
    if (this.#byDistance[0] === candidate) this.#endedSinceNearer = 0;
  }

  /** Returns the k closest candidates that are neither failed nor slow. */
  #frontier(): Candidate[] {
    const isLive = ({ state }: Candidate) => state !== "failed" && state !== "slow";
    return this.#byDistance.values().filter(isLive).take(this.#options.k).toArray();
  }
}

function contactOf({ id, addresses, failed }: Candidate): Contact {
  return { id, address: addresses[failed] ?? "" };
}

function addAddress(known: Candidate, address: string): void {
  if (known.addresses.includes(address)) return;
  if (known.addresses.length >= DHT_ADDRESSES_TRIED_MAX) return;
  known.addresses.push(address);
  if (known.state === "failed") known.state = "new";
}

export interface DriveOptions {
  readonly timers: Timers;
  /** The time after which the lookup proceeds without waiting for a response. */
  readonly slowMs: number;
  /** A signal that ends the lookup with its partial result. */
  readonly signal: AbortSignal;
}

/**
 * Runs the lookup to completion. `ask` returns the contacts in a node's response, or undefined if
 * the node did not respond. If `ask` rejects, this function rejects. On return all timers are
 * cancelled, but requests that are not needed may still be in flight.
 */
export async function driveLookup(
  lookup: Lookup,
  ask: (contact: Contact) => Promise<readonly Contact[] | undefined>,
  { timers, slowMs, signal }: DriveOptions,
): Promise<void> {
  const end = Promise.withResolvers<void>();
  const cancels = new Set<() => void>();
  let isOver = false;
  const step = () => {
    if (isOver) return;
    if (lookup.isDone || signal.aborted) return end.resolve();
    for (const contact of lookup.take()) call(contact).catch(end.reject);
  };
  const call = async ({ id, address }: Contact) => {
    const cancel = timers.after(slowMs, () => {
      lookup.slow(id);
      step();
    });
    cancels.add(cancel);
    const contacts = await ask({ id, address });
    cancel();
    cancels.delete(cancel);
    if (contacts === undefined) lookup.failed(id);
    else lookup.answered(id, contacts);
    step();
  };
  signal.addEventListener("abort", step);
  try {
    step();
    await end.promise;
  } finally {
    isOver = true;
    signal.removeEventListener("abort", step);
    for (const cancel of cancels) cancel();
  }
}
