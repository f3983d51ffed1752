/**
 * Lists records after catching up with the other nodes. A node that cannot store the records that
 * it has missed, for example on a full disk, asks another member for the listing instead.
 */

import type { JsonObject } from "../../../base/json.ts";
import { listUploads, type ScanRange, type UploadPlace } from "../../../store/listing.ts";
import type * as api from "../../../store/object_store.ts";
import { NULL_VERSION } from "../../../store/version_id.ts";
import { findHandler } from "../../members/answer_peer.ts";
import type { Members } from "../../members/member.ts";
import type { Peers } from "../../members/peers.ts";
import { ignoreUnavailable } from "../../members/unavailable.ts";
import { isArray, malformed } from "../../transport/message_fields.ts";
import { decodeNames, encodeName } from "../consensus/record_codec.ts";
import { SYNC_CALL_MS } from "../consensus/sync.ts";
import type { RecordRange } from "../records/content_store.ts";
import { bucketName, type ClusterRecord, stampOf } from "../records/record.ts";
import { listLocally, listVersionsLocally } from "./local_listing.ts";
import { bucketInfo, uploadInfo, versionOf } from "./object_record.ts";
import { type PeerBuckets, type PeerBucketsOptions, requireBucket } from "./peer_buckets.ts";
import type { PeerEvents } from "./peer_events.ts";

const LIST_ATTEMPTS_MAX = 5;

export interface ListingsOptions extends PeerBucketsOptions {
  readonly membership: Pick<Members, "others">;
  readonly peers: Peers;
  readonly buckets: PeerBuckets;
  readonly events: PeerEvents;
  /** Throws ServiceUnavailable unless this node is ready. */
  requireReady(): void;
}

/** A scan of the live records in a range, which may select only null versions. */
interface Scan {
  readonly range: RecordRange;
  readonly limit: number;
  readonly isNullOnly?: boolean;
}

/** The queries and results are JSON values, and part of the peer protocol. */
const LISTINGS = {
  buckets: ({ buckets }: ListingsOptions) => buckets.list(),
  async objects(node: ListingsOptions, bucket: string, query: api.ListQuery) {
    await catchUp(node, bucket);
    return await listSettled(node, bucket, () => listLocally(node.records, bucket, query));
  },
  async versions(node: ListingsOptions, bucket: string, query: api.VersionQuery) {
    const isVersioned = bucketInfo(await catchUp(node, bucket)).versioning !== undefined;
    const list = (): api.VersionPage =>
      listVersionsLocally(node.records, bucket, query, isVersioned);
    return await listSettled(node, bucket, list);
  },
  async uploads(node: ListingsOptions, bucket: string, query: api.UploadQuery) {
    await catchUp(node, bucket);
    return listUploads(
      (range, limit) => node.records.scanHeads(uploadRange(bucket, range), limit).map(uploadInfo),
      query,
    );
  },
  names: async (node: ListingsOptions, scan: Scan) => (await scanHere(node, scan)).map(encodeName),
};

type Listings = typeof LISTINGS;
type Listing = (node: ListingsOptions, ...query: readonly unknown[]) => Promise<unknown>;

/** Returns a listing from this node, or else from another member. */
export async function listAnywhere<Of extends keyof Listings>(
  of: Of,
  ...[node, ...query]: Parameters<Listings[Of]>
): Promise<Awaited<ReturnType<Listings[Of]>>> {
  const request = { of, query } as unknown as JsonObject;
  const { page } = await answerListing(node, request)
    .catch((error) => askMembers(node, request, error));
  return page as Awaited<ReturnType<Listings[Of]>>;
}

/** Returns the records of a scan, which another member selects if this node cannot catch up. */
export function scanAnywhere(node: ListingsOptions, scan: Scan): Promise<readonly ClusterRecord[]> {
  return scanHere(node, scan).catch(async (error) => {
    const request = { of: "names", query: [scan] } as unknown as JsonObject;
    const { page } = await askMembers(node, request, error);
    const found = await node.quorum.read(decodeNames(page, scan.limit));
    return found.flatMap((record) => record?.isDeleted === false ? [record] : []);
  });
}

/** Handles `record.list`. */
export async function answerListing(
  node: ListingsOptions,
  { of, query }: JsonObject,
): Promise<JsonObject> {
  node.requireReady();
  if (!isArray(query)) throw malformed("a query");
  const list = findHandler<unknown>(LISTINGS, String(of)) as Listing;
  return { page: await list(node, ...query) } as JsonObject;
}

/** Forwards a request that failed here. Rethrows `error` unless this node's disk explains it. */
async function askMembers(
  { records, membership, peers, requireReady }: ListingsOptions,
  data: JsonObject,
  error: unknown,
): Promise<JsonObject> {
  requireReady();
  for (const member of records.findOutage("writes") === undefined ? [] : membership.others()) {
    const reply = await peers.call(member, { kind: "record.list", data }, SYNC_CALL_MS)
      .catch(ignoreUnavailable);
    if (reply) return reply.data;
  }
  throw error;
}

async function scanHere(
  { sync, records }: ListingsOptions,
  { range, limit, isNullOnly }: Scan,
): Promise<readonly ClusterRecord[]> {
  await sync.catchUp();
  if (!isNullOnly) return records.scan(range, limit);
  return records.scanHeads(range, limit)
    .filter((head) => versionOf(head).info.versionId === NULL_VERSION)
    .flatMap((head) => records.find(head) ?? []);
}

/** Catches up with the other nodes and returns the bucket's record. */
async function catchUp({ quorum, sync }: ListingsOptions, bucket: string): Promise<ClusterRecord> {
  const [record] = await Promise.all([
    quorum.find(bucketName(bucket)).then(requireBucket),
    sync.catchUp(),
  ]);
  return record;
}

/**
 * Lists local records after verifying the most recent changes with a quorum read. This node may
 * have accepted a change that never reaches a quorum and that later changes ignore.
 */
async function listSettled<Page>(
  node: ListingsOptions,
  bucket: string,
  list: () => Page,
): Promise<Page> {
  const { quorum, records, sync } = node;
  for (let attempt = 1;; attempt++) {
    const page = list();
    const changes = sync.unshared()
      .filter(({ name }) => name.kind === "object" && name.bucket === bucket);
    if (changes.length === 0) return page;
    const found = await quorum.read(changes.map(({ name }) => name));
    const newer = found.filter((record, index) => {
      return record !== undefined && stampOf(record) !== changes[index]?.stamp;
    }) as ClusterRecord[];
    if (newer.length === 0 || attempt === LIST_ATTEMPTS_MAX) return page;
    await records.apply(newer);
    node.events.note(newer);
  }
}

/** Converts the scan range of an upload listing into a record range. */
function uploadRange(bucket: string, { from, to }: ScanRange<UploadPlace>): RecordRange {
  return {
    kind: "upload",
    bucket,
    from: from.kind === "from"
      ? { kind: "from", key: from.key }
      : { kind: "after", key: from.place.key, sub: from.place.uploadId },
    before: to,
  };
}
