/** The site that is a directory. It checks the mirror periodically, and copies the settings. */

import { type Bandwidth, scheduleOf } from "../../../base/bandwidth.ts";
import { TimeSlice } from "../../../base/async/concurrency.ts";
import { ReadRateLimiter } from "../../../base/async/read_rate_limiter.ts";
import { queryDevice } from "../../../base/disk/disk_queries.ts";
import { invalidArgument, S3Error } from "../../../base/errors.ts";
import { compose, markCommand } from "../../../base/marks.ts";
import type { Problem } from "../../../base/problem.ts";
import { SYSTEM_BUCKET } from "../../../store/names.ts";
import type { BucketInfo } from "../../../store/object_store.ts";
import { type Finding, VERIFIED } from "../../../jobs/finding.ts";
import { isUnreachable } from "../targets/check.ts";
import type { BucketTarget, Destination } from "../targets/destination.ts";
import { reasonOf } from "../sync/key_copier.ts";
import { recordLostBucket } from "../sync/lost_copies.ts";
import type { PastStorage } from "../past/past_storage.ts";
import { covers, type ServerTarget } from "../targets/server_target.ts";
import type {
  AcceptedSpec,
  Addition,
  OtherBuckets,
  ServerHealth,
  ServerSite,
  Site,
  SiteContext,
  SiteUsage,
} from "../targets/site.ts";
import { findConflict } from "../targets/site.ts";
import type { TargetSpec } from "../targets/target_store.ts";
import { Mirror, type MirrorOptions } from "./mirror.ts";
import { MirrorDestination } from "./mirror_destination.ts";
import { hasGrant } from "./mirror_identity.ts";
import type { BucketId } from "../../remote/marker.ts";
import { listReplaced, retireEarlierBuckets } from "./take_over_mirror.ts";

/** The interval of the checks, which bounds the lag of settings and users. */
const MIRROR_CHECK_MS = 1_000;

/** The services of a standalone server that mirrors need. */
export type Mirroring = Pick<
  MirrorOptions,
  "dataDir" | "folders" | "openStore" | "inWorker" | "diskAlertPercent"
>;

type MirrorContext = SiteContext & Mirroring & Pick<MirrorOptions, "isConfigured">;

export class MirrorSite implements ServerSite {
  readonly #context: MirrorContext;
  readonly #mirror: Mirror;
  /** The limiters by rate or timetable. Separately added buckets can have different limits. */
  readonly #rates = new Map<number | string, ReadRateLimiter>();
  /** The mirrored buckets, or undefined while no target uses the mirror. */
  #buckets: readonly string[] | undefined;
  /** The last check's outages by bucket. SYSTEM_BUCKET stands for the whole mirror. */
  #outages = new Map<string, string | undefined>();
  #server: ServerTarget | undefined;
  #bucketCount: number | undefined;
  #wake: (() => void) | undefined;

  constructor(path: string, context: MirrorContext) {
    const { store, targets } = context;
    const onEmpty = (bucket: string, wasWritten: boolean) =>
      recordLostBucket(store, targets, bucket, path, wasWritten);
    this.#context = context;
    this.#mirror = new Mirror({ ...context, path, onEmpty });
  }

  /** Requires the request that `zs3 replication add` leaves in the directory. */
  async accept(spec: TargetSpec, { replacesOwner }: Addition): Promise<AcceptedSpec> {
    const { path, disk } = this.#mirror;
    if (spec.accessKeyId || spec.secretKey || spec.region) {
      throw invalidArgument("The target must be an http or https URL if it has credentials.");
    }
    if (!await disk.directory.isRequested()) {
      const refusal = compose(
        "A directory can be added only in the setting replicate, or by running ",
        markCommand("zs3 replication add"),
        " on the server's machine. The server's user must be able to write " +
          "to it, so create the directory with that user as its owner.",
      );
      throw new S3Error("AccessDenied", refusal);
    }
    // A server that has just started must learn which mirrors it has.
    await this.#context.onChange();
    // A mirror that has targets is replaced only on request, because its disk may be unmounted.
    const isUsed = this.#buckets !== undefined && hasGrant(this.#context.dataDir, path);
    if (replacesOwner) {
      const { store, timers } = this.#context;
      await disk.rejoin((mirror) => retireEarlierBuckets(store, mirror, path, timers.now()));
    }
    // A full mirror is accepted, because a shorter --keep is the way to free it.
    if (!isUsed || replacesOwner) {
      await disk.identify().catch((error) =>
        findConflict(error) ? Promise.reject(error) : disk.create()
      );
    }
    await disk.identify();
    return {
      ...spec,
      // A mirror always copies deletions.
      rules: spec.rules.map((rule) => ({ ...rule, copiesDeletions: true })),
      capabilities: { hasTags: true, hasLock: true, hasEncryption: true, isLockDenied: false },
    };
  }

  /** Does nothing, because `update` starts the checks. */
  start(): Promise<void> {
    return Promise.resolve();
  }

