/**
 * Retains each access key's last use and last successful write. The times are stored in
 * `.index/key_uses.json` and not with the identities, because each update would wake the mirrors.
 * The nodes of a cluster merge each other's times, which therefore outlast the node that saw them.
 */

import type { AccessKey, Identities } from "../../api/access/identities/identities.ts";
import type { IdentityStore } from "../../api/access/identities/identity_store.ts";
import type { KeyPair } from "../../api/auth/keyring.ts";
import type { FindKeyUse, KeyUse } from "../../api/iam/actions/action.ts";
import { ADMINISTRATOR } from "../../api/s3/request_log.ts";
import { Background } from "../../base/async/background.ts";
import type { LoopTracker } from "../../base/async/run_record.ts";
import { type Timers, waitAtMost } from "../../base/async/timers.ts";
import { diskFiles } from "../../base/disk/files.ts";
import { type StateFile, stateFile } from "../../base/disk/state_file.ts";
import { unlessThrown } from "../../base/errors.ts";
import type { Exposition, Sample } from "../../base/metrics/exposition.ts";
import type { PeerUsage } from "../../cluster/members/peer_usage.ts";
import { exposeValues } from "./descriptions.ts";
import { findValidUse, type KeyUseList, mergeUses, parseUses } from "./key_use_table.ts";

const UPDATE_INTERVAL_MS = 60_000;
/** How far the stored time of a read may lag. A client that polls must not keep the disk awake. */
const READ_LAG_MS_MAX = 24 * 3_600_000;
/** The longest wait for a busy worker's latest requests. */
const COLLECT_MS_MAX = 500;

export interface KeyUsesOptions {
  readonly dataDir: string;
  readonly identities: Pick<IdentityStore, "known" | "current">;
  /** Returns the credentials of the configuration. */
  readonly listConfigured: () => readonly KeyPair[];
  /** The exchange with the other nodes. Undefined on a single server. */
  readonly peers: Pick<PeerUsage, "ownKeyUses" | "askKeyUses"> | undefined;
  /** Returns whether the server has joined its cluster and loaded its users. */
  readonly isStarted: () => boolean;
  /** Collects the uses of all threads, and passes them to `add`. */
  readonly collect: () => Promise<unknown>;
  readonly timers: Timers;
  readonly loops?: LoopTracker | undefined;
}

interface NamedKey extends Pick<AccessKey, "id" | "createdMs" | "isActive"> {
  readonly user: string;
}

export class KeyUses implements AsyncDisposable {
  readonly #options: KeyUsesOptions;
  readonly #file: StateFile;
  readonly #background: Background;
  readonly #uses: Map<string, KeyUse>;
  /** The contents of the file. */
  #saved: ReadonlyMap<string, KeyUse>;
  /** Whether this node has stored an object since the last save, so that its disk is awake. */
  #hasWritten = false;

