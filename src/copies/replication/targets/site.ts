/**
 * Defines the object that exists once for each target URL, however many buckets are copied there.
 * It owns the URL's health, its bandwidth limit, and the copy of the users and settings.
 */

import type { Background } from "../../../base/async/background.ts";
import type { Timers } from "../../../base/async/timers.ts";
import type { Log } from "../../../base/log.ts";
import type { BucketInfo } from "../../../store/object_store.ts";
import type { Store } from "../../../store/store.ts";
import type { Capabilities } from "../../remote/capabilities.ts";
import type { Finding } from "../../../jobs/finding.ts";
import type { BucketTarget, Destination } from "./destination.ts";
import type { PastStorage } from "../past/past_storage.ts";
import type { StateSecrets } from "../format/server_state.ts";
import type { ServerTarget } from "./server_target.ts";
import type { ServerTargetStore } from "./server_target_store.ts";
import type { CredentialCipher, TargetSpec, TargetStore } from "./target_store.ts";
import type { Holds } from "./holds.ts";
import { RemoteError } from "../../remote/remote_error.ts";
import type { BucketId } from "../../remote/marker.ts";

/** The code of the RemoteError for a copy that another server, or a lost one, has written. */
export const FOREIGN_COPY = "ForeignCopy";
/**
 * The code for this server's own mirror, if the data directory no longer has the mirror's state.
 */
export const DIVERGED_COPY = "DivergedCopy";

/** The reason why the operator must choose between restoring a copy and taking it over. */
export type Conflict = typeof FOREIGN_COPY | typeof DIVERGED_COPY;

export function findConflict(error: unknown): Conflict | undefined {
  const code = error instanceof RemoteError ? error.code : undefined;
  return code === FOREIGN_COPY || code === DIVERGED_COPY ? code : undefined;
}

export interface Site {
  /** Checks and prepares the URL, and returns the target to store. Throws if it is unusable. */
  accept(spec: TargetSpec, addition: Addition): Promise<AcceptedSpec>;
  /** Opens a destination that the caller must dispose of. Throws if credentials are unreadable. */
  open(place: BucketTarget, signal?: AbortSignal): Promise<Destination>;
  /** Adopts the targets that use the URL now, if any, and starts due checks in the background. */
  update(usage: SiteUsage): Promise<void> | void;
  /** Returns the result of the last check that concerns this bucket, if there was a recent one. */
  findProbe(place: BucketTarget): { readonly outage: string | undefined } | undefined;
}

/** A site that can hold a whole server, and keep a past. */
export interface ServerSite extends Site, AsyncDisposable {
  /** Reads the users and settings back. If they are not the present ones, they are saved again. */
  verifyState(): Promise<Finding>;
  /** `buckets` is needed only for `isSaved`. */
  findHealth(server: ServerTarget, buckets?: readonly BucketInfo[]): Promise<ServerHealth>;
  /** Works like `findHealth`, but first looks for another owner unless this node has done so. */
  confirmHealth(server: ServerTarget): Promise<ServerHealth>;
  /** Returns the deleted buckets whose past has not expired yet. */
  listDeleted(): Promise<BucketId[]>;
  /** Stops listing a deleted bucket of which nothing is left. */
  forget(bucket: BucketId): Promise<void>;
  /** Gives `work` the past of a bucket, which need not exist any more. */
  usePast<T>(bucket: BucketId, work: (storage: PastStorage) => Promise<T>): Promise<T>;
  /** Returns the buckets on the target that are not `counted`, and the size of everything else. */
  findOthers(counted: readonly BucketId[]): Promise<OtherBuckets>;
  /** Makes the first check of a target that was just added. Any node may call this. */
  start(server: ServerTarget): Promise<void>;
}

export interface OtherBuckets {
  readonly buckets: readonly BucketId[];
  /** The total size, which includes the objects that belong to no bucket. */
  readonly bytes: number;
}

export interface ServerHealth {
  /** Whether this server is known to own the target. */
  readonly mayWrite: boolean;
  /** Whether this cluster may be a copy of the owner, and must pause all targets and webhooks. */
  readonly pausesAll?: boolean;
  readonly conflict?: Conflict | undefined;
  readonly outage: string | undefined;
  readonly savedMs: number | undefined;
  /** Whether the target has the present settings and users. */
  readonly isSaved: boolean;
}

export interface SiteUsage {
  readonly server: ServerTarget | undefined;
  /** The active targets at this URL, including those that are derived from `server`. */
  readonly places: readonly BucketTarget[];
  /** All buckets of the server. */
  readonly buckets: readonly BucketInfo[];
}

export interface Addition {
  /** The buckets that will be copied. */
  readonly buckets: readonly BucketInfo[];
  /** Whether the target exists already, and is being added again. */
  readonly isKnown: boolean;
  /** Whether this server may replace another one as the owner of the copy, as in --take-over. */
  readonly replacesOwner?: boolean;
}

export type AcceptedSpec = TargetSpec & { readonly capabilities: Capabilities };

/** The services that all sites share. */
export interface SiteContext {
  readonly store: Store<unknown>;
  readonly cipher: CredentialCipher;
  readonly secrets: StateSecrets;
  readonly targets: TargetStore;
  readonly serverTargets: ServerTargetStore;
  readonly background: Background;
  readonly holds: Holds;
  readonly timers: Timers;
  readonly log: Log;
  /** Selects the buckets that this node is responsible for. */
  readonly isOwn: (bucket: string) => boolean;
  /** Whether no other node reads the results of the checks. */
  readonly isAlone: boolean;
  /** The data directory of a single server. Absent in a cluster. */
  readonly mirroring?: { readonly dataDir: string };
  /** Called when a site has noticed a change that the replicators must follow. */
  readonly onChange: () => Promise<void>;
}
