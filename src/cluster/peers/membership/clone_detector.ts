/**
 * Tracks whether this node runs on a copy of a data directory (origin.ts). Such a node pauses its
 * jobs and stays away from the original cluster, so that a backup can be started as a trial.
 */

import type { Random } from "../../../base/async/clock.ts";
import type { Timers } from "../../../base/async/timers.ts";
import type { JsonObject } from "../../../base/json.ts";
import { advise, describeProblem, type Problem } from "../../../base/problem.ts";
import { DAY_MS } from "../../../base/quantities.ts";
import { nodeOf } from "../../members/member.ts";
import { nodesCommand } from "../../members/problems.ts";
import { isCount } from "../../transport/message_fields.ts";
import { type Contact, type NodeId, PeerFault } from "../../transport/transport.ts";
import { findIssuedMs } from "../records/hybrid_clock.ts";
import type { RecordStore } from "../records/content_store.ts";
import type { Membership } from "./membership.ts";
import {
  type Doubt,
  findCopySign,
  findDoubtKind,
  findSavedOrigin,
  ORIGIN,
  type Origin,
  type SavedOrigin,
} from "./origin.ts";
import { STAGE } from "./stages.ts";
import type { View } from "./view.ts";

const MOVE_MS = 7 * DAY_MS; // how long the confirmation of one moved node covers the others

export interface CloneDetectorOptions {
  readonly membership: Membership;
  readonly records: Pick<RecordStore, "getValue" | "setValue">;
  readonly random: Random;
  readonly timers: Timers;
  /** The fingerprints, which an offline node does not have. */
  readonly origin: Origin | undefined;
  /** Returns whether the path holds a data directory with this node's id, other than its own. */
  readonly holdsOriginal?: ((path: string) => Promise<boolean>) | undefined;
  readonly onNotice: (text: string) => void;
}

export class CloneDetector {
  /** The time between the last saved state and this start. It is undefined on an offline node. */
  downtimeMs: number | undefined;
  readonly #options: CloneDetectorOptions;
  #doubt: Doubt | undefined;
  /** The ids of the doubts of the other copies in this cluster, which a confirmation covers too. */
  #fellows: Record<NodeId, string> = {};
  /** Whether this node's address differs from that of its last run, or that one is unknown. */
  #hasMoved = false;
  /** The time until which the operator expects members to move, after confirming one of them. */
  #movesUntilMs = 0;
  /** The value of `#movesUntilMs` when this node last moved. A confirmation covers one move. */
  #usedMoveMs = 0;
  /** Whether this node was confirmed while it was alone and still waited for other nodes. */
  #wasLoneCopy = false;
  #separation: Promise<void> | undefined;

  constructor(options: CloneDetectorOptions) {
    this.#options = options;
  }

  get isCopy(): boolean {
    return this.#doubt !== undefined;
  }

  get problem(): Problem | undefined {
    return this.#doubt && pausedProblem(this.#options.membership.contact);
  }