  constructor(options: KeyUsesOptions) {
    const { dataDir, peers, timers, loops } = this.#options = options;
    this.#file = stateFile(diskFiles, dataDir, "key_uses.json");
    this.#saved = new Map(parseUses(unlessThrown(Error, () => this.#file.find())));
    this.#uses = new Map(this.#saved);
    if (peers !== undefined) {
      peers.ownKeyUses = async () => {
        await this.#collect();
        return JSON.stringify([...this.#uses]);
      };
    }
    // The status shows a failure, such as a full disk, and the next run tries again.
    this.#background = new Background(timers, () => {}, loops);
    this.#background.every("saving the uses of access keys", UPDATE_INTERVAL_MS, async () => {
      if (!options.isStarted()) return;
      await this.#exchange();
      if (this.#hasWritten || this.#lagsBy(READ_LAG_MS_MAX)) await this.#save();
    });
  }

  /** Adds the requests that this node has answered. */
  add(uses: KeyUseList): void {
    this.#hasWritten ||= uses.some(([, { wroteMs }]) => wroteMs !== undefined);
    this.#merge(uses);
  }

  /** Returns a lookup that includes the latest requests to every node that answers. */
  async read(): Promise<FindKeyUse> {
    await Promise.all([this.#collect(), this.#exchange()]);
    return (key) => this.#find(key);
  }

  /** Adds the times of the enabled access keys, so that disabling one also ends its alert. */
  expose(metrics: Exposition): void {
    const keys = this.#listKeys().filter(({ isActive }) => isActive);
    const samples = (field: "usedMs" | "wroteMs"): Sample[] =>
      keys.flatMap((key): Sample[] => {
        const ms = this.#find(key)?.[field];
        return ms === undefined ? [] : [[{ access_key: key.id, user: key.user }, ms / 1000]];
      });
    exposeValues(metrics, {
      zs3_access_key_last_use_time_seconds: samples("usedMs"),
      zs3_access_key_last_write_time_seconds: samples("wroteMs"),
    });
  }

  /** Saves the latest times. A failing disk does not prevent the stop. */
  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.#background[Symbol.asyncDispose](), this.#collect()]);
    if (this.#hasWritten || this.#lagsBy(0)) await this.#save().catch(() => {});
  }

  #find({ id, createdMs }: Pick<AccessKey, "id" | "createdMs">): KeyUse | undefined {
    return findValidUse(this.#uses.get(id), createdMs, this.#options.timers.now());
  }

  #merge(uses: KeyUseList): void {
    const nowMs = this.#options.timers.now();
    for (const [id, use] of uses) this.#uses.set(id, mergeUses(this.#uses.get(id), use, nowMs));
  }

  async #collect(): Promise<void> {
    const { timers, collect } = this.#options;
    // A worker that fails is logged where it is restarted.
    await waitAtMost(timers, COLLECT_MS_MAX, collect().catch(() => {}));
  }

  /** Merges the other nodes' times, and forgets the access keys that have been removed. */
  async #exchange(): Promise<void> {
    const { peers, identities } = this.#options;
    for (const text of await peers?.askKeyUses() ?? []) {
      this.#merge(parseUses(unlessThrown(SyntaxError, () => JSON.parse(text))));
    }
    if (this.#uses.size === 0) return;
    // Another node may have added or removed access keys. Without that list, nothing is forgotten.
    const snapshot = peers ? await identities.current().catch(() => undefined) : identities.known;
    if (snapshot?.etag === undefined) return;
    const ids = new Set(this.#listKeys().map(({ id }) => id));
    for (const id of this.#uses.keys()) if (!ids.has(id)) this.#uses.delete(id);
  }

  #listKeys(): NamedKey[] {
    const { identities, listConfigured } = this.#options;
    return listKeys(identities.known.identities, listConfigured());
  }

  #lagsBy(ms: number): boolean {
    return this.#uses.entries().some(([id, { usedMs }]) =>
      Math.abs(usedMs - (this.#saved.get(id)?.usedMs ?? -Infinity)) > ms
    );
  }

  async #save(): Promise<void> {
    const uses = new Map(this.#uses);
    this.#hasWritten = false;
    try {
      await this.#file.save([...uses]);
      this.#saved = uses;
    } catch (error) {
      this.#hasWritten = true;
      throw error;
    }
  }
}

/**
 * Lists the access keys with the user names of the other statistics, which hide the administrator.
 */
function listKeys(
  { users, serviceAccounts = [] }: Identities,
  configured: readonly KeyPair[],
): NamedKey[] {
  const parents = new Map([
    ...users.map(({ id, name }) => [id, name] as const),
    ...configured.map(({ accessKeyId: id, role }) =>
      [id, role === "admin" ? ADMINISTRATOR : id] as const
    ),
  ]);
  return [
    ...configured.map(({ accessKeyId: id }) => ({ id, createdMs: 0, isActive: true, user: "" })),
    ...users.flatMap(({ name, keys }) => keys.map((key) => ({ ...key, user: name }))),
    ...serviceAccounts.map((key) => ({ ...key, user: parents.get(key.parent.id) ?? "" })),
  ];
}
