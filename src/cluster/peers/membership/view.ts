/** Parses the membership view that a node gossips and persists. */

import { LIMITS } from "../../../base/limits.ts";
import type { NodeId } from "../../transport/transport.ts";
import { isJsonObject, type Json, type JsonObject } from "../../../base/json.ts";
import { malformed } from "../../transport/message_fields.ts";
import { type ClusterIdentity, parseIdentity } from "./cluster_id.ts";
import { STAGE, type Stage } from "./stages.ts";
import { isMemberKey, type MemberKey } from "../../members/member.ts";

export interface View {
  readonly as: MemberKey;
  readonly stages: ReadonlyMap<MemberKey, Stage>;
  readonly addresses: ReadonlyMap<NodeId, string>;
  readonly cluster: ClusterIdentity;
  /** The receiver's incarnation that the sender knows to be evicted. */
  readonly expelled: MemberKey | undefined;
}

/** Throws PeerFault if the view is malformed. */
export function parseView(data: JsonObject): View {
  return { ...parseMembers(data), cluster: parseIdentity(data["cluster"] ?? null) };
}

/** Parses the part of a view that every release has saved. Throws PeerFault. */
export function parseMembers(data: JsonObject): Omit<View, "cluster"> {
  const { as, stages, addresses, expelled } = data;
  if (!isMemberKey(as) || !isJsonObject(stages) || !isJsonObject(addresses)) {
    throw malformed("a view");
  }
  const entries = Object.entries(stages);
  const places = Object.entries(addresses);
  if (entries.length > LIMITS.membersEverMax || places.length > LIMITS.membersEverMax) {
    throw malformed("a view");
  }
  const members = new Map(entries.map(([member, stage]) => [parseKey(member), parseStage(stage)]));
  return {
    as,
    stages: members,
    addresses: new Map(places.map(([id, address]) => [id, parseAddress(address)])),
    expelled: isMemberKey(expelled) ? expelled : undefined,
  };
}

function parseKey(text: string): MemberKey {
  if (isMemberKey(text)) return text;
  throw malformed("a member");
}

function parseStage(json: Json): Stage {
  const stage = Object.values(STAGE).find((known) => known === json);
  if (stage === undefined) throw malformed("a stage");
  return stage;
}

function parseAddress(json: Json): string {
  if (typeof json === "string" && /^[0-9A-Za-z.:[\]_%-]{1,255}:[0-9]{1,5}$/.test(json)) return json;
  throw malformed("an address");
}

export interface MemberInfo {
  readonly member: MemberKey;
  readonly address: string;
  readonly stage: Stage;
  /**
   * The milliseconds since the last contact. It is 0 for this node, and undefined if there has been
   * no contact since startup.
   */
  readonly heardAgoMs: number | undefined;
  /** The reason why the member rejected this node's last attempt, if it did. */
  readonly rejection?: string | undefined;
  /** Whether another node has responded at the member's address since the last contact. */
  readonly isDisplaced: boolean;
}
