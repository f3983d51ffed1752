/**
 * Keeps separately founded clusters apart if their merge would lose data. Records merge by
 * last-writer-wins, so one side's objects, deletions and settings would replace those of the other
 * in a bucket of the same name.
 *
 * Two nodes therefore exchange summaries of their buckets before their first views. A node also
 * compares the summaries that it has received with each other, because by joining two clusters it
 * would connect them.
 */

import type { Timers } from "../../base/async/timers.ts";
import type { Json, JsonObject } from "../../base/json.ts";
import { LIMITS } from "../../base/limits.ts";
import { describeProblem, type Problem } from "../../base/problem.ts";
import { SYSTEM_BUCKET } from "../../store/names.ts";
import { nodeOf } from "../members/member.ts";
import { succeeds } from "../members/unavailable.ts";
import { isArray, list, malformed } from "../transport/message_fields.ts";
import type { Contact, NodeId } from "../transport/transport.ts";
import { isVersion, type VersionClock } from "./consensus/hybrid_clock.ts";
import { bucketInfo } from "./index/object_record.ts";
import type { Membership } from "./membership.ts";
import type { RecordStore } from "./records/content_store.ts";
import { bucketName, objectName, type RecordName, type Timestamp } from "./records/record.ts";
import { namePages } from "./records/record_ranges.ts";
import { STAGE } from "./stages.ts";

const SUMMARY_AGE_MS_MAX = 20_000; // several of the intervals at which a refused node asks again
const ENTRIES_MAX = 10 * LIMITS.bucketsMax; // includes deleted buckets
const CONTENTS = ["nothing", "tombstones", "objects"] as const;

type Entry = readonly [bucket: string, version: Timestamp, content: typeof CONTENTS[number]];
type Summary = { readonly nodes: readonly NodeId[]; readonly buckets: readonly Entry[] };
type Received = Summary & { readonly address: string; readonly atMs: number };

export interface MergeGuardOptions {
  readonly membership: Membership;
  readonly records: RecordStore;
  readonly clock: VersionClock;
  readonly timers: Timers;
  readonly isReady: () => boolean;
  /** Rewrites a record under a new ballot. */
  readonly renew: (name: RecordName) => Promise<unknown>;
}

export class MergeGuard {
  readonly #options: MergeGuardOptions;
  readonly #received = new Map<NodeId, Received>();

  constructor(options: MergeGuardOptions) {
    this.#options = options;
  }

