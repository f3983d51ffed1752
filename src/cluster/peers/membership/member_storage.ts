/** The zone and capacity of each peer. A node gossips its own with its membership view. */

import { isJsonObject, type Json, type JsonObject } from "../../../base/json.ts";
import type { NodeStorage } from "../../blocks/placement/layout.ts";
import { isCount, malformed } from "../../transport/message_fields.ts";
import type { NodeId } from "../../transport/transport.ts";

export class MemberStorage {
  readonly #reported = new Map<NodeId, NodeStorage>();
  #revision = 0;

  /** A counter that increases with every change. */
  get revision(): number {
    return this.#revision;
  }

  /** Returns undefined for a node whose own view has not arrived yet. */
  find(id: NodeId): NodeStorage | undefined {
    return this.#reported.get(id);
  }

  /** Records a node's report, and returns whether it differs from the previous one. */
  set(id: NodeId, { zone, totalBytes }: NodeStorage): boolean {
    const known = this.#reported.get(id);
    if (known?.zone === zone && known.totalBytes === totalBytes) return false;
    this.#reported.set(id, { zone, totalBytes });
    this.#revision++;
    return true;
  }

  /** Returns the form in which the reports are persisted. */
  encode(): JsonObject {
    return Object.fromEntries(Array.from(this.#reported, ([id, one]) => [id, { ...one }]));
  }

  /** Loads the persisted reports. Earlier releases saved none, or null for some nodes. */
  load(saved: Json | undefined, ids: Iterable<NodeId>): void {
    for (const id of ids) {
      if (isJsonObject(saved) && saved[id]) this.set(id, parseStorage(saved[id]));
    }
  }
}

/** Throws PeerFault if the report is malformed. */
export function parseStorage(json: Json | undefined): NodeStorage {
  const { zone, totalBytes }: JsonObject = isJsonObject(json) ? json : {};
  if (typeof zone === "string" && isCount(totalBytes)) return { zone, totalBytes };
  throw malformed("a zone and a capacity");
}