  /** Names what `--take-over` would replace. */
  async previewTakeOver(): Promise<string[]> {
    const { disk } = this.#mirror;
    if (!await disk.directory.isRequested()) return [];
    return await disk.readIfDiverged((mirror) => listReplaced(this.#context.store, mirror)) ?? [];
  }

  /** Returns the mirror's buckets, if it has a state that this server has lost. */
  findDivergedBuckets(): Promise<readonly BucketInfo[] | undefined> {
    return this.#mirror.disk.readIfDiverged((mirror) => mirror.listBuckets());
  }

  open({ bucket, target }: BucketTarget, signal?: AbortSignal): Promise<Destination> {
    const { store } = this.#context;
    const mirror = this.#mirror;
    const rate = this.#rateOf(target);
    return Promise.resolve(new MirrorDestination({ store, bucket, mirror, rate, signal }));
  }

  /** Also deletes the buckets from the mirror that the server has deleted. */
  async update({ server, places, buckets }: SiteUsage): Promise<void> {
    this.#server = server;
    this.#buckets = server || places.length > 0 ? places.map(({ bucket }) => bucket) : undefined;
    // The next check reports a mirror that is down.
    const isDown = this.#outages.get(SYSTEM_BUCKET) !== undefined;
    const { background } = this.#context;
    this.#wake ??= background.every("mirror check", MIRROR_CHECK_MS, () => this.#check());
    this.#wake();
    if (!isDown) {
      await findOutage(this.#mirror.removeDeleted(new Set(buckets.map(({ name }) => name))));
    }
  }

  findProbe({ bucket }: BucketTarget): ReturnType<Site["findProbe"]> {
    const outage = this.#outages.get(SYSTEM_BUCKET) ?? this.#outages.get(bucket);
    return outage !== undefined || this.#outages.has(bucket) ? { outage } : undefined;
  }

  /** Returns whether the mirror is known to be on the file system of the bucket's own files. */
  async sharesFileSystem(bucket: string): Promise<boolean> {
    const { store, dataDir } = this.#context;
    const { device } = this.#mirror.disk;
    const path = store.index.tree?.findServedFolder(bucket)?.path ?? `${dataDir}/${bucket}`;
    return device !== undefined && device === await queryDevice(path);
  }

  /** Always permits writes, because every file operation checks the mirror's identity. */
  async findHealth(server: ServerTarget, buckets?: readonly BucketInfo[]): Promise<ServerHealth> {
    const covered = buckets?.filter((bucket) => covers(server, bucket));
    const isSaved = covered !== undefined && await this.#mirror.isSaved(covered);
    const outage = this.#outages.get(SYSTEM_BUCKET);
    return {
      mayWrite: true,
      conflict: this.#mirror.disk.conflict,
      outage,
      savedMs: undefined,
      isSaved,
    };
  }

  confirmHealth(server: ServerTarget): Promise<ServerHealth> {
    return this.findHealth(server);
  }

  async verifyState(): Promise<Finding> {
    try {
      await this.#mirror.disk.identify();
      const reason = await this.#mirror.verifyServer(this.#buckets ?? []);
      return reason === undefined ? VERIFIED : { kind: "different", reason };
    } catch (error) {
      return { kind: isUnreachable(error) ? "unverified" : "different", reason: reasonOf(error) };
    }
  }

  async listDeleted(): Promise<BucketId[]> {
    const { disk } = this.#mirror;
    await disk.identify();
    const deleted: BucketId[] = [];
    for (const bucket of await disk.directory.listPasts()) {
      const present = await this.#context.store.findBucket(bucket.name);
      if (present?.createdMs !== bucket.createdMs) deleted.push(bucket);
    }
    return deleted;
  }

  /** Does nothing, because `listDeleted` reads the mirror itself. */
  forget(): Promise<void> {
    return Promise.resolve();
  }

  /** Returns a problem if the mirror's disk hangs or is nearly full. */
  findDiskProblem(): Problem | undefined {
    return this.#mirror.disk.findProblem();
  }

  usePast<T>(bucket: BucketId, work: (storage: PastStorage) => Promise<T>): Promise<T> {
    const rate = this.#rateOf(this.#server);
    const pace = rate && ((bytes: number) => rate.spend(bytes, this.#context.background.signal));
    return this.#mirror.disk.use(async (mirror) => work(await mirror.openPast(bucket, pace)));
  }

  async findOthers(counted: readonly BucketId[]): Promise<OtherBuckets> {
    const { disk } = this.#mirror;
    await disk.identify();
    const names = new Set(counted.map(({ name }) => name));
    const bytes = await disk.directory.measureOthers(names);
    if (bytes === undefined) return { buckets: [], bytes: 0 };
    const copied = await disk.use((mirror) => mirror.listCopiedBuckets());
    return { buckets: copied.filter(({ name }) => !names.has(name)), bytes };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#mirror.disk[Symbol.asyncDispose]();
  }

  #rateOf(bandwidth: Bandwidth = {}): ReadRateLimiter | undefined {
    const { bytesPerSecond, timetable } = bandwidth;
    const { timers } = this.#context;
    if (!bytesPerSecond) return undefined;
    return this.#rates.getOrInsertComputed(timetable ?? bytesPerSecond, () => {
      const limitAt = scheduleOf(bandwidth);
      return new ReadRateLimiter(() => limitAt(timers.now()), timers);
    });
  }

  async #check(): Promise<void> {
    const { store, background, onChange } = this.#context;
    if (this.#buckets === undefined) return this.#outages.clear();
    // A bucket that was created or deleted reaches the mirror without waiting for the job.
    const known = store.knownBucketCount();
    if (known !== (this.#bucketCount ?? known)) background.run("mirror buckets", onChange);
    this.#bucketCount = known;
    this.#outages = await checkMirror(this.#mirror, this.#buckets);
  }
}

async function checkMirror(
  mirror: Mirror,
  buckets: readonly string[],
): Promise<Map<string, string | undefined>> {
  const outage = await findOutage(mirror.disk.ping().then(() => mirror.syncServer(buckets)));
  const outages = new Map([[SYSTEM_BUCKET, outage]]);
  const turn = new TimeSlice();
  for (const bucket of outage === undefined ? buckets : []) {
    if (turn.isOver) await turn.rest();
    outages.set(bucket, await findOutage(mirror.syncBucket(bucket)));
  }
  return outages;
}

function findOutage(work: Promise<unknown>): Promise<string | undefined> {
  return work.then(() => undefined, reasonOf);
}