  /** Describes this node's buckets, and those of the members that it has yet to pull from. */
  summarize(): Summary {
    const nodes = this.#listNodes();
    const joined = this.#listReceived().filter((other) => areRelated({ nodes }, other));
    const buckets = [this.#listOwn(), ...joined.map(({ buckets }) => buckets)].flat();
    const distinct = new Map(buckets.map((entry) => [entry.join(), entry]));
    return { nodes, buckets: [...distinct.values()].slice(0, ENTRIES_MAX) };
  }

  /**
   * Makes a lone node with buckets reconcile instead of merging, if it replaces a member that last
   * ran at `vacatedMs`. Its clients meant that member's cluster, unless a bucket is older.
   */
  async yieldIfReplacement(vacatedMs: number): Promise<void> {
    const { membership, records, timers } = this.#options;
    if (membership.stages.size > 1 || !membership.isSettled) return;
    const sinceMs = Math.min(vacatedMs, timers.now()) - LIMITS.clockAheadMsMax;
    const names = [...namePages(records, "bucket")].flat();
    const isOlder = names.some((name) => {
      const record = records.find(name);
      return record?.isDeleted === false && bucketInfo(record).createdMs < sinceMs;
    });
    if (names.length > 0 && !isOlder) await membership.abandonCluster();
  }

  /** Records a node's summary. Returns a reason not to exchange views. Throws PeerFault. */
  async findRefusal({ id, address }: Contact, data: JsonObject): Promise<string | undefined> {
    const { membership, timers, isReady } = this.#options;
    const summary = parseSummary(data);
    for (const [known, other] of this.#received) {
      if (other.address === address) this.#received.delete(known);
    }
    const hasBuckets = summary.buckets.length > 0;
    if (hasBuckets) this.#received.set(id, { ...summary, address, atMs: timers.elapsed() });
    if (areRelated({ nodes: this.#listNodes() }, summary)) return undefined;
    if (hasBuckets && (membership.isSettled || !membership.hasOthers)) {
      // The summary of a restarted member may lack its cluster's latest buckets.
      if (membership.hasOthers && !isReady()) return `${membership.contact.address} is starting`;
      await succeeds(this.#outdateEmptyBuckets(summary));
    }
    const conflict = this.findConflict();
    return conflict && describeProblem(conflict);
  }

  /** Returns the reason why this node accepts no node that is new to its cluster, if any. */
  findConflict(): Problem | undefined {
    // The members' summaries count as part of this node's own, which may be more recent.
    const nodes = this.#listNodes();
    const strangers = this.#listReceived().filter((other) => !areRelated({ nodes }, other));
    if (strangers.length === 0) return undefined;
    const { address } = this.#options.membership.contact;
    const all = [{ ...this.summarize(), address }, ...strangers];
    for (const one of all) {
      for (const other of all) {
        const bucket = areRelated(one, other) ? undefined : findThreats(one, other)[0]?.[0];
        if (bucket !== undefined) return conflictProblem(bucket, one.address, other.address);
      }
    }
    return undefined;
  }

  /** Makes this cluster's settings win over those of an unused bucket, as `--buckets` creates. */
  async #outdateEmptyBuckets(other: Summary): Promise<void> {
    const { membership, records, clock, renew } = this.#options;
    const own = { buckets: this.#listOwn() };
    for (const [bucket, version, content] of findThreats(own, other)) {
      if (content !== "nothing" || clock.isFromTheFuture(version)) continue;
      clock.observe(version);
      const record = records.find(bucketName(bucket));
      if (membership.isSettled) await renew(bucketName(bucket));
      // A lone node with a new id has no quorum yet, but holds the only copy of the record.
      else if (record) await records.apply([{ ...record, version: await clock.next(version) }]);
    }
  }

  #listNodes(): NodeId[] {
    return [...this.#options.membership.stages.keys()].map(nodeOf);
  }

  #listOwn(): Entry[] {
    const { records, membership } = this.#options;
    // Such records are reconciled before they are served, and do not merge through the feeds.
    if (membership.hasForeignRecords) return [];
    return [...namePages(records, "bucket")].flat().map((name) => {
      const { bucket } = name;
      const first = records.names(objectName(bucket, ""), undefined, 1)[0]?.name;
      const unused = first?.kind === "object" && first.bucket === bucket ? "tombstones" : "nothing";
      const version = records.find(name)?.version ?? "";
      return [bucket, version, records.hasObjects(bucket) ? "objects" : unused];
    });
  }

  /** Returns the recent summaries, and those of members whose records are not here yet. */
  #listReceived(): Received[] {
    const { membership, timers } = this.#options;
    const awaited = membership.list().filter(({ stage }) => stage < STAGE.synced);
    for (const [id, { atMs }] of this.#received) {
      const isOld = timers.elapsed() - atMs > SUMMARY_AGE_MS_MAX;
      if (isOld && !awaited.some(({ member }) => nodeOf(member) === id)) this.#received.delete(id);
    }
    return [...this.#received.values()];
  }
}

function areRelated(one: Pick<Summary, "nodes">, other: Pick<Summary, "nodes">): boolean {
  return !new Set(one.nodes).isDisjointFrom(new Set(other.nodes));
}

/** Returns the entries of `other` that could replace an object of `holder`, or its settings. */
function findThreats(holder: Pick<Summary, "buckets">, other: Summary): Entry[] {
  const filled = holder.buckets.filter(([, , content]) => content === "objects");
  const held = Map.groupBy(filled, ([bucket]) => bucket);
  return other.buckets.filter(([bucket, version, content]) =>
    held.get(bucket)?.every(([, own]) => content !== "nothing" || own < version)
  );
}

function parseSummary({ nodes, buckets }: JsonObject): Summary {
  return {
    nodes: list(nodes, LIMITS.membersEverMax, "nodes").map(String),
    buckets: list(buckets, ENTRIES_MAX, "buckets").map(parseEntry),
  };
}

function parseEntry(json: Json): Entry {
  const [bucket, version, named] = isArray(json) ? json : [];
  const content = CONTENTS.find((known) => known === named);
  if (typeof bucket === "string" && isVersion(version) && content) {
    return [bucket, version, content];
  }
  throw malformed("a bucket");
}

function conflictProblem(bucket: string, one: string, other: string): Problem {
  const overlap = bucket === SYSTEM_BUCKET
    ? "have IAM users, or records of replication or lifecycle rules"
    : `use the bucket ${bucket}`;
  return {
    kind: "cluster-conflict",
    subject: "",
    message: `${one} and ${other} belong to separate clusters that both ${overlap}. ` +
      "Merging them could lose data, so they stay apart and accept no new node",
    remedy: "Give one cluster a new ZS3_CLUSTER_SECRET, and remove each from the other's " +
      "--bootstrap. To combine them, then copy the data of one with an S3 client, and start its " +
      "nodes with empty data directories, the other's secret, and the other in --bootstrap",
  };
}
