/** The servers, objects and waits that the benchmarks of copies and restores share. */

import { KiB } from "../../src/base/limits.ts";
import type { ReplicationOverview } from "../../src/copies/replication/reports.ts";
import type { TargetReport } from "../../src/copies/replication/sync/target_report.ts";
import type { Build } from "../harness/builds.ts";
import { untilStatus } from "../harness/client.ts";
import { makeBody, sendOnce } from "../harness/objects.ts";
import { type Draft, toPayload } from "../harness/requests.ts";
import { BUCKET, startZs3, type Subject } from "../harness/subject.ts";

const PAYLOAD = toPayload(makeBody(KiB));
/** The number of requests that are signed in advance. */
const BATCH = 5000;

/** Starts a build with the benchmark's bucket and without a log. */
export function startQuiet(
  { name, command }: Build,
  dir: string,
  ...flags: string[]
): Promise<Subject> {
  return startZs3(name, [...command, `--buckets=${BUCKET}`, "--log=off", ...flags], dir);
}

export function keyOf(index: number): string {
  return `${Math.floor(index / 1000)}/${index}`;
}

export function putOf(key: string): Draft {
  return { method: "PUT", path: `/${BUCKET}/${key}`, payload: PAYLOAD };
}

/**
 * Stores objects for a server in `dir`. The build writes them itself, so it can open the catalog.
 */
export async function fill(build: Build, dir: string, objects: number): Promise<void> {
  await using server = await startQuiet(build, dir, "--durability=relaxed");
  for (let first = 0; first < objects; first += BATCH) {
    const length = Math.min(BATCH, objects - first);
    await sendOnce(Array.from({ length }, (_, n) => putOf(keyOf(first + n))), server);
  }
  await server.stop();
}

/** Waits until nothing is left to copy, and throws if a copy fails. `sample` runs on each poll. */
export async function untilCurrent(
  source: Subject,
  sample = (): void => {},
): Promise<readonly TargetReport[]> {
  const isCurrent = ({ targets, serverTargets = [] }: ReplicationOverview): boolean => {
    sample();
    const failed = targets.find(({ state, failedObjects }) =>
      state === "down" || failedObjects > 0
    );
    if (failed !== undefined) throw new Error(`the copy failed: ${JSON.stringify(failed)}`);
    const all = [...targets, ...serverTargets];
    return all.length > 0 && all.every(({ state }) => state === "current");
  };
  // Each request for the whole status would open 1,000 files, and so slow the copy down.
  return (await untilStatus(source, isCurrent, "/_zs3/replication")).targets;
}

/** Returns rclone's name for the benchmark's bucket on a server. */
export function rcloneRemote(
  { url, credentials: { accessKey, secretKey } }: Pick<Subject, "url" | "credentials">,
): string {
  const keys = `access_key_id=${accessKey},secret_access_key=${secretKey}`;
  return `:s3,provider=Other,${keys},endpoint='${url}':${BUCKET}`;
}
