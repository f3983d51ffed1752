/**
 * The handlers for peer requests. Reads, writes and change feeds are served only to known members
 * that are not being evicted. Change feeds are included because listings depend on them.
 */

import type { Joining } from "./joining.ts";
import type { EventSubscriptions } from "../members/event_subscriptions.ts";
import type { Membership } from "./membership.ts";
import type { PeerReads } from "../members/peer_reads.ts";
import type { PeerUsage } from "../members/peer_usage.ts";
import type { RangeSync } from "./consensus/range_sync.ts";
import type { Replica } from "./consensus/replica.ts";
import type { Sync } from "./consensus/sync.ts";
import { STAGE } from "./stages.ts";
import type { MemberKey } from "../members/member.ts";
import { type Message, PeerFault } from "../transport/transport.ts";
import type { BlockExchange } from "../blocks/exchange/block_exchange.ts";
import type { ContentStore } from "./records/content_store.ts";
import type { JsonObject } from "../../base/json.ts";
import type { PeerAnswer } from "../members/answer_peer.ts";

export interface PeerRequestsOptions {
  readonly membership: Membership;
  readonly joining: Joining;
  readonly records: ContentStore["records"];
  readonly replica: Replica;
  readonly sync: Sync;
  readonly rangeSync: RangeSync;
  readonly exchange: BlockExchange;
  readonly reads: PeerReads;
  readonly usage: PeerUsage;
  readonly listening: EventSubscriptions;
  /** Returns this node's status report. A probe does not wait for the count of missing copies. */
  readonly report: (isProbe: boolean) => Promise<JsonObject>;
}

/** The request handlers, by message kind. */
export interface PeerRequests {
  readonly [kind: string]: (message: Message, as: MemberKey) => Promise<PeerAnswer> | JsonObject;
}

const RETIRED = "cluster.retired";

/** Returns whether an operator has removed the node that owns these records from its cluster. */
export function isRetired({ records }: Pick<ContentStore, "records">): boolean {
  return records.getValue(RETIRED) === true;
}

export function peerRequests(options: PeerRequestsOptions): PeerRequests {
  const { membership, joining, records, replica, sync, rangeSync, exchange } = options;
  const { reads, usage, listening, report } = options;
  const requireMember = (as: MemberKey) => {
    const stage = membership.stageOf(as);
    if (stage === undefined) throw new PeerFault("unknownMember", "the member isn't known here");
    if (stage >= STAGE.leaving) throw new PeerFault("expelled", "the member was evicted");
  };
  const requireCompared = () => {
    if (!joining.mustCompare) return;
    throw new PeerFault("returning", "the node is reconciling its records");
  };
  return {
    "node.report": ({ data }, as) => {
      requireMember(as);
      return report(data["isProbe"] === true);
    },
    "node.usage": ({ data }, as) => {
      requireMember(as);
      return usage.answer(data);
    },
    "node.retire": async (_, as) => {
      requireMember(as);
      joining.retire();
      await records.setValue(RETIRED, true);
    },
    "record.read": ({ data }, as) => {
      requireMember(as);
      return replica.answerRead(data);
    },
    "record.write": async ({ data }, as) => {
      requireMember(as);
      await replica.answerWrite(data);
    },
    "record.changes": ({ data }, as) => {
      requireMember(as);
      requireCompared();
      return sync.answerChanges(as, data);
    },
    "record.fetch": ({ data }) => {
      requireCompared();
      return sync.answerFetch(data);
    },
    "record.digest": ({ data }) => {
      requireCompared();
      return rangeSync.answerDigest(data);
    },
    "record.names": ({ data }) => {
      requireCompared();
      return rangeSync.answerNames(data);
    },
    "bucket.reads": ({ data }, as) => {
      requireMember(as);
      return Promise.resolve(reads.answer(data));
    },
    "cache.changed": ({ data }, as) => {
      requireMember(as);
      return Promise.resolve(reads.answerChanges(data));
    },
    "events.listen": (_, as) => {
      requireMember(as);
      return listening.answer(as);
    },
    ...exchange.local.handlers,
    "block.put": async (message, as) => {
      requireMember(as);
      await exchange.local.answerPut(message);
    },
  };
}
