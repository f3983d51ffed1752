/** Words the outage of a mirror whose directory is empty or missing, as after unplugging a disk. */

import type { Action } from "../../../base/problem.ts";
import { shell } from "../../../base/shell.ts";

/** Returns the reason of the outage, which logs and scripts get as one sentence. */
export function describeAbsentMirror(path: string): string {
  return `${path} does not hold the mirror: mount its disk, or allow a new mirror ` +
    shell`there with zs3 replication add --all --take-over --to=${path} ` +
    "(for the mirror of one bucket, name the bucket instead of --all)";
}

/** Returns undefined for any other reason. `scope` is a bucket, or `--all` for the whole server. */
export function explainAbsentMirror(
  path: string,
  scope: string,
  reason: string,
): { cause: string; actions: Action[] } | undefined {
  if (reason !== describeAbsentMirror(path)) return undefined;
  return {
    cause: `${path} does not hold the mirror`,
    actions: [
      { label: "Mount the mirror's disk, and zs3 continues by itself" },
      {
        label: "If the mirror is gone for good, start a new one in that directory",
        command: shell`zs3 replication add ${scope} --take-over --to=${path}`,
      },
    ],
  };
}
