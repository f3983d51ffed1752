/**
 * Finds the retentions that were computed from a wrong clock. They are named, and never changed.
 */

import { acceptCommand } from "../../base/answer.ts";
import { compose, markTime } from "../../base/marks.ts";
import { advise, type Problem } from "../../base/problem.ts";
import { count } from "../../base/quantities.ts";
import { allVersions } from "../../store/all_versions.ts";
import type { ObjectStore } from "../../store/object_store.ts";
import { findDefaultRetention } from "../../store/rules/object_lock.ts";
import type { Pass } from "../scheduler.ts";
import type { Span } from "./clock_sequence.ts";

/** The versions of one bucket that have a retention and a wrong date. */
export interface MisdatedLocks {
  readonly bucket: string;
  readonly versions: number;
  /** The key of one such version, and the end of its retention. */
  readonly key: string;
  readonly untilMs: number;
}

/** Lists the buckets that have Object Lock. Returns undefined unless all of them were read. */
export async function findMisdatedLocks(
  store: ObjectStore,
  spans: readonly Span[],
  { listBuckets, signal }: Pick<Pass, "listBuckets" | "signal">,
): Promise<MisdatedLocks[] | undefined> {
  const found = new Map<string, MisdatedLocks>();
  const buckets = (await listBuckets()).filter((it) => findDefaultRetention(it) !== undefined);
  if (buckets.some(({ isMissing }) => isMissing)) return undefined;
  for (const info of buckets) {
    for await (const versions of allVersions(store, info.name, { skipsHashing: true })) {
      if (signal.aborted) return undefined;
      for (const version of versions) {
        if (version.kind === "marker") continue;
        const { bucket, key, modifiedMs: ms, meta } = version.object;
        const untilMs = meta.lock?.retention?.untilMs;
        if (untilMs === undefined) continue;
        if (!spans.some((span) => ms >= span.fromMs && ms <= span.untilMs)) continue;
        const first = found.get(bucket) ?? { bucket, key, untilMs, versions: 0 };
        found.set(bucket, { ...first, versions: first.versions + 1 });
      }
    }
  }
  return [...found.values()];
}

export function describeLocks({ bucket, versions, key, untilMs }: MisdatedLocks): Problem {
  return {
    kind: "misdated-locks",
    subject: bucket,
    ...compose(
      `the retention of ${count(versions, "version")} in ${bucket} may have been set ` +
        `under a wrong clock, such as that of ${JSON.stringify(key)}, until `,
      markTime(untilMs),
    ),
    actions: advise(
      "Check these dates. They are right if a virtual machine was only paused for over a day",
      "If retentions end too early, extend them with PutObjectRetention",
      ["Then run", acceptCommand("misdated-locks", bucket)],
    ),
  };
}
