/**
 * Finds the nodes that are not members yet. Contacts the bootstrap and the discovered addresses,
 * and decides when this node has looked long enough to found a cluster.
 */

import { type Timers, waitAtMost } from "../../../base/async/timers.ts";
import { LIMITS } from "../../../base/limits.ts";
import { type MemberKey, nodeOf } from "../../members/member.ts";
import { VIEW_CALL_MS } from "../../members/peers.ts";
import { ignoreUnavailable, succeeds } from "../../members/unavailable.ts";
import { findRejection } from "../../transport/rejection.ts";
import { type Contact, type NodeId, PeerError, type Transport } from "../../transport/transport.ts";
import { livenessProbe } from "./failure_detector.ts";
import type { Gossip } from "./gossip.ts";
import type { Membership } from "./membership.ts";
import { findTakenAddresses } from "./replacement.ts";

const ATTEMPTS_BEFORE_NOTICE = 3; // failed attempts to contact a node before that is logged
const WATCHED_MAX = 3; // bootstrap addresses that are watched for an emptied node
const HEARD_MS = 60_000; // how long a discovered node that does not answer delays a new cluster

export interface DiscoveryOptions {
  readonly self: Contact;
  readonly transport: Transport;
  readonly timers: Timers;
  readonly membership: Membership;
  readonly gossip: Gossip;
  /** The addresses of nodes to join. If none is named or discovered, this node founds a cluster. */
  readonly bootstrap: readonly string[];
  /** Returns the addresses for which a bootstrap name stands, if it has several. */
  readonly lookUp?: (address: string) => Promise<readonly string[]>;
  /** The number of nodes that must meet to found a cluster, if the operator has stated it. */
  readonly expectNodes?: number | undefined;
  /** The time for which a lone node waits for a call before it founds a cluster. */
  readonly discoveryMs: number;
  /** The time to wait for beacons, unless the settings say which or how many nodes will come. */
  readonly lanSearchMs?: number;
  /** Whether no other node can know this node's address yet, so that none will call it. */
  readonly isAddressPrivate?: boolean;
  readonly onFault: (what: string, error: unknown) => void;
}

export class Discovery {
  readonly #options: DiscoveryOptions;
  /** The addresses that turned out to be this node's own. */
  readonly #ownAddresses = new Set<string>();
  /** The addresses at which a member, or a node of another used cluster, has answered. */
  readonly #met = new Set<string>();
  readonly #discovered = new Set<string>();
  /** The time of the last beacon or call from each discovered node that has yet to answer. */
  readonly #heardAt = new Map<string, number>();
  /** The latest result of `lookUp` for each bootstrap address. */
  readonly #expansions = new Map<string, readonly string[]>();
  #lookingUp: Promise<unknown> | undefined;
  /** The addresses whose nodes refuse this one. One may be that of an evicted member. */
  readonly #refused = new Set<string>();
  /** The last failure at each address, and the number of consecutive times that it occurred. */
  readonly #unreached = new Map<
    string,
    { readonly reason: string; readonly isRejection: boolean; readonly times: number }
  >();
  /** The node that last answered at each watched address. */
  readonly #occupants = new Map<string, NodeId>();
  #startedAt: number | undefined;

  constructor(options: DiscoveryOptions) {
    this.#options = options;
  }

