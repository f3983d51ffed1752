/**
 * Stores the identities as one object in a system bucket that requests cannot address, which works
 * for every kind of store. The parsed object is cached and revalidated by ETag, so an access key
 * that is revoked on one node is immediately rejected by the others.
 */

import { KeyedQueue } from "../../../base/async/keyed_queue.ts";
import { ignoreCodes, S3Error } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import type { Log } from "../../../base/log.ts";
import { StartError } from "../../../base/start_error.ts";
import { HashedChunks } from "../../../store/hashed_body.ts";
import { IDENTITIES_KEY, SYSTEM_BUCKET } from "../../../store/names.ts";
import type { ObjectStore, OpenObject } from "../../../store/object_store.ts";
import { type AccessKey, allKeys, hasUsers, type Identities, noIdentities } from "./identities.ts";
import { ResumedMd5 } from "./resumed_md5.ts";
import { newDataKey, seal, unseal, unwrapWithAny, wrapKey, type WrappedKey } from "./secret_box.ts";
import { formerSecretsOf } from "./access_keys.ts";
import { WorkingCopy } from "./working_copy.ts";

const TARGET = { bucket: SYSTEM_BUCKET, key: IDENTITIES_KEY };
const ignoreMissing = ignoreCodes("NoSuchBucket", "NoSuchKey");

/** The identities at one point in time. Callers must not modify a snapshot. */
export interface Snapshot {
  /** The ETag of the stored object, or undefined before the first change. */
  readonly etag: string | undefined;
  /** The size of the stored object. */
  readonly sizeBytes: number;
  readonly identities: Identities;
  /** The plaintext data key, or undefined if there is none or no configured secret decrypts it. */
  readonly dataKey: Uint8Array | undefined;
}

const EMPTY: Snapshot = {
  etag: undefined,
  sizeBytes: 0,
  identities: noIdentities(),
  dataKey: undefined,
};

const ATTEMPTS_MAX = 20;
/** The secret that is missing in a lockout, by the setting that now wraps the data key. */
const LACKING = {
  secretKey:
    "an earlier secret key of the administrator (or the cluster secret, if one was removed)",
  clusterSecret: "an earlier cluster secret (or the administrator's secret key, if there was none)",
};

export class IdentityStore {
  /**
   * The secret keys that the settings declare, by access key ID. They need no data key, so they
   * keep working after the secret that wraps it has changed.
   */
  declaredSecrets: ReadonlyMap<string, string> = new Map();
  readonly #store: ObjectStore;
  /** The secrets that may have wrapped the data key. New data keys are wrapped with the first. */
  #secrets: readonly string[];
  #known = EMPTY;
  #isEmulating = false;
  /** The ETag of the last snapshot whose data key `refresh` has checked. */
  #checkedEtag: string | undefined;
  /** The working copy of the last change, which equals the snapshot `of`. */
  #spare: { readonly of: Snapshot; readonly copy: WorkingCopy } | undefined;
  #reading: Promise<Snapshot> | undefined;
  #nextReading: Promise<Snapshot> | undefined;

  readonly #md5 = new ResumedMd5();
  readonly #log: Log;
  /** The message for a data key that no secret unwraps. */
  readonly #lockout: string;
  /** Serializes local updates, so only other nodes can cause conflicts. */
  readonly #changes = new KeyedQueue();
  /** Serializes checks of the data key, because concurrent ones would each replace it. */
  readonly #checks = new KeyedQueue();

  constructor(store: ObjectStore, secrets: readonly string[], log: Log, hasClusterSecret = false) {
    const lacking = LACKING[hasClusterSecret ? "clusterSecret" : "secretKey"];
    this.#lockout =
      `IAM users cannot authenticate: their secret keys are encrypted with ${lacking}. ` +
      "Restart with that value in ZS3_PREVIOUS_SECRET" +
      (hasClusterSecret
        ? ". If another node already has a newer secret, switch to it instead"
        : "");
    this.#store = store;
    this.#secrets = secrets;
    this.#log = log;
  }

  /**
   * Declares that the server accepts any credentials. Throws StartError if an ordinary server has
   * stored users, because their policies would no longer protect the data.
   */
  async startEmulating(): Promise<void> {
    this.#isEmulating = true;
    const { identities } = await this.current();
    if (!hasUsers(identities) || identities.isEmulated) return;
    throw new StartError(
      "the data directory has users from zs3 serve, and zs3 localstack would not enforce their " +
        "policies. Use zs3 serve, or another directory.",
    );
  }

  /** Returns the most recently read snapshot, which may be stale. */
  get known(): Snapshot {
    return this.#known;
  }

