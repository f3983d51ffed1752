/**
 * Keeps two servers from writing to one server-wide target. The target holds the token of its
 * owner, and the owner replaces that token at every start. Two servers with the same data, such as
 * the original and a restored or cloned one, therefore diverge as soon as the second one starts.
 * A single server also replaces it after changes, and a cluster does so periodically, so that a
 * snapshot of either soon loses its claim.
 * No other target has an owner, so a cluster that has lost a claim pauses them and its webhooks.
 */

import { S3Error } from "../../../base/errors.ts";
import type { ObjectStore } from "../../../store/object_store.ts";
import type { BucketId } from "../../remote/marker.ts";
import { RemoteBucket, type RemoteTarget } from "../../remote/remote_bucket.ts";
import { RemoteError, unlessStatus } from "../../remote/remote_error.ts";
import { normalizeUrl } from "./target_store.ts";
import { findBytes, putBytes, RESERVED } from "../format/reserved_objects.ts";
import { targetIdOf } from "./server_target.ts";
import {
  changeSystemRecord,
  findSystemRecord,
  type SystemRecord,
  writeSystemRecord,
} from "../../../jobs/system_record.ts";
import { judgeCopy, type Standing } from "./judge_copy.ts";

/**
 * The server's record of a server-wide target. It outlives the target, which may be added again.
 */
export interface ServerProgress {
  /** The tokens that this server wrote, was about to write or may replace, newest first. */
  readonly tokens: readonly string[];
  /** Whether the writer of the tokens stamps its records. See `SystemRecord.isStamped`. */
  readonly expectsStamp?: boolean | undefined;
  /** The token that the last check of a single server found or left on the target. */
  readonly confirmedToken?: string | undefined;
  /** The `addedMs` of the target, once this server has written its token there. */
  readonly claimedFor?: number | undefined;
  /** Whether the target has another server's token. */
  readonly isTaken?: boolean | undefined;
  /** The time of the last check that found this server's token. Only clusters store it. */
  readonly checkedMs?: number | undefined;
  /** The reason why the last check or the last write of the state failed. */
  readonly outage?: string | undefined;
  /** The hash of the last state that was saved, the time of that, and the state's wrapped keys. */
  readonly stateHash?: string | undefined;
  readonly savedMs?: number | undefined;
  readonly stateKeys?: readonly string[] | undefined;
  /** The buckets that may have a past on the target. */
  readonly pastBuckets?: readonly BucketId[] | undefined;
}

/** The age at which a running cluster replaces its token, at its next check. */
export const CLUSTER_TOKEN_MS = 600_000;
/** A late write by a node that has lost its responsibility can bring back a recent token. */
const TOKENS_KEPT = 8;
const OWNER_KEY = `${RESERVED}owner`;
/**
 * Precedes the token of an encrypted copy, so that no server without its key takes it for its own.
 */
const SEALED_OWNER = "zs3-sealed-1";

/** The folder of the `ServerProgress` records in the system bucket. */
export const SERVER_PROGRESS = "server_progress/";

export const TAKEN = "the target holds the copy of another server, so nothing is written to it";

export const SUPERSEDED = `${TAKEN}. The other targets and the webhooks are paused until you ` +
  "take this target over, or remove it with zs3 replication remove --all --to=TARGET";

/** Returns the key of a target's `ServerProgress` in the system bucket. */
export function serverProgressKeyOf(targetId: string): string {
  return `${SERVER_PROGRESS}${targetId}.json`;
}

/** Returns the token, or the whole record if that is not for the recovery key of `root`. */
export async function findOwner(root: RemoteBucket): Promise<string | undefined> {
  const text = (await findBytes(root, OWNER_KEY))?.toString();
  const start = ownerStartOf(root);
  return text?.startsWith(start) ? text.slice(start.length) : text;
}

/** Returns the id of the recovery key, if the copy is encrypted. */
export async function findOwnerKeyId(root: RemoteBucket): Promise<string | undefined> {
  const [format, keyId] = (await findBytes(root, OWNER_KEY))?.toString().split(" ") ?? [];
  return format === SEALED_OWNER ? keyId : undefined;
}

/** Recognizes an encrypted copy in the result of `findOwner` for a client without its key. */
export function isSealedOwner(owner: string | undefined): boolean {
  return owner?.startsWith(SEALED_OWNER) === true;
}

function ownerStartOf({ client: { dialect: { seal } } }: RemoteBucket): string {
  return seal === undefined ? "" : `${SEALED_OWNER} ${seal.keyId} `;
}

