/** Keeps a bucket from expiring by age while one of its targets disagrees about the time. */

import { S3Error } from "../../../base/errors.ts";
import { advise, type Problem } from "../../../base/problem.ts";
import { formatDuration } from "../../../base/quantities.ts";
import { isActive, isDirectory, targetsOf } from "../../../store/rules/replication_targets.ts";
import {
  disputesClock,
  findSkewMs,
  hasClockStepped,
  readClockOrigin,
} from "../../remote/remote_clocks.ts";
import { RemoteError } from "../../remote/remote_error.ts";
import type { Sites, SitesOptions } from "../sites.ts";
import type { BucketTarget } from "../targets/destination.ts";

export interface TargetClocksOptions extends Pick<SitesOptions, "store" | "timers"> {
  readonly sites: Pick<Sites, "open">;
}

interface Comparison {
  readonly elapsedMs: number;
  readonly originMs: number;
  readonly done: Promise<void>;
}

const COMPARISON_TIMEOUT_MS = 5_000;
/** The interval for asking a server. Its probes and copies notice a difference in between. */
const COMPARISON_INTERVAL_MS = 3_600_000;

export class TargetClocks {
  readonly #options: TargetClocksOptions;
  /** The latest comparison with each origin. */
  readonly #comparisons = new Map<string, Comparison>();

  constructor(options: TargetClocksOptions) {
    this.#options = options;
  }

  /**
   * Asks each target that has not been asked since the clock was last set. Returns a function that
   * tells whether any of them disputes the clock. A target that is down disputes nothing.
   */
  async compare(bucket: string): Promise<() => boolean> {
    const { store } = this.#options;
    const settings = store.knownSettings(bucket) ?? (await store.findBucket(bucket))?.settings;
    const targets = targetsOf(settings).filter((it) => isActive(it) && !isDirectory(it));
    await Promise.all(targets.map((target) => this.#compareWith({ bucket, target })));
    const origins = targets.map(({ url }) => new URL(url).origin);
    return () => origins.some(disputesClock);
  }

  #compareWith(place: BucketTarget): Promise<void> {
    const { origin } = new URL(place.target.url);
    const elapsedMs = this.#options.timers.elapsed();
    const last = this.#comparisons.get(origin);
    const isRecent = last !== undefined && elapsedMs - last.elapsedMs < COMPARISON_INTERVAL_MS;
    if (isRecent && !hasClockStepped(last.originMs)) return last.done;
    const done = this.#ping(place);
    this.#comparisons.set(origin, { elapsedMs, originMs: readClockOrigin(), done });
    return done;
  }

  async #ping(place: BucketTarget): Promise<void> {
    try {
      using destination = await this.#options.sites.open(place);
      await destination.within(COMPARISON_TIMEOUT_MS, destination.ping({ isSingleAttempt: true }));
    } catch (error) {
      if (!(error instanceof RemoteError || error instanceof S3Error)) throw error;
    }
  }
}

/** Returns one problem for each server that disputes the clock, among the targets' URLs. */
export function listSkewProblems(targets: readonly { readonly url: string }[]): Problem[] {
  const remote = targets.filter((target) => !isDirectory(target));
  const origins = new Set(remote.flatMap(({ url }) => URL.parse(url)?.origin ?? []));
  return [...origins].filter(disputesClock).map((origin) => {
    const leadMs = findSkewMs(origin);
    if (leadMs === undefined) return describeCertificate(origin);
    const skew = formatDuration(Math.round(Math.abs(leadMs) / 60_000) * 60_000);
    return {
      kind: "target-clock",
      subject: origin,
      message: `this server's clock is ${skew} ${leadMs > 0 ? "behind" : "ahead of"} that of ` +
        `${origin}, so nothing expires by age in the buckets that are copied there`,
      actions: advise("Set the clock that is wrong, and keep both synchronized with NTP"),
    };
  });
}

/** An expired certificate looks like a clock that is ahead, which would expire objects early. */
function describeCertificate(origin: string): Problem {
  return {
    kind: "target-clock",
    subject: origin,
    title: "A target's certificate or this server's clock is wrong",
    safety: "Nothing in the copied buckets expires by age until the target can be reached",
    message:
      `the certificate of ${origin} was not valid at this server's time, so nothing expires by age in the buckets that are copied there`,
    actions: advise("Check this server's clock", "If it is right, renew the target's certificate"),
  };
}
