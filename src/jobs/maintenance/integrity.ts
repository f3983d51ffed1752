/** Defines what the scrub and the repair job need from a running engine, and what they report. */

import type { StoredObject } from "../../store/model.ts";
import type { KeyAddress, ObjectInfo } from "../../store/object_store.ts";
import type { AccountReport } from "../account.ts";
import type { CheckPoint, CheckWatch } from "./check.ts";
import type { DamagedObjects, ObjectIdentity } from "../../store/damaged_objects.ts";

export interface Integrity<Blob = unknown> {
  readonly damaged: DamagedObjects;
  /** Runs the engine's `zs3 check` on the live store, and reports only lost or damaged data. */
  check(watch: CheckWatch, from: CheckPoint | undefined): Promise<unknown>;
  /**
   * Adds the objects that use lost blocks to `damaged`. Returns whether a lost block has been found
   * since the last call.
   */
  traceLostBlocks?(pace: CheckWatch["pace"]): Promise<boolean>;
  /** Hashes the files that were added by hand. Only a standalone store has such files. */
  readonly hashing?: { readonly backlog: number; run(pace: CheckWatch["pace"]): Promise<void> };
  /** The files in served folders, which only the operator may decide to replace. */
  readonly servedFiles?: {
    /** Returns the object's file if it is a current version in such a folder. It reads no file. */
    find(object: ObjectIdentity): ServedFile | undefined;
    /** Makes the file's bytes the object's content. Returns false if either has changed. */
    accept(target: KeyAddress): Promise<boolean>;
  };
  /** Drops a cached body, which would hide the state of the bytes on disk. */
  uncache?(target: KeyAddress): void;
  /**
   * Restores this node's copy of the object from its peers, and returns whether a peer's bytes were
   * used. `aside` receives the damaged bytes.
   */
  repairFromPeers?(object: ObjectInfo, aside: () => string): Promise<boolean>;
  /** Preserves the damaged bytes of an object at the path that `aside` creates. */
  keepAside(object: StoredObject<Blob>, aside: () => string): Promise<void>;
}

export interface ServedFile {
  readonly path: string;
  readonly isReadOnly: boolean;
}

/** The state of this server's scrub, not of its whole cluster. Times are in ISO 8601. */
export interface ScrubStatus {
  /** The pass in progress. `percent` is an estimate. */
  readonly running: (PassStatus & { readonly percent: number }) | null;
  readonly lastPass: (PassStatus & { readonly ended: string }) | null;
  /** The time of the next pass, or null if one is running or none is scheduled. */
  readonly nextPass: string | null;
  /** The number of objects that are damaged now. */
  readonly damagedCount: number;
  /** The first `LIMITS.damagedObjectsShownMax` of those objects. */
  readonly damaged: readonly DamagedStatus[];
  /** The number of objects that were repaired since the server started. */
  readonly repairedCount: number;
}

export interface PassStatus {
  readonly started: string;
  readonly bytes: number;
  /** The number of damaged or unreadable items that the pass found, including repaired ones. */
  readonly found: number;
  /**
   * The outcome of the items so far, with the first that were not verified. Damage counts as failed
   * even if it was repaired later. It is null for a pass of release 0.3.0.
   */
  readonly account: AccountReport | null;
}

export interface DamagedStatus extends KeyAddress {
  readonly versionId: string | null;
  readonly found: string;
  readonly reason: string;
  /** The reason why the latest repair failed, or null before the first attempt. */
  readonly repairError: string | null;
}