/**
 * The tokens serve as serials. A newer one than the confirmed one is from an interrupted renewal.
 */
export function judgeOwner(owner: string | undefined, progress: ServerProgress): Standing {
  const { tokens, confirmedToken = owner } = progress;
  const serialOf = (token = ""): number => -tokens.indexOf(token);
  const mark = owner === undefined ? undefined : { id: owner, serial: serialOf(owner) };
  return judgeCopy(mark, { ids: tokens, serial: serialOf(confirmedToken), leadMax: Infinity });
}

/**
 * Throws InvalidRequest if a new target is at or inside the prefix of another server's copy, and
 * RemoteError if the target fails to answer.
 */
export async function requireOutsideOtherCopies(
  store: ObjectStore,
  target: RemoteTarget,
  remote: RemoteBucket,
): Promise<void> {
  // The client of an encrypted copy cannot leave its prefix.
  const plain = { ...target, recoveryKey: undefined };
  using other = remote.isSealed ? new RemoteBucket(plain) : undefined;
  await other?.features();
  for (const url of listEnclosingUrls(normalizeUrl(target.url))) {
    using root = new RemoteBucket({ ...plain, url }, { sharesWith: other ?? remote });
    // The credentials may be limited to the target's own prefix.
    const owner = await unlessStatus([403], findOwner(root));
    if (owner === undefined) continue;
    const progress = (await ProgressRecord.open(store, targetIdOf(url))).value;
    const isOwnUrl = remote.isSealed && url === normalizeUrl(target.url);
    if (isSealedOwner(owner) && !isOwnUrl) {
      const message = `Refused: ${url} holds an encrypted copy. Use a bucket or prefix outside it.`;
      throw new S3Error("InvalidRequest", { message });
    }
    // The record of an encrypted copy ends with the token.
    if (judgeOwner(owner.split(" ").at(-1), progress) !== "foreign") continue;
    const message = `Refused: ${url} holds the copy of another server, which this target ` +
      "could overwrite. Use a bucket or prefix outside it.";
    throw new S3Error("InvalidRequest", { message });
  }
}

/** Returns a normalized URL, and those of the shorter prefixes and of the bucket. */
function listEnclosingUrls(url: string): string[] {
  const segments = url.split("/");
  return segments.slice(3).map((_, index) => segments.slice(0, 4 + index).join("/"));
}

/** Writes a token and returns the one that the target then has, which may be another server's. */
export async function claim(root: RemoteBucket, token: string): Promise<string> {
  await putBytes(root, OWNER_KEY, new TextEncoder().encode(ownerStartOf(root) + token));
  const owner = await findOwner(root);
  if (owner !== undefined) return owner;
  const message = `the target did not return ${OWNER_KEY}, which was just written to it`;
  throw new RemoteError("Unconfirmed", message, { isRetryable: true });
}

/** Lets this server replace the token of another one. */
export function allowOwner(store: ObjectStore, targetId: string, token: string): Promise<void> {
  const key = serverProgressKeyOf(targetId);
  return changeSystemRecord<ServerProgress>(store, key, (old) => ({
    tokens: withTokens(old ?? { tokens: [] }, token).tokens,
  }));
}

/** Adds tokens. The one that is on the target is always among them, so that it is never dropped. */
export function withTokens(progress: ServerProgress, ...added: readonly string[]): ServerProgress {
  return {
    ...progress,
    expectsStamp: true,
    tokens: [...new Set([...added, ...progress.tokens])].slice(0, TOKENS_KEPT),
  };
}

/** The stored progress of a target. A write fails if another node has changed it meanwhile. */
export class ProgressRecord {
  readonly #store: ObjectStore;
  readonly #key: string;
  #record: SystemRecord<ServerProgress> | undefined;

  static async open(store: ObjectStore, targetId: string): Promise<ProgressRecord> {
    const opened = new ProgressRecord(store, serverProgressKeyOf(targetId));
    opened.#record = await findSystemRecord(store, opened.#key);
    return opened;
  }

  private constructor(store: ObjectStore, key: string) {
    this.#store = store;
    this.#key = key;
  }

  get value(): ServerProgress {
    return this.#record?.value ?? { tokens: [] };
  }

  async patch(fields: Partial<ServerProgress>): Promise<void> {
    const value = { ...this.value, ...fields };
    if (JSON.stringify(value) === JSON.stringify(this.value)) return;
    this.#record = await writeSystemRecord(this.#store, this.#key, value, this.#record?.etag);
  }
}
