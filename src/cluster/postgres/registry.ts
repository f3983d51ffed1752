/**
 * The membership of a cluster whose index is in PostgreSQL. Each node writes a heartbeat and reads
 * those of the others, so no consensus is needed. While the database is unreachable, a node keeps
 * using the list that it last read.
 */

import { LIMITS } from "../../base/limits.ts";
import type { Contact, NodeId } from "../transport/transport.ts";
import type { Database } from "./index/database.ts";
import { bindQuery, type Row, statement } from "./index/statement.ts";
import { type QuorumTerms, writesNeeded } from "../members/quorum_terms.ts";
import { type MemberKey, memberKey, type Members, nodeOf } from "../members/member.ts";
import type { BlockPlacement } from "../blocks/placement.ts";
import { chooseNodes, type StorageNode } from "./placement.ts";

const NODE_FULL_SHARE = 0.05; // a node is full when only this fraction of its disk is free

export interface RegisteredNode extends StorageNode, Contact {
  readonly version: string;
  readonly freeBytes: number;
  /** The age of the node's heartbeat at the last refresh, by the database's clock. */
  readonly silentMs: number;
  /** Whether an operator has removed the node. */
  readonly isRemoved: boolean;
}

export interface RegistryOptions {
  /** This node's id. */
  readonly id: NodeId;
  readonly database: Database;
  readonly terms: QuorumTerms;
  readonly goneAfterMs: number;
  /** Returns the contents of this node's heartbeat. */
  readonly describe: () => Omit<RegisteredNode, "id" | "silentMs" | "isRemoved">;
}

const NOW = "(extract(epoch FROM clock_timestamp()) * 1000)::bigint";
const REPORT = statement(
  `INSERT INTO nodes VALUES ($1, $2, $3, $4, $5, $6, ${NOW}, false)
    ON CONFLICT (id) DO UPDATE SET address = excluded.address, zone = excluded.zone, version = excluded.version,
      total_bytes = excluded.total_bytes, free_bytes = excluded.free_bytes, seen = excluded.seen`,
);
const LIST = statement(
  `SELECT id, address, zone, version, total_bytes, free_bytes, is_removed, ${NOW} - seen AS silent FROM nodes ORDER BY id`,
);
const REMOVE = statement("UPDATE nodes SET is_removed = true WHERE id = $1");

export class Registry implements Members, BlockPlacement {
  readonly self: MemberKey;
  /** The database is authoritative, so there is no joining phase. */
  readonly isSettled = true;
  readonly #options: RegistryOptions;
  #nodes: readonly RegisteredNode[] = [];
  /** The ids and zones of the nodes that store blocks. It changes whenever blocks must move. */
  #epoch = "";

  constructor(options: RegistryOptions) {
    this.#options = options;
    this.self = memberKey(options.id, 1);
  }

  get nodes(): readonly RegisteredNode[] {
    return this.#nodes;
  }

  get epoch(): string {
    return this.#epoch;
  }

  get isRemoved(): boolean {
    return this.#nodes.some((node) => node.id === this.#options.id && node.isRemoved);
  }

  /**
   * Writes a heartbeat, refreshes the node list, and returns the address that was written. Throws
   * ServiceUnavailable.
   */
  async report(): Promise<string> {
    const { database, id, describe } = this.#options;
    const { address, zone, version, totalBytes, freeBytes } = describe();
    await database.read(bindQuery(REPORT, id, address, zone, version, totalBytes, freeBytes));
    await this.refresh();
    return address;
  }

  async refresh(): Promise<void> {
    this.#nodes = (await this.#options.database.read(bindQuery(LIST))).map(registeredNode);
    this.#epoch = this.#staying().map(({ id, zone }) => `${id} ${zone}`).join();
  }

  async remove(id: NodeId): Promise<void> {
    await this.#options.database.read(bindQuery(REMOVE, id));
    await this.refresh();
  }

  /**
   * Returns the nodes that receive a new block. Unreachable or full nodes are included only to make
   * up a write quorum, so that the write fails instead of succeeding with too few replicas.
   */
  holders(hash: string): MemberKey[] {
    const { replicas, writeQuorum } = this.#options.terms;
    const registered = this.#nodes.filter(({ isRemoved }) => !isRemoved);
    const chosen = chooseNodes(hash, registered.filter(isWritable), replicas);
    const missing = Math.min(writeQuorum, registered.length) - chosen.length;
    const unwritable = registered.filter((node) => !isWritable(node));
    return [...chosen, ...chooseNodes(hash, unwritable, Math.max(0, missing))].map(memberOf);
  }

  /**
   * Returns the members that `holders` chooses from, and how many of them must accept a block for
   * every possible choice to include a write quorum.
   */
  writeCandidates(): { readonly members: MemberKey[]; readonly needed: number } {
    const { terms } = this.#options;
    const registered = this.#nodes.filter(({ isRemoved }) => !isRemoved);
    const writable = registered.filter(isWritable);
    const quorum = writesNeeded(terms, registered.length);
    const members = (writable.length < quorum ? registered : writable).map(memberOf);
    const spare = Math.max(0, Math.min(terms.replicas, writable.length) - quorum);
    return { members, needed: members.length - spare };
  }

  /** Returns the nodes that should store the block in the long term, including restarting ones. */
  homes(hash: string): MemberKey[] {
    return chooseNodes(hash, this.#staying(), this.#options.terms.replicas).map(memberOf);
  }

  /** Returns no nodes, because `holders` already skips the full ones. */
  spares(): MemberKey[] {
    return [];
  }

  /** Returns all other nodes, including removed ones, because any of them may have a block. */
  others(): MemberKey[] {
    const { self } = this;
    return this.#nodes.map(memberOf).filter((member) => member !== self);
  }

  /** Returns the other nodes with a recent heartbeat. */
  liveOthers(): MemberKey[] {
    return this.#nodes.filter(({ silentMs }) => silentMs < LIMITS.nodeUnreachableMs).map(memberOf)
      .filter((member) => member !== this.self);
  }

  contactOf(member: MemberKey): Contact | undefined {
    return this.#nodes.find(({ id }) => id === nodeOf(member));
  }

  /** Does nothing, because only heartbeats determine liveness. */
  recordContact(): void {}
  expelled(): void {}

  #staying(): RegisteredNode[] {
    return this.#nodes.filter(({ isRemoved, silentMs }) =>
      !isRemoved && silentMs < this.#options.goneAfterMs
    );
  }
}

function isWritable({ silentMs, freeBytes, totalBytes }: RegisteredNode): boolean {
  return silentMs < LIMITS.nodeUnreachableMs && freeBytes > NODE_FULL_SHARE * totalBytes;
}

function registeredNode(row: Row): RegisteredNode {
  return {
    id: String(row["id"]),
    address: String(row["address"]),
    zone: String(row["zone"]),
    version: String(row["version"]),
    totalBytes: Number(row["total_bytes"]),
    freeBytes: Number(row["free_bytes"]),
    silentMs: Number(row["silent"]),
    isRemoved: row["is_removed"] === true,
  };
}

function memberOf({ id }: StorageNode): MemberKey {
  return memberKey(id, 1);
}