  /** Compares the fingerprints with the saved ones. Must complete before any view is sent. */
  async open(): Promise<void> {
    const { records, membership, origin, holdsOriginal, timers, onNotice } = this.#options;
    if (origin === undefined) return;
    const saved = findSavedOrigin(records);
    const { hasForeignRecords, hasOthers, isBlank, cluster, contact } = membership;
    this.downtimeMs = Math.abs(timers.now() - (saved?.savedMs ?? timers.now()));
    // A node that starts without data or members has nothing that could be a copy.
    const isEmpty = cluster.phase === "new" || (isBlank && !hasOthers);
    const last: SavedOrigin | undefined = saved && isEmpty ? origin : saved;
    this.#load(last ?? {});
    const sign = findCopySign({
      origin,
      last,
      wroteMs: findIssuedMs(records),
      hasForeignRecords,
      hasMoved: this.#hasMoved,
      wasCopy: this.isCopy,
      hasOriginal: last?.path !== undefined && await holdsOriginal?.(last.path) === true,
    });
    if (sign?.kind === "apart" && this.#mayMove) this.#beginMove();
    else if (sign !== undefined) return await this.suspect(sign.kind, sign.reason);
    else if (this.isCopy) onNotice(describeProblem(pausedProblem(contact)));
    await this.save();
  }

  /**
   * Records the operator's confirmation. It covers the copies that this node has met. If the node
   * has moved alone, it covers the members that move next.
   */
  confirm(): Promise<void> {
    const { membership: { hasOthers }, timers } = this.#options;
    const hasMovedAlone = this.#doubt?.kind === "apart" && Object.keys(this.#fellows).length === 0;
    if (hasMovedAlone && hasOthers) this.#usedMoveMs = this.#movesUntilMs = timers.now() + MOVE_MS;
    this.#wasLoneCopy = this.isCopy && !hasOthers;
    return this.#endDoubt();
  }

  /**
   * Gives the copy of a lone node a new cluster id, once. Its backup knows no later members, which
   * must not merge with the copy if they return.
   */
  async separateIfLone(): Promise<void> {
    const { membership, membership: { isSettled, isBlank, hasOthers } } = this.#options;
    if (!(this.isCopy || this.#wasLoneCopy) || !isSettled || isBlank || hasOthers) return;
    await (this.#separation ??= membership.founding.fork());
  }

  /** Ends the doubt about this node alone. */
  clear(): Promise<void> {
    this.#fellows = {};
    return this.#endDoubt();
  }

  /** Records that a node with the same id is running. The one that has moved is the copy. */
  async noteDuplicate(): Promise<void> {
    if (this.#doubt?.kind === "apart") return await this.save();
    if (this.#hasMoved || this.isCopy) await this.suspect("apart", "its original is running");
  }

  /** Returns the fields to add to a view for the node. */
  describeFor(id: NodeId): JsonObject {
    // A node with a new id only joins an existing cluster, which does not become a copy by that.
    const doubt = this.#options.membership.hasForeignRecords ? undefined : this.#doubt;
    return {
      ...(doubt && { doubt: doubt.kind, doubtId: doubt.id }),
      ...(!this.isCopy && { confirms: this.#fellows[id] ?? null }),
      ...(!this.isCopy && this.#movesUntilMs > 0 && { movesUntilMs: this.#movesUntilMs }),
    };
  }

  /** Throws PeerFault if the view would connect an unconfirmed copy with a live cluster. */
  async admit(from: Contact, view: View, data: JsonObject): Promise<void> {
    const { stages, contact } = this.#options.membership;
    const doubt = findDoubtKind(data["doubt"]);
    const doubtId = String(data["doubtId"]);
    if (this.#doubt && data["confirms"] === this.#doubt.id) await this.#endDoubt();
    if (this.#doubt?.kind === "apart" && !doubt && view.stages.size > 1) throw unconfirmed(contact);
    const { movesUntilMs } = data;
    if (isCount(movesUntilMs) && movesUntilMs > this.#movesUntilMs) {
      this.#movesUntilMs = movesUntilMs;
      await this.save();
    }
    if (doubt === undefined || this.#fellows[from.id] === doubtId) return;
    // A node that joins a copy would otherwise take its targets.
    if (!this.isCopy && stages.size === 1) {
      await this.suspect(doubt, `it joins ${from.address}, which may be one`, [from.id]);
    }
    if (doubt === "apart" && !this.isCopy) throw unconfirmed(from);
    if (!this.isCopy) return;
    this.#fellows[from.id] = doubtId;
    await this.save();
  }

  /** Throws PeerFault if this node is a backup that was taken for a moved member. */
  refuseStaleMove(): void {
    const { isRolledBack, contact } = this.#options.membership;
    if (!this.#doubt?.isMove || !isRolledBack) return;
    // If the doubt is not saved, the next start finds the same rollback.
    this.suspect("apart", "its original has run since it was copied").catch(() => {});
    throw unconfirmed(contact);
  }

  /** Ends the doubt about a restored node if the view is from an original member. */
  async noteOriginal({ as, stages }: View, data: JsonObject): Promise<void> {
    const isOriginal = !findDoubtKind(data["doubt"]) && data["isChecked"] !== false &&
      stages.get(as) === STAGE.settled;
    if (this.#doubt?.kind !== "restored" || !isOriginal) return;
    const { originals } = this.#doubt;
    const { isRolledBack, hasForeignRecords } = this.#options.membership;
    // The backup of a lone node names no members, but those that joined later know its mark.
    const isLaterMember = isRolledBack && originals.length === 0;
    if (hasForeignRecords || isLaterMember || originals.includes(nodeOf(as))) await this.clear();
  }

  /** Treats this node as a copy, and logs the reason with the remedy. */
  async suspect(found: Doubt["kind"], reason: string, joined?: NodeId[]): Promise<void> {
    const { membership, random, onNotice } = this.#options;
    const kind = this.#doubt?.kind === "apart" ? "apart" : found;
    const originals = joined ?? this.#doubt?.originals ?? membership.others().map(nodeOf);
    this.#doubt = { ...this.#doubt, kind, id: random.bytes(6).toHex(), originals };
    this.#fellows = {};
    const problem = describeProblem(pausedProblem(membership.contact));
    onNotice(`this node may be a copy, because ${reason}: ${problem}`);
    if (kind === "apart") await membership.forgetAddresses();
    await this.save();
  }

  async save(): Promise<void> {
    const { records, membership: { contact: { address } }, origin, timers } = this.#options;
    if (origin === undefined) return;
    await records.setValue(ORIGIN, {
      ...origin,
      address,
      savedMs: timers.now(),
      ...(this.#doubt && { doubt: this.#doubt }),
      fellows: { ...this.#fellows },
      movesUntilMs: this.#movesUntilMs,
      usedMoveMs: this.#usedMoveMs,
    });
  }

  #load(last: SavedOrigin): void {
    const { contact, hasForeignRecords } = this.#options.membership;
    this.#hasMoved = last.address !== contact.address;
    // Release 0.6.0 had a third kind, for a new address alone. A node with a new id starts afresh.
    if (findDoubtKind(last.doubt?.kind) && !hasForeignRecords) this.#doubt = last.doubt;
    this.#fellows = { ...last.fellows };
    this.#movesUntilMs = last.movesUntilMs ?? 0;
    this.#usedMoveMs = last.usedMoveMs ?? 0;
  }

  /** Whether the confirmation of another member's move covers this node's. */
  get #mayMove(): boolean {
    const { membership: { hasOthers }, timers } = this.#options;
    const isCovered = this.#movesUntilMs > Math.max(timers.now(), this.#usedMoveMs);
    return isCovered && hasOthers && !this.isCopy;
  }

  #beginMove(): void {
    const { membership, random, onNotice } = this.#options;
    const originals = membership.others().map(nodeOf);
    this.#usedMoveMs = this.#movesUntilMs;
    this.#doubt = { kind: "restored", id: random.bytes(6).toHex(), originals, isMove: true };
    this.#fellows = {};
    onNotice("this node has moved, and resumes its jobs when it meets another member");
  }

  #endDoubt(): Promise<void> {
    this.#doubt = undefined;
    this.#hasMoved = false;
    return this.save();
  }
}

function pausedProblem({ address }: Contact): Problem {
  return {
    kind: "cluster-unconfirmed",
    subject: "",
    message: "this cluster runs on copied data directories, so replication, event delivery and " +
      "lifecycle rules are paused",
    actions: advise([
      "If it is the original cluster or replaces it, start all nodes and run:",
      nodesCommand("confirm", address),
    ]),
  };
}

function unconfirmed({ address }: Contact): PeerFault {
  return new PeerFault(
    "diverged",
    `${address} runs on a copy of a member's data directory. For a trial, name only other copies ` +
      `in --bootstrap. If it replaces that member, run \`${nodesCommand("confirm", address)}\``,
  );
}
