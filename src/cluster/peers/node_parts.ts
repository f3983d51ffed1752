/** Creates the components of a peer node, and connects them to each other. */

import { allSettled } from "../../base/async/concurrency.ts";
import type { JsonObject } from "../../base/json.ts";
import { DISK_FULL } from "../../base/disk/outages.ts";
import type { Store } from "../../store/store.ts";
import type { BlockBlob } from "../blocks/blobs/block_blobs.ts";
import { NodeCore, type NodeOptions } from "../blocks/node/node_core.ts";
import { Kademlia } from "../dht/kademlia.ts";
import type { EventSubscriptions } from "../members/event_subscriptions.ts";
import { PeerReads } from "../members/peer_reads.ts";
import { PeerKeys } from "../members/peer_keys.ts";
import { PeerUsage } from "../members/peer_usage.ts";
import { halted, notReady, removed } from "../members/unavailable.ts";
import type { Transport } from "../transport/transport.ts";
import { announcingMisplaced } from "./announcing.ts";
import { HybridClock, type VersionClock } from "./records/hybrid_clock.ts";
import { Promises } from "./consensus/promises.ts";
import { Quorum } from "./consensus/quorum.ts";
import { RangeSync } from "./consensus/range_sync.ts";
import { Registers } from "./consensus/registers.ts";
import { Replica } from "./consensus/replica.ts";
import { Sync } from "./consensus/sync.ts";
import { Discovery, type DiscoveryOptions } from "./membership/discovery.ts";
import { FailureDetector } from "./membership/failure_detector.ts";
import { InterruptedChanges } from "./index/interrupted_changes.ts";
import type { ListingsOptions } from "./index/listings.ts";
import { PeerBuckets } from "./index/peer_buckets.ts";
import { PeerEvents } from "./index/peer_events.ts";
import { PeersIndex } from "./index/peers_index.ts";
import { Joining } from "./joining.ts";
import { repairReceived } from "./maintenance/inline_repair.ts";
import { Membership, type MembershipOptions } from "./membership/membership.ts";
import { Conflicts, type ConflictsOptions } from "./membership/conflicts.ts";
import { CloneDetector, type CloneDetectorOptions } from "./membership/clone_detector.ts";
import type { Origin } from "./membership/origin.ts";
import { Gossip, type GossipOptions } from "./membership/gossip.ts";
import { Placement } from "./placement.ts";
import { Reaper } from "./reaper.ts";
import { type ContentStore, recordReferences } from "./records/content_store.ts";
import { bucketName, type ClusterRecord, type RecordName } from "./records/record.ts";
import { describeRecords, discardDeclared, isDeclarable } from "./records/blank_records.ts";
import { PurgeHorizon } from "./records/purge_horizon.ts";
import { CLUSTER_RULES, type ClusterRules } from "./rules.ts";
import { Standing } from "./membership/standing.ts";

const TOMBSTONE_AGE_MS_MIN = 24 * 3_600_000; // the age before a tombstone may be purged
const REPAIR_EVERY_ROUNDS = 10; // gossip intervals between the checks of a surplus block

export interface ClusterNodeOptions
  extends
    NodeOptions,
    Pick<DiscoveryOptions, "self" | "bootstrap" | "lookUp" | "expectNodes">,
    Pick<DiscoveryOptions, "discoveryMs" | "lanSearchMs" | "isAddressPrivate">,
    Pick<GossipOptions, "onRefused">,
    Pick<CloneDetectorOptions, "holdsOriginal">,
    Pick<ConflictsOptions, "describeHandOver">,
    Pick<MembershipOptions, "makeRoom" | "describeStorage"> {
  readonly content: Pick<ContentStore, "records" | "blocks">;
  readonly gossipIntervalMs: number;
  readonly origin?: Origin;
  readonly tombstoneAgeMs?: number;
  readonly rules?: ClusterRules;
  /** A replacement for the hybrid logical clock. */
  readonly versions?: VersionClock;
  /**
   * Called with a message for the operator, for example when a node becomes unreachable or
   * recovers.
   */
  readonly onNotice?: (text: string) => void;
  /** Returns whether declared buckets and users are being created, which leaves a cluster blank. */
  readonly isConfiguring?: () => boolean;
  /** Called when this node has discarded its blank cluster, including those buckets and users. */
  readonly onDiscarded?: () => void;
  /** Returns the details of this machine to include in the node's status report. */
  readonly describe?: () => JsonObject;
}

