/**
 * The handlers for peer requests. Reads, writes and change feeds are served only to known members
 * that are not being evicted. Change feeds are included because listings depend on them.
 */

import { STAGE } from "./membership/stages.ts";
import type { MemberKey } from "../members/member.ts";
import { type Message, PeerFault } from "../transport/transport.ts";

import type { PeerAnswer } from "../members/answer_peer.ts";
import { answerListing } from "./index/listings.ts";
import { answerNeeded, describeDrain } from "./node_drain.ts";
import type { NodeParts } from "./node_parts.ts";
import { reportSelf } from "./node_reports.ts";

type Handler = (message: Message, as: MemberKey) => Promise<PeerAnswer> | PeerAnswer;

/** The request handlers, by message kind. */
export type PeerRequests = Readonly<Record<string, Handler>>;

export function peerRequests(parts: NodeParts): PeerRequests {
  const { membership, joining, replica, sync, rangeSync, reads, usage, listening } = parts;
  const { exchange } = parts.core;
  const forMembers = (handler: Handler): Handler => (message, as) => {
    const stage = membership.stageOf(as);
    if (stage === undefined) throw new PeerFault("unknownMember", "the member isn't known here");
    if (stage >= STAGE.leaving) throw new PeerFault("expelled", "the member was evicted");
    return handler(message, as);
  };
  const once = (isMet: () => boolean) => (handler: Handler): Handler => (message, as) => {
    if (!isMet()) throw new PeerFault("returning", "the node is reconciling its records");
    return handler(message, as);
  };
  const onceBelieved = once(() => parts.standing.isBelieved);
  const onceVoting = once(() => joining.mayVote);
  const onceTrusted = once(() => joining.isTrusted);
  const orApplicants = (handler: Handler): Handler => (message, as) => {
    const isApplicant = membership.applicants.list().some(({ member }) => member === as);
    return (isApplicant ? handler : forMembers(handler))(message, as);
  };
  return {
    "node.report": orApplicants(({ data }) => reportSelf(parts, data["isProbe"] === true)),
    "node.usage": forMembers(({ data }) => usage.answer(data)),
    "node.keyUses": forMembers(() => usage.answerKeyUses()),
    "node.keys": forMembers(({ data }) => parts.keys.answer(data)),
    "node.drain": () => describeDrain(parts),
    "node.needed": ({ data }) => answerNeeded(parts, data),
    "record.read": forMembers(onceVoting(({ data }) => replica.answerRead(data))),
    "record.write": forMembers(onceBelieved(({ data }) => replica.answerWrite(data))),
    "record.changes": forMembers(onceTrusted(({ data }, as) => sync.answerChanges(as, data))),
    "record.list": forMembers(({ data }) => answerListing(parts.listings, data)),
    "record.fetch": onceTrusted(({ data }) => sync.answerFetch(data)),
    "record.digest": onceTrusted(({ data }) => rangeSync.answerDigest(data)),
    "record.names": onceTrusted(({ data }) => ({
      ...rangeSync.answerNames(data),
      ...parts.horizon.describe(),
    })),
    "bucket.reads": forMembers(({ data }) => reads.answer(data)),
    "cache.changed": forMembers(({ data }) => reads.answerChanges(data)),
    "events.listen": forMembers((_, as) => listening.answer(as)),
    ...exchange.local.handlers,
    "block.put": forMembers(async (message) => {
      await exchange.local.answerPut(message);
    }),
  };
}
