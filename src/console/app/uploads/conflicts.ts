/**
 * Protects existing objects from uploads. Every write is conditional, and the user
 * decides what happens when its key is taken.
 */

import type { RequestHeaders } from "../api/client.ts";
import { type ObjectDetails, readDetails } from "../api/object_details.ts";
import { hasCode } from "../api/server_error.ts";
import { Store } from "../parts/store.ts";
import { findVersionLoss, readConsequences } from "../api/in_force.ts";

export type Resolution = "replace" | "skip" | "keepBoth";

/** The writes that one user action started. */
export interface Batch {
  /** The resolution that the user chose for all conflicts of the batch. */
  resolution?: Resolution;
  readonly hasSeveral: boolean;
  /** The conflicts with noncurrent versions, to which `resolution` does not apply. */
  versionConflicts?: Batch;
  /** Whether the server has said that no write in the bucket can destroy a noncurrent version. */
  keepsVersions?: boolean;
}

export interface Conflict {
  readonly batch: Batch;
  readonly key: string;
  /** The existing object, or undefined if the user may not read it. */
  readonly existing: ObjectDetails | undefined;
  /** Whether versioning covers the key, or undefined if the setting cannot be read. */
  readonly isVersioned: boolean | undefined;
  /** The warnings, if the conflict is with a noncurrent version. */
  readonly losses?: readonly string[];
  readonly resolve: (resolution: Resolution) => void;
}

/** The conflicts that wait for the user's decision. */
export const conflicts = new Store<readonly Conflict[]>([]);

const IF_ABSENT = { "if-none-match": "*" };
/** The limit on numbered names, and on objects that other clients replace during one write. */
const ATTEMPTS_MAX = 100;

/** The key of one write. It remembers the user's decision, so that a paused upload can resume. */
export class Destination {
  readonly bucket: string;
  readonly #batch: Batch;
  readonly #wantedKey: string;
  #copyNumber = 1;
  /** The key whose noncurrent version the user has agreed to lose. */
  #sacrificedKey: string | undefined;
  #condition: RequestHeaders = IF_ABSENT;

  constructor(batch: Batch, bucket: string, key: string) {
    this.#batch = batch;
    this.bucket = bucket;
    this.#wantedKey = key;
  }

  /** The key, such as "a.txt", or "a (2).txt" if the user keeps both objects. */
  get key(): string {
    if (this.#copyNumber === 1) return this.#wantedKey;
    const suffix = ` (${this.#copyNumber})`;
    return this.#wantedKey.replace(/(?:(?<=[^/])\.[^./]+)?$/, (extension) => suffix + extension);
  }

  /** Calls `send` until its condition holds. Returns false if the user skips the write. */
  async write(
    signal: AbortSignal,
    send: (key: string, condition: RequestHeaders) => Promise<void>,
  ): Promise<boolean> {
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const resolution = await this.#resolveVersionLoss(signal);
      if (resolution === "skip") return false;
      if (resolution === "keepBoth") {
        this.#takeNextName();
        continue;
      }
      try {
        await send(this.key, this.#condition);
        return true;
      } catch (error) {
        if (hasCode(error, "NoSuchKey") && "if-match" in this.#condition) {
          this.#condition = IF_ABSENT; // The object to replace has been deleted.
        } else if (!hasCode(error, "PreconditionFailed")) throw error;
        else if (!await this.#resolve(signal)) return false;
      }
    }
    throw new Error(`The name was taken in ${ATTEMPTS_MAX} attempts. Choose another name.`);
  }

  /** Chooses the next key or condition after a conflict. Returns false to skip the write. */
  async #resolve(signal: AbortSignal): Promise<boolean> {
    const { key } = this;
    const batch = this.#batch;
    let resolution = this.#copyNumber > 1 ? "keepBoth" : batch.resolution;
    if (resolution === undefined || resolution === "replace") {
      let existing: ObjectDetails | undefined;
      try {
        existing = await readDetails(this.bucket, { key });
      } catch (error) {
        if (!hasCode(error, "403", "404", "400")) throw error;
        this.#condition = IF_ABSENT;
        if (hasCode(error, "404")) return true;
      }
      const isVersioned = batch.resolution === undefined ? await this.#isVersioned() : undefined;
      resolution = batch.resolution ?? await ask({ batch, key, existing, isVersioned }, signal);
      if (resolution === "replace" && isVersioned && !await this.#isVersioned()) {
        // The answer relied on versioning, so the next attempt asks again.
        delete batch.resolution;
        return true;
      }
      // Replaces only the object that the user was asked about.
      if (resolution === "replace") this.#condition = existing ? { "if-match": existing.etag } : {};
    }
    if (resolution === "keepBoth") this.#takeNextName();
    return resolution !== "skip";
  }

  /** Asks before the write destroys a noncurrent version, which no condition of S3 protects. */
  async #resolveVersionLoss(signal: AbortSignal): Promise<Resolution | undefined> {
    const { key } = this;
    if (this.#batch.keepsVersions || key === this.#sacrificedKey) return undefined;
    // The key of a folder's marker would name the whole folder.
    const losses = key.endsWith("/") ? [] : await findVersionLoss(this.bucket, [key]);
    if (losses === undefined) this.#batch.keepsVersions = true;
    if (!losses?.length) return undefined;
    const batch = this.#batch.versionConflicts ??= { hasSeveral: this.#batch.hasSeveral };
    const resolution = batch.resolution ??
      await ask({ batch, key, existing: undefined, isVersioned: false, losses }, signal);
    if (resolution === "replace") this.#sacrificedKey = key;
    return resolution;
  }

  /** Returns whether versioning covers every key to which the user's answer can apply. */
  #isVersioned(): Promise<boolean | undefined> {
    const keys = [this.#batch.hasSeveral ? "" : this.key];
    return readConsequences({ action: "delete", bucket: this.bucket, keys })
      .then(({ isVersioned }) => isVersioned, () => undefined);
  }

  #takeNextName(): void {
    this.#copyNumber++;
    this.#condition = IF_ABSENT;
  }
}

/** Resolves a conflict, or all present and future conflicts of its batch. */
export function decide(conflict: Conflict, resolution: Resolution, isForAll: boolean): void {
  if (isForAll) conflict.batch.resolution = resolution;
  for (const other of conflicts.value) {
    if (other === conflict || other.batch.resolution !== undefined) other.resolve(resolution);
  }
}

async function ask(question: Omit<Conflict, "resolve">, signal: AbortSignal): Promise<Resolution> {
  signal.throwIfAborted();
  const { promise, resolve, reject } = Promise.withResolvers<Resolution>();
  const conflict = { ...question, resolve };
  const abort = () => reject(signal.reason);
  signal.addEventListener("abort", abort);
  conflicts.change((all) => [...all, conflict]);
  try {
    return await promise;
  } finally {
    signal.removeEventListener("abort", abort);
    conflicts.change((all) => all.filter((other) => other !== conflict));
  }
}