export interface NodeParts {
  readonly options: ClusterNodeOptions;
  readonly membership: Membership;
  readonly standing: Standing;
  readonly placement: Placement;
  readonly dht: Kademlia;
  readonly core: NodeCore;
  readonly detector: FailureDetector;
  readonly copies: CloneDetector;
  readonly conflicts: Conflicts;
  readonly horizon: PurgeHorizon;
  readonly gossip: Gossip;
  readonly discovery: Discovery;
  readonly replica: Replica;
  readonly sync: Sync;
  readonly rangeSync: RangeSync;
  readonly joining: Joining;
  readonly reaper: Reaper;
  readonly interrupted: InterruptedChanges;
  readonly listings: ListingsOptions;
  readonly reads: PeerReads;
  readonly usage: PeerUsage;
  readonly keys: PeerKeys;
  readonly store: Store<BlockBlob, PeersIndex>;
  readonly listening: EventSubscriptions;
}

/** Creates the components without starting them. See `JoiningOptions` for `onChange`. */
export function assembleNode(options: ClusterNodeOptions, onChange: () => void): NodeParts {
  const { self, content, timers, random, terms, rules = CLUSTER_RULES } = options;
  const { records, blocks } = content;
  const clock = options.versions ?? new HybridClock(timers, self.id, records);
  const membership: Membership = new Membership({
    ...options,
    values: records,
    describeRecords: () => describeRecords(records),
    async discardRecords() {
      promises.clear();
      await allSettled([discardDeclared(records), sync.reset()]);
    },
    onLeave(addresses) {
      discovery.restart(addresses);
      if (membership.isSettled) return;
      joining.restart();
      options.onDiscarded?.();
    },
    findDiskFailure() {
      // A node stays if its disk is merely full, or may hold the only copy of a write.
      const outage = terms.writeQuorum > 1 ? records.findOutage("writes") : undefined;
      return outage === DISK_FULL ? undefined : outage;
    },
  });
  const placement = new Placement({ membership, terms, rules });
  const relayed: Pick<Transport, "call"> = { call: (...call) => core.relay.call(...call) };
  const dht = new Kademlia({ self, transport: relayed, timers, random, loops: options.loops });
  const core = new NodeCore({
    ...options,
    membership,
    placement,
    blocks,
    rules,
    recheckMsMax: options.gossipIntervalMs * REPAIR_EVERY_ROUNDS,
    dht: announcingMisplaced({ dht, membership, placement }),
    references: recordReferences(records, () => sync.catchUp()),
    onOutcome: (member, answered) => {
      const contact = membership.contactOf(member);
      if (contact === undefined) return;
      if (answered) dht.seen(contact);
      else dht.failed(contact.id);
    },
  });
  const { run, peers, counters, background, intake } = core;
  const common = { run, membership, placement, peers, records, clock, rules, timers, counters };
  records.onRelease = blocks.onLoss = (hash) => core.upkeep.noteChange(hash);
  const reads = new PeerReads(peers, () => membership.others());
  const usage = new PeerUsage(peers, () => membership.others());
  const { goneAfterMs, tombstoneAgeMs = TOMBSTONE_AGE_MS_MIN, onNotice = () => {} } = options;
  const detector = new FailureDetector({ membership, peers, timers, goneAfterMs, onNotice });
  const { origin, holdsOriginal, describeHandOver } = options;
  const copies = new CloneDetector({ ...common, random, origin, holdsOriginal, onNotice });
  const standing = new Standing({ ...common, copies, random, onNotice });
  const renew = (name: RecordName) => quorum.renew(name);
  const isReady = (): boolean => joining.isReady;
  const onHalt = (): void => joining.stopServing();
  const conflicts = new Conflicts({ ...common, self, origin, describeHandOver, onHalt, onNotice });
  const horizon = new PurgeHorizon({ ...common, tombstoneAgeMs });
  peers.expectReply = (member) => {
    const checkMarks = standing.marks.expectReply(member, !membership.isEvicted);
    return (reply) => {
      checkMarks(reply);
      horizon.checkReply(reply);
    };
  };
  const checks = { membership, standing, copies, conflicts, horizon };
  const gossip = new Gossip({ ...options, ...checks, dht, onNotice, transport: core.relay });
  const discovery = new Discovery({ ...options, membership, gossip, transport: core.relay });
  // The change wakes the gossip, so that the other members stop being blank too.
  const markUsed = (): Promise<void> => membership.founding.markUsed().then(onChange);
  const onRecords = (taken: readonly ClusterRecord[]): void => {
    if (membership.isBlank && !taken.every(isDeclarable)) {
      const saving = markUsed();
      run("saving the cluster's phase", () => saving);
    }
    for (const { isDeleted, blocks } of taken) {
      if (!isDeleted) blocks.forEach(({ hash }) => core.upkeep.noteChange(hash));
    }
    buckets.trackClosing(taken);
    reaper.queueFinishedUploads(taken);
    events.trackQueues(taken);
    interrupted.track(taken);
  };
  const promises = new Promises(common);
  const sources = { records, fetchCopies: (name: RecordName) => sync.fetchCopies(name) };
  const repair = (taken: readonly ClusterRecord[]) => repairReceived(sources, taken);
  const replica = new Replica({ ...common, promises, onRecords, repair });
  const quorum = new Quorum({ ...common, promises, random, replica });
  const sync: Sync = new Sync({ ...common, replica, renew });
  const rangeSync = new RangeSync({ ...common, sync });
  const shared = { ...common, quorum, sync, random };
  const beforeChange = (name: RecordName): Promise<void> | undefined =>
    membership.isBlank && isDeclarable(name) && !options.isConfiguring?.() ? markUsed() : undefined;
  const registers = new Registers({ ...shared, beforeChange });
  const buckets = new PeerBuckets({ ...shared, registers });
  const joining = new Joining({
    ...common,
    standing,
    quorum,
    discovery,
    gossip,
    onNotice,
    sync,
    rangeSync,
    background,
    terms,
    conflicts,
    horizon,
    onChange,
  });
  const events = new PeerEvents({ ...shared, registers });
  const requireReady = () => {
    if (joining.isReady) return;
    throw joining.isRetired ? removed() : conflicts.isHalted ? halted() : notReady();
  };
  const reaper = new Reaper({ ...shared, buckets, horizon, tombstoneAgeMs });
  const interrupted = new InterruptedChanges({ ...shared, tombstoneAgeMs });
  const listings = { ...shared, registers, buckets, events, requireReady };
  const index = new PeersIndex({ ...listings, blocks, intake, isReady });
  const { store, listening } = core.createStore(index, async ({ bucket }) => {
    requireReady();
    const name = bucketName(bucket);
    // The local record may be stale, but the write itself is checked against a quorum.
    const exists = records.find(name)?.isDeleted === false;
    if (!exists) buckets.requireOpen(await quorum.find(name));
  });
  return {
    options,
    membership,
    standing,
    placement,
    dht,
    core,
    detector,
    copies,
    conflicts,
    horizon,
    gossip,
    discovery,
    replica,
    sync,
    rangeSync,
    joining,
    reaper,
    interrupted,
    listings,
    reads,
    usage,
    keys: new PeerKeys(peers, () => membership.others()),
    store,
    listening,
  };
}
