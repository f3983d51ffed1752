/** Removes a node from a cluster whose index is in PostgreSQL. */

import { ignoreUnavailable } from "../members/unavailable.ts";
import type { NodeCore } from "../blocks/node/node_core.ts";
import { type MemberKey, memberKey } from "../members/member.ts";
import { hasName, requireNamed } from "../members/named_node.ts";
import { VIEW_CALL_MS } from "../members/peers.ts";
import type { QuorumTerms } from "../members/quorum_terms.ts";
import {
  checkLastCopies,
  joinWarnings,
  type LossCount,
  parseProgress,
  type Removal,
  type RemovalProgress,
  type RemovalRequest,
  requireRemainingNodes,
} from "../members/removal.ts";
import type { NodeId } from "../transport/transport.ts";
import { readVersionLists } from "./block_lists.ts";
import type { Database } from "./index/database.ts";
import type { PostgresReferences } from "./references.ts";
import type { RegisteredNode, Registry } from "./registry.ts";

export interface NodeRemovalOptions {
  readonly database: Database;
  readonly registry: Registry;
  readonly core: NodeCore;
  readonly references: Pick<PostgresReferences, "read">;
  readonly terms: QuorumTerms;
  readonly onDrained?: () => void;
  /** Makes the running nodes read the registry. */
  readonly notifyNodes: () => Promise<void>;
}

interface Surveyed extends RegisteredNode {
  readonly member: MemberKey;
  /** Whether the node did not answer. A recent heartbeat does not show that it is running. */
  readonly isSilent: boolean;
}

export class NodeRemoval {
  readonly #options: NodeRemovalOptions;
  #hasLeft = false;

  constructor(options: NodeRemovalOptions) {
    this.#options = options;
  }

  /** Whether this node was removed, and no longer serves clients. */
  get hasLeft(): boolean {
    return this.#hasLeft && this.#options.registry.isRemoved;
  }

  /** Called when the node has registered. One that was removed before never serves clients. */
  start(): void {
    this.#hasLeft = this.#options.registry.isRemoved;
  }

  /** Advances this node's own removal, if it was removed. */
  async drain(): Promise<void> {
    const { core: { drain }, onDrained } = this.#options;
    if (this.own?.isComplete !== false) return;
    await drain.round();
    this.#hasLeft ||= drain.findProgress().blocksLeft === 0 && drain.isUnlisted;
    if (this.own?.isComplete) onDrained?.();
  }

  /** The progress of this node's own removal, if it was removed. */
  get own(): RemovalProgress | undefined {
    const { registry, core } = this.#options;
    if (!registry.isRemoved) return undefined;
    const progress = core.drain.findProgress();
    return { ...progress, isComplete: this.hasLeft && progress.blocksLeft === 0 };
  }

  /**
   * Removes a node for good. It drains whenever it runs. Returns undefined for an ignored name.
   * Throws InvalidArgument, InvalidRequest or ServiceUnavailable.
   */
  async remove(request: RemovalRequest): Promise<Removal | undefined> {
    const { registry, core, terms: { replicas }, notifyNodes } = this.#options;
    const all = await this.#survey();
    if (request.ignoresUnknown && !all.some((node) => hasName(node, request.name))) return;
    const node = findNamed(all, request.name);
    const others = all.filter((other) => other !== node);
    const members = others.filter(({ isRemoved }) => !isRemoved);
    const remaining = members.filter(({ isSilent }) => !isSilent);
    if (!node.isSilent && !node.isRemoved) {
      requireRemainingNodes(remaining.length, { replicas, nodesMin: 1 }, request);
      await core.drain.requireRoom(all.filter(({ isSilent }) => !isSilent), remaining);
    }
    const unreachable = members.filter(({ isSilent }) => isSilent).map(({ address }) => address);
    const counted = node.isSilent ? await this.#countLoss(others) : undefined;
    const loss = counted && checkLastCopies(counted, unreachable, request.mayLoseData);
    const shortage = counted && await core.drain.findRoomWarning(remaining, counted.total);
    await registry.remove(node.id);
    await notifyNodes();
    const warning = joinWarnings([loss, shortage], node, members);
    return { removed: node.id, address: node.address, isRunning: !node.isSilent, warning };
  }

  /** Asks a node about its removal. Returns undefined if it does not answer. */
  async fetchProgress(id: NodeId): Promise<RemovalProgress | undefined> {
    const { registry, core: { peers } } = this.#options;
    const member = memberKey(id, 1);
    if (member === registry.self) return this.own ?? parseProgress({});
    const reply = await peers.call(member, { kind: "node.drain", data: {} }, VIEW_CALL_MS)
      .catch(ignoreUnavailable);
    return reply ? parseProgress(reply.data) : undefined;
  }

  async #survey(): Promise<Surveyed[]> {
    const { registry, core: { exchange } } = this.#options;
    await registry.refresh();
    return await Promise.all(registry.nodes.map(async (node) => {
      const member = memberKey(node.id, 1);
      // A busy node may miss one short call.
      const reply = await exchange.probe(member) ?? await exchange.probe(member);
      return { ...node, member, isSilent: reply === undefined };
    }));
  }

  #countLoss(nodes: readonly Surveyed[]): Promise<LossCount> {
    const { core, database, references } = this.#options;
    const running = nodes.filter(({ isSilent }) => !isSilent).map(({ member }) => member);
    const listReferenced = references.read.bind(references);
    return core.countLoss(running, listReferenced, () => readVersionLists(database));
  }
}

/** Resolves the name to a member, or else to the removed node that ran last. */
function findNamed(all: readonly Surveyed[], name: string): Surveyed {
  const named = all.filter((node) => hasName(node, name)).sort((a, b) => a.silentMs - b.silentMs);
  const members = named.filter(({ isRemoved }) => !isRemoved);
  return requireNamed(members.length > 0 ? members : named.slice(0, 1), name);
}