  /** Records another node's address. Returns false if it is a member's, or too many are pending. */
  discovered(address: string): boolean {
    // The address may have been this node's before both got new ones.
    this.#ownAddresses.delete(address);
    if (this.#discovered.size >= LIMITS.membersMax) return false;
    if (this.#options.membership.addresses().includes(address)) return false;
    this.#discovered.add(address);
    this.#heardAt.set(address, this.#options.timers.elapsed());
    return true;
  }

  /** Starts again after this node has left its cluster, whose members must be met again too. */
  restart(addresses: readonly string[]): void {
    this.#met.clear();
    for (const address of addresses) this.#discovered.add(address);
  }

  /** Identifies the node at each unknown address, and exchanges views with those that respond. */
  async contactUnknown(): Promise<void> {
    if (this.#options.lookUp) await this.#expandNames(this.#options.lookUp);
    await Promise.all(this.#unmet().map((address) => this.#contact(address)));
  }

  /** The first bootstrap addresses. Their nodes may have no `--bootstrap` of their own. */
  get watched(): readonly string[] {
    return this.#options.bootstrap.slice(0, WATCHED_MAX);
  }

  /**
   * Checks which node runs at a watched address, and contacts one that is new. An emptied node
   * knows no member, so it must be called within `discoveryMs`, before it founds its own cluster.
   */
  async watch(address: string): Promise<void> {
    const { self, transport, membership, discoveryMs } = this.#options;
    const last = this.#occupants.get(address);
    const timeoutMs = discoveryMs / 2;
    if (last === self.id) return;
    // The probe is cheaper than a hello, and also alerts an emptied node that has kept its id.
    const member = membership.staying().find((member) => nodeOf(member) === last);
    const known = member && membership.contactOf(member);
    const probe = livenessProbe(membership.self);
    if (known && await succeeds(transport.call(known, probe, timeoutMs))) return;
    const found = await transport.identify(address, timeoutMs).catch(ignoreUnavailable);
    if (!found || found.id === last) return;
    const isNew = found.id !== self.id && !membership.knows(found.id);
    if (!isNew || await this.#contact(address)) this.#occupants.set(address, found.id);
  }

  /** The reason for each bootstrap address at which no node has been reached yet. */
  get unanswered(): readonly string[] {
    return this.#awaited
      .filter((address) => !this.#isResolved(address))
      .map((address) => this.#unreached.get(address)?.reason ?? `${address} hasn't answered yet`);
  }

  /** The discovered addresses at which no node has been reached yet. */
  get pending(): readonly string[] {
    return [...this.#discovered].filter((address) => !this.#isResolved(address));
  }

  /** The number of further nodes that must answer before a cluster may be founded. */
  get missingNodes(): number {
    const { expectNodes = 1, membership } = this.#options;
    const others = new Set(membership.staying().map(nodeOf));
    const answering = [...others].filter((id) => membership.liveness.isAnswering(id));
    return Math.max(0, expectNodes - 1 - answering.length);
  }

  /** Whether this node has searched the LAN in vain, and the operator did not predict that. */
  get isUnexpectedlyAlone(): boolean {
    const { lanSearchMs = 0, expectNodes, membership: { isBlank, hasOthers } } = this.#options;
    return lanSearchMs > 0 && expectNodes === undefined && isBlank && !hasOthers;
  }

  /** The reasons given by the named or discovered nodes that are running but reject this node. */
  get rejections(): readonly string[] {
    return [...this.#awaited, ...this.#discovered]
      .filter((address) => !this.#isResolved(address))
      .flatMap((address) => this.#unreached.get(address) ?? [])
      .flatMap(({ reason, isRejection }) => isRejection ? [reason] : []);
  }

  /**
   * Returns whether this node may found a cluster, because no further node can be expected.
   * Founding earlier could create a second cluster, which stays apart once a client has used it.
   */
  mayFound(): boolean {
    const { bootstrap, lookUp, expectNodes, timers, membership } = this.#options;
    const waitedMs = timers.elapsed() - (this.#startedAt ??= timers.elapsed());
    if (this.unanswered.length + this.missingNodes > 0 || membership.hasForeignRecords) {
      return false;
    }
    if (lookUp && !bootstrap.every((address) => this.#expansions.has(address))) return false;
    // A node that vanished after its beacon does not delay the expected nodes. One that runs does.
    const isAwaited = (address: string) => expectNodes === undefined || this.#refused.has(address);
    if (this.pending.some(isAwaited)) return false;
    const isAnswering = (member: MemberKey) => membership.liveness.isAnswering(nodeOf(member));
    return membership.staying().every(isAnswering) && waitedMs >= this.#searchMs;
  }

  /** The time for which this node must look for others before it founds a cluster. */
  get #searchMs(): number {
    const { bootstrap, expectNodes, discoveryMs, lanSearchMs = 0, isAddressPrivate } =
      this.#options;
    const { hasOthers } = this.#options.membership;
    const isComplete = expectNodes !== undefined || (bootstrap.length > 0 && hasOthers);
    return Math.max(isComplete ? 0 : lanSearchMs, hasOthers || isAddressPrivate ? 0 : discoveryMs);
  }

  /** The bootstrap addresses, with all addresses of their names. */
  get #named(): readonly string[] {
    return [...this.#options.bootstrap, ...this.#expansions.values().flatMap((all) => all)];
  }

  /** The addresses that must answer. A stated number of nodes overrides what the DNS returns. */
  get #awaited(): readonly string[] {
    return this.#options.expectNodes === undefined ? this.#named : this.#options.bootstrap;
  }

  /** Looks up the bootstrap names again. A slow resolver delays only the addresses that it adds. */
  async #expandNames(lookUp: NonNullable<DiscoveryOptions["lookUp"]>): Promise<void> {
    const { bootstrap, timers } = this.#options;
    const expand = async (address: string): Promise<void> => {
      // The call to the name itself reports the failure.
      const found = await lookUp(address).catch(() => this.#expansions.get(address) ?? []);
      this.#expansions.set(address, found.slice(0, LIMITS.membersMax));
    };
    this.#lookingUp ??= Promise.all(bootstrap.map(expand))
      .finally(() => this.#lookingUp = undefined);
    await waitAtMost(timers, VIEW_CALL_MS, this.#lookingUp);
  }

  #isResolved(address: string): boolean {
    if (this.#ownAddresses.has(address) || this.#met.has(address)) return true;
    // The node may have contacted this one first.
    return this.#options.membership.list().some((member) =>
      member.address === address && member.heardAgoMs !== undefined
    );
  }

  /** Returns whether views were exchanged with a node at the address. */
  async #contact(address: string): Promise<boolean> {
    const { self, gossip } = this.#options;
    const contact = await this.#identify(address);
    if (contact?.id === self.id) this.#ownAddresses.add(address);
    const outcome = contact && contact.id !== self.id ? await gossip.exchange(contact) : undefined;
    if (outcome instanceof Error) this.#noteUnreached(address, outcome);
    else if (outcome && this.#met.size < LIMITS.membersMax) this.#met.add(address);
    // A running node stays pending until it is met, so that no second cluster is founded.
    if (outcome === "conflict" || outcome instanceof Error) this.#refused.add(address);
    else if (contact !== undefined || !this.#mayBeStalled(address)) {
      for (const known of [this.#refused, this.#discovered, this.#heardAt]) known.delete(address);
    }
    return typeof outcome === "string";
  }

  #mayBeStalled(address: string): boolean {
    return this.#options.timers.elapsed() - (this.#heardAt.get(address) ?? -Infinity) < HEARD_MS;
  }

  #unmet(): string[] {
    const { membership } = this.#options;
    const met = new Set([...membership.addresses(), ...this.#ownAddresses]);
    const named = [...this.#named, ...this.#discovered];
    const taken = findTakenAddresses(membership.list());
    return [...new Set([...taken, ...this.#refused, ...named.filter((one) => !met.has(one))])];
  }

  async #identify(address: string): Promise<Contact | undefined> {
    try {
      return await this.#options.transport.identify(address, VIEW_CALL_MS);
    } catch (error) {
      ignoreUnavailable(error);
      this.#options.gossip.noteFailure(address, error);
      this.#noteUnreached(address, error);
      return undefined;
    }
  }

  /**
   * Records a failure, and logs each reason once for the operator. The first few failures are not
   * logged, because the other node may also be starting.
   */
  #noteUnreached(address: string, error: unknown): void {
    const reason = error instanceof Error ? error.message : String(error);
    const known = this.#unreached.get(address);
    const times = known?.reason === reason ? known.times + 1 : 1;
    if (this.#unreached.size >= LIMITS.membersMax) this.#unreached.clear();
    this.#unreached.set(address, {
      reason,
      isRejection: findRejection(error) !== undefined,
      times,
    });
    if (times !== ATTEMPTS_BEFORE_NOTICE) return;
    // A member has found its cluster, and its status names the members that are not running.
    const { isSettled, hasOthers } = this.#options.membership;
    if (isSettled && hasOthers && error instanceof PeerError && error.reason === "unreachable") {
      return;
    }
    this.#options.onFault(`no node of this cluster was reached at ${address} yet`, error);
  }
}