  /**
   * Returns a snapshot that includes every change acknowledged by any node before the call.
   * Concurrent calls share a read.
   */
  current(): Promise<Snapshot> {
    if (this.#reading === undefined) return this.#startReading();
    // The read in flight may have started before a change that this caller must see.
    return this.#nextReading ??= this.#reading.catch(() => {}).then(() => {
      this.#nextReading = undefined;
      return this.#startReading();
    });
  }

  /**
   * Applies `change` to a copy of the identities and stores the result. Resolves once the change is
   * visible to all nodes. A write conflict causes a retry, so `change` may run several times.
   * `confirm` runs before each attempt, with the identities that are about to be changed.
   *
   * During a lockout, only changes that encrypt nothing succeed. They let an administrator who has
   * lost the earlier secret delete the access keys, which ends the lockout.
   *
   * Throws LimitExceeded, ServiceFailure and any error from the callbacks.
   */
  change<Answer>(
    change: (identities: Identities, dataKey: Uint8Array) => Answer,
    confirm?: (identities: Identities) => Promise<void>,
  ): Promise<Answer> {
    return this.#changes.run("", async () => {
      for (let attempt = 1;; attempt++) {
        const before = await this.current();
        const { dataKey, identities } = before;
        await confirm?.(identities);
        const copy = this.#spare?.of === before ? this.#spare.copy : new WorkingCopy(identities);
        // A change that fails may leave the copy partly modified.
        this.#spare = undefined;
        const draft = copy.identities;
        const key = dataKey ?? newDataKey();
        if (dataKey === undefined && !this.#isLocked(before)) {
          draft.dataKey = await wrapKey(key, this.#secrets[0] ?? "");
        }
        const answer = change(draft, key);
        if (this.#isLocked(before) && this.#hasNewCiphertext(identities, draft)) {
          throw this.#lockedError();
        }
        draft.isEmulated = (this.#isEmulating && hasUsers(draft)) || undefined;
        try {
          await this.#write(copy, before);
          return answer;
        } catch (error) {
          const isConflict = error instanceof S3Error &&
            ["PreconditionFailed", "NoSuchKey"].includes(error.code);
          if (!isConflict) throw error;
          if (attempt === ATTEMPTS_MAX) throw new S3Error("ServiceUnavailable", { cause: error });
        }
      }
    });
  }

  /**
   * Reloads the identities. If the data key is wrapped with an earlier secret, replaces the data
   * key, which invalidates all sessions.
   */
  async refresh(): Promise<void> {
    const { etag } = await this.current();
    if (etag === this.#checkedEtag) return;
    await this.#checks.run("", async () => {
      if (this.#known.etag !== this.#checkedEtag) await this.#checkDataKey();
    });
  }

  async #checkDataKey(): Promise<void> {
    const { etag, dataKey } = await this.current();
    if (dataKey !== undefined) await this.#rewrap();
    const problem = this.findProblem();
    if (problem !== undefined) this.#log.notice(problem);
    this.#checkedEtag = etag;
  }

  /** Reports a lockout of the users. Uses the cached snapshot, so it works during an outage. */
  findProblem(): string | undefined {
    return this.#isLocked(this.#known) ? this.#lockout : undefined;
  }

  /** Returns the data key, and creates it if there is none. Throws ServiceFailure in a lockout. */
  async requireDataKey(): Promise<Uint8Array> {
    const found = (await this.current()).dataKey;
    if (found !== undefined) return found;
    await this.change(() => {});
    const { dataKey } = await this.current();
    if (dataKey === undefined) throw this.#lockedError();
    return dataKey;
  }

  /** Decrypts a data key. Returns undefined if none of this server's secrets has wrapped it. */
  async unwrap(wrapped: WrappedKey): Promise<Uint8Array | undefined> {
    return (await unwrapWithAny(wrapped, this.#secrets))?.key;
  }

  /**
   * Makes the first of `secrets` the wrapping secret. The other new secrets and all earlier ones
   * are still tried for unwrapping.
   */
  async replaceSecrets(secrets: readonly string[]): Promise<void> {
    this.#secrets = [...new Set([...secrets, ...this.#secrets])];
    // Drop the cache, because a new secret may unwrap a data key that the old secrets could not.
    if (this.#known.dataKey === undefined) this.#known = EMPTY;
    this.#checkedEtag = undefined;
    await this.#checks.run("", () => this.#checkDataKey());
  }

  #startReading(): Promise<Snapshot> {
    this.#reading = this.#read().finally(() => this.#reading = undefined);
    return this.#reading;
  }

  async #read(): Promise<Snapshot> {
    const { etag } = await this.#store.head(TARGET).catch(ignoreMissing) ?? {};
    if (etag === this.#known.etag) return this.#known;
    const object = etag === undefined
      ? undefined
      : await this.#store.open(TARGET).catch(ignoreMissing);
    if (object === undefined) return this.#known = EMPTY;
    const identities: Identities = JSON.parse(await textOf(object));
    const dataKey = await this.#openDataKey(identities.dataKey);
    const { info } = object;
    return this.#known = { etag: info.etag, sizeBytes: info.size, identities, dataKey };
  }

  async #openDataKey(wrapped: WrappedKey | undefined): Promise<Uint8Array | undefined> {
    const { identities, dataKey } = this.#known;
    if (wrapped === undefined) return undefined;
    if (dataKey !== undefined && identities.dataKey?.sealed === wrapped.sealed) return dataKey;
    return await this.unwrap(wrapped);
  }

  async #rewrap(): Promise<void> {
    const [secret = ""] = this.#secrets;
    const { dataKey, identities } = await this.current();
    if (dataKey === undefined || identities.dataKey === undefined) return;
    if (await unwrapWithAny(identities.dataKey, [secret]) !== undefined) return;
    // Rotate the data key instead of only rewrapping it. Anyone with the former secret and an old
    // copy of the identities could recover the old key and forge session tokens.
    const next = newDataKey();
    const wrapped = await wrapKey(next, secret);
    await this.change((draft, old) => {
      for (const key of allKeys(draft)) {
        const secret = unseal(old, key.secret, key.id);
        if (secret !== undefined) key.secret = seal(next, secret, key.id);
        key.formerSecrets &&= formerSecretsOf(key, old).map((it) => seal(next, it, key.id));
      }
      draft.dataKey = wrapped;
    });
  }

  /** Returns whether stored secret keys depend on a data key that no secret unwraps. */
  #isLocked({ dataKey, identities }: Snapshot): boolean {
    return dataKey === undefined && this.#undeclaredKeys(identities).length > 0;
  }

  #hasNewCiphertext(before: Identities, after: Identities): boolean {
    const known = new Set(allKeys(before).map(({ secret }) => secret));
    return after.dataKey?.sealed !== before.dataKey?.sealed ||
      this.#undeclaredKeys(after).some(({ secret }) => !known.has(secret));
  }

  #undeclaredKeys(identities: Identities): AccessKey[] {
    return allKeys(identities).filter((key) =>
      !key.isDeclared || !this.declaredSecrets.has(key.id)
    );
  }

  #lockedError(): S3Error {
    return new S3Error("ServiceFailure", { message: this.#lockout });
  }

  async #write(copy: WorkingCopy, before: Snapshot): Promise<void> {
    const { etag, dataKey } = before;
    const { identities, json } = copy.freeze();
    const sizeBytes = json.reduce((sum, chunk) => sum + chunk.length, 0);
    const isUnchanged = sizeBytes === before.sizeBytes &&
      JSON.stringify(identities) === JSON.stringify(before.identities);
    if (isUnchanged) return;
    // Deactivating an access key adds a byte, and must succeed even at the size limit.
    const isGrowing = sizeBytes > before.sizeBytes + "false".length;
    if (isGrowing && sizeBytes > LIMITS.identitiesBytesMax) {
      throw new S3Error("LimitExceeded", { message: "There are too many users and policies." });
    }
    if (await this.#store.findBucket(SYSTEM_BUCKET) === undefined) {
      await this.#store.createBucket(SYSTEM_BUCKET, { owner: undefined, acl: "private" })
        .catch(ignoreCodes("BucketAlreadyExists"));
    }
    const written = await this.#store.put({
      ...TARGET,
      body: new HashedChunks(json, this.#md5.digest(json)),
      sizeHint: sizeBytes,
      finalize: () => ({
        headers: { "content-type": "application/json" },
        user: {},
        tags: {},
        acl: "private",
      }),
      condition: etag === undefined ? { ifAbsent: true } : { ifMatch: etag },
    });
    // Saves reading and parsing the object again, unless a concurrent read has already seen more.
    const hasSameKey = identities.dataKey?.sealed === before.identities.dataKey?.sealed;
    if (this.#known === before && hasSameKey) {
      this.#known = { etag: written.etag, sizeBytes, identities, dataKey };
      this.#spare = { of: this.#known, copy };
    }
  }
}

async function textOf(object: OpenObject): Promise<string> {
  using _open = object;
  return await new Response(object.body()).text();
}
