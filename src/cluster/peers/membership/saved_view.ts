/** Persists this node's view of the membership, and loads it at startup. */

import { isJsonObject, type JsonObject } from "../../../base/json.ts";
import { LIMITS } from "../../../base/limits.ts";
import { incarnationOf, type MemberKey, nodeOf } from "../../members/member.ts";
import { isStorageFull } from "../../members/unavailable.ts";
import { isCount, list } from "../../transport/message_fields.ts";
import type { RecordStore } from "../records/content_store.ts";
import { type ClusterIdentity, deriveIdentity, parseIdentity, raisePhase } from "./cluster_id.ts";
import type { Incarnation } from "./incarnation.ts";
import type { MemberStorage } from "./member_storage.ts";
import type { Removals } from "./removals.ts";
import type { Roster } from "./roster.ts";
import { establishedNodes, STAGE, type Stages } from "./stages.ts";
import { parseMembers, type View } from "./view.ts";

const VIEW = "cluster.view";
/** The value that a node sets when a release before 0.9.0 removes it. */
const RETIRED = "cluster.retired";
/** The value that is false while records may be on too few members, as they were before 0.6.0. */
export const MAJORITIES = "cluster.majorities";

export interface SavedViewSettings {
  readonly values: Pick<RecordStore, "getValue" | "setValue">;
  /** Frees some disk space, after the view could not be saved. */
  readonly makeRoom?: (() => Promise<void>) | undefined;
  /** Returns which records this node stores. Declarable ones may come from the configuration. */
  readonly describeRecords?: () => "none" | "declarable" | "more";
}

interface SavedViewOptions extends SavedViewSettings {
  readonly roster: Roster;
  readonly own: Incarnation;
  readonly removals: Removals;
  readonly storage: MemberStorage;
}

/** A persisted view, with all of its fields. */
type StoredView = View & { readonly fields: JsonObject };

export class SavedView {
  readonly #options: SavedViewOptions;
  #saving: Promise<void> = Promise.resolve();
  #gossiped: JsonObject = {};
  #predatesClusterIds = false;

  constructor(options: SavedViewOptions) {
    this.#options = options;
  }

  /** The gossiped fields as of the last save. Nothing later is gossiped. */
  get gossiped(): JsonObject {
    return this.#gossiped;
  }

  /** Restores the state of the last run, or that of a new node if there is no view. */
  load(view: StoredView | undefined): void {
    const { roster, own, describeRecords } = this.#options;
    const records = describeRecords?.() ?? "none";
    // The records are durable before the phase is, and earlier releases saved no phase.
    const isUsed = records === "more" || view?.cluster.phase === "used" ||
      (records === "declarable" && view?.fields["cluster"] === undefined);
    if (view?.as === own.member) {
      this.#loadOwn(view);
    } else if (isUsed && view && (view.addresses.size > 0 || view.stages.size > 1)) {
      roster.cluster = view.cluster;
      own.hasForeignRecords = true;
    } else if (isUsed) {
      // A lone node's records under a new node id may be stale, so they form a new cluster.
      roster.setStage(own.member, STAGE.settled);
    }
    if (isUsed) roster.cluster = raisePhase(roster.cluster, "used");
    if (!roster.stages.has(own.member)) roster.setStage(own.member, STAGE.known);
    this.#gossiped = { as: own.member, stages: {}, cluster: roster.cluster };
  }

  /**
   * Persists the state. Saves are serialized, so that an older one never overwrites a newer one.
   */
  save(): Promise<void> {
    const { makeRoom } = this.#options;
    const write = (): Promise<void> => this.#write();
    return this.#saving = this.#saving.then(write, write).catch(async (error) => {
      if (!isStorageFull(error) || makeRoom === undefined) throw error;
      await makeRoom();
      await write();
    });
  }

  #loadOwn({ cluster, stages, addresses, fields }: StoredView): void {
    const { roster, own, removals, storage, values } = this.#options;
    roster.cluster = cluster;
    this.#predatesClusterIds = fields["cluster"] === undefined;
    for (const [member, stage] of stages) roster.setStage(member, stage);
    for (const [id, address] of addresses) roster.addresses.set(id, address);
    storage.load(fields["storage"], stages.keys().map(nodeOf));
    removals.merge(fields);
    own.hasForeignRecords = fields["isOfAnotherLife"] === true &&
      stages.get(own.member) !== STAGE.settled;
    // Releases before 0.9.0 saved no horizon, so a node that rejoined may have missed any purge.
    const { reconciledHorizonMs = incarnationOf(own.member) > 1 ? 0 : null } = fields;
    if (isCount(reconciledHorizonMs)) own.reconciledHorizonMs = reconciledHorizonMs;
    if (values.getValue(RETIRED) !== true) return;
    removals.advance(nodeOf(own.member), "released");
    own.isEvicted = true;
  }

  async #write(): Promise<void> {
    const { roster, own, own: { member }, removals, storage, values } = this.#options;
    // The view that is about to be replaced is the only evidence of such a release.
    if (this.#predatesClusterIds && values.getValue(MAJORITIES) === undefined) {
      await values.setValue(MAJORITIES, false);
    }
    const shared = {
      stages: Object.fromEntries(roster.stages),
      cluster: roster.cluster,
      ...removals.encode(),
    };
    // Until a member has been met, the other node's view stays, so that its id can be put back.
    const isUnattached = own.hasForeignRecords && roster.stages.size === 1;
    const view = {
      self: member,
      ...shared,
      addresses: Object.fromEntries(roster.addresses),
      storage: storage.encode(),
      ...(own.hasForeignRecords && { isOfAnotherLife: true }),
      reconciledHorizonMs: own.reconciledHorizonMs ?? null,
    };
    if (!isUnattached) await values.setValue(VIEW, view);
    this.#gossiped = { as: member, ...shared };
  }
}

/** Returns the view that the node persisted, if the node has ever run. */
export function findSavedView(values: Pick<RecordStore, "getValue">): StoredView | undefined {
  const fields = values.getValue(VIEW);
  if (!isJsonObject(fields)) return undefined;
  const view = parseMembers({ ...fields, as: fields["self"] ?? null });
  const cluster = fields["cluster"] === undefined
    ? identifyEarlier(view.as, view.stages, fields)
    : parseIdentity(fields["cluster"]);
  return { ...view, cluster, fields };
}

/** Identifies the cluster of a view from before 0.7.0 by its nodes. */
function identifyEarlier(as: MemberKey, stages: Stages, data: JsonObject): ClusterIdentity {
  // An evicted node may have been emptied, and a joining one may end up in another cluster.
  if (stages.get(as) === STAGE.settled) {
    return deriveIdentity([...establishedNodes(stages)], "used");
  }
  // For records under a new node id, 0.6.0 names their former cluster, and 0.5.0 its addresses.
  const { lineage, isOfAnotherLife, addresses } = data;
  const named = isOfAnotherLife === true && isJsonObject(addresses) ? Object.keys(addresses) : [];
  const former = isJsonObject(lineage)
    ? list(lineage["former"] ?? [], LIMITS.membersEverMax, "a lineage")
    : named;
  if (former.length > 0) return deriveIdentity(former.map((id) => String(id).slice(0, 40)), "used");
  const nodes = [...stages].flatMap(([key, stage]) => stage < STAGE.gone ? [nodeOf(key)] : []);
  return deriveIdentity([...new Set([nodeOf(as), ...nodes])], "forming");
}
