/** Persists this node's view of the membership, and loads it at startup. */

import { isJsonObject, type JsonObject } from "../../../base/json.ts";
import { incarnationOf, nodeOf } from "../../members/member.ts";
import { isStorageFull } from "../../members/unavailable.ts";
import { isCount } from "../../transport/message_fields.ts";
import type { RecordStore } from "../records/content_store.ts";
import { raisePhase } from "./cluster_id.ts";
import type { Incarnation } from "./incarnation.ts";
import type { MemberStorage } from "./member_storage.ts";
import type { Removals } from "./removals.ts";
import type { Roster } from "./roster.ts";
import { STAGE } from "./stages.ts";
import { parseView, type View } from "./view.ts";

const VIEW = "cluster.view";
/** The value that a node sets when a release before 0.9.0 removes it. */
const RETIRED = "cluster.retired";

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
      (records === "declarable" && (!view || view.isEarlierRelease));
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
    const shared = {
      stages: Object.fromEntries(roster.stages),
      cluster: roster.cluster,
      ...removals.encode(),
    };
    await values.setValue(VIEW, {
      self: member,
      ...shared,
      addresses: Object.fromEntries(roster.addresses),
      storage: storage.encode(),
      ...(own.hasForeignRecords && { isOfAnotherLife: true }),
      reconciledHorizonMs: own.reconciledHorizonMs ?? null,
    });
    this.#gossiped = { as: member, ...shared };
  }
}

/** Returns the view that the node persisted, if the node has ever run. */
export function findSavedView(values: Pick<RecordStore, "getValue">): StoredView | undefined {
  const fields = values.getValue(VIEW);
  if (!isJsonObject(fields)) return undefined;
  return { ...parseView({ ...fields, as: fields["self"] ?? null }), fields };
}
