/** Builds and parses the DHT's messages. Parsing is strict, because a peer may send anything. */

import type { Contact, Message, Reply } from "../transport/transport.ts";
import type { Json, JsonObject } from "../../base/json.ts";
import { type DhtKey, isId } from "./distance.ts";
import { DHT_ANSWER_CONTACTS_MAX } from "./lookup.ts";
import { DHT_ANNOUNCED_KEYS_MAX } from "./announcer.ts";
import { list, malformed } from "../transport/message_fields.ts";

const DHT_ADDRESS_CHARS_MAX = 262;

export const PING: Message = { kind: "dht.ping", data: {} };

export function findNodeMessage(target: DhtKey): Message {
  return { kind: "dht.findNode", data: { target } };
}

export function findProvidersMessage(key: DhtKey): Message {
  return { kind: "dht.findProviders", data: { key } };
}

/** Announces the sender as a provider of each key. A node can announce only itself. */
export function announceMessage(keys: readonly DhtKey[]): Message {
  return { kind: "dht.announce", data: { keys } };
}

export interface ProvidersAnswer {
  readonly providers: readonly Contact[];
  /** The responder's closest contacts to the key. */
  readonly contacts: readonly Contact[];
}

export function nodesReply(contacts: readonly Contact[]): Reply {
  return { data: { contacts: contacts.map(pairOf) } };
}

export function providersReply({ providers, contacts }: ProvidersAnswer): Reply {
  return { data: { providers: providers.map(pairOf), contacts: contacts.map(pairOf) } };
}

/** Parses a node id or a key. All parsers in this file throw PeerFault "malformed". */
export function parseId(value: Json | undefined): DhtKey {
  if (!isId(value)) throw malformed("an id");
  return value;
}

/** Parses a list of 1 to `DHT_ANNOUNCED_KEYS_MAX` keys. */
export function parseKeys(data: JsonObject): readonly DhtKey[] {
  const keys = list(data["keys"], DHT_ANNOUNCED_KEYS_MAX, "keys");
  if (keys.length === 0) throw malformed("keys");
  return keys.map(parseId);
}

/** Parses the contacts in a response. A contact is unverified until a call to it succeeds. */
export function parseNodes(reply: Reply): readonly Contact[] {
  return parseContacts(reply.data["contacts"]);
}

export function parseProviders(reply: Reply): ProvidersAnswer {
  return { providers: parseContacts(reply.data["providers"]), contacts: parseNodes(reply) };
}

function pairOf({ id, address }: Contact): Json {
  return [id, address];
}

function parseContacts(value: Json | undefined): readonly Contact[] {
  return list(value, DHT_ANSWER_CONTACTS_MAX, "contacts").map((element) => {
    const [id, address] = list(element, 2, "a contact");
    if (!isAddress(address)) throw malformed("a contact");
    return { id: parseId(id), address };
  });
}

const ADDRESS = /^(?:[0-9A-Za-z._-]+|\[[0-9A-Fa-f:.]+(?:%[0-9A-Za-z._-]+)?\]):[1-9][0-9]{0,4}$/;

/** Accepts `host:port` or `[v6]:port`. */
function isAddress(value: Json | undefined): value is string {
  if (typeof value !== "string" || value.length > DHT_ADDRESS_CHARS_MAX) return false;
  return ADDRESS.test(value) && Number(value.slice(value.lastIndexOf(":") + 1)) <= 65_535;
}
