/** Applies a seeded random sequence of steps to a real MinIO. */

import type { SeededRandom } from "../../support/seed.ts";
import { send } from "../minio_data_set.ts";

export const BUCKETS = ["plain", "history", "locked"];
export const KEY_NAME = "volume-key";

export interface Run {
  readonly url: string;
  readonly random: SeededRandom;
  /** A directory for temporary files. */
  readonly dir: string;
}

type Step = (run: Run) => Promise<{ readonly status: number; readonly text: string }>;
export type Steps = Readonly<Record<string, readonly [weight: number, step: Step]>>;

/**
 * Runs about `rounds` times each step's weight. Throws if MinIO has refused every attempt of some
 * step, because the test would then no longer cover it.
 */
export async function runSteps(run: Run, steps: Steps, rounds: number): Promise<void> {
  await send(run.url, "PUT", "/plain");
  await send(run.url, "PUT", "/history");
  await send(run.url, "PUT", "/locked", {
    headers: { "x-amz-bucket-object-lock-enabled": "true" },
  });
  const names = Object.entries(steps).flatMap(([name, [weight]]) => Array(weight).fill(name));
  const pending = new Set(names);
  const refusals = new Map<string, string>();
  for (let count = 0; count < rounds * names.length || pending.size > 0; count++) {
    const isExtra = count >= rounds * names.length;
    if (count > (rounds + 20) * names.length) {
      throw new Error([...pending].map((name) => `${name}: ${refusals.get(name)}`).join("\n"));
    }
    const name = run.random.pick(isExtra && count % 2 === 0 ? [...pending] : names);
    const { status, text } = await steps[name][1](run);
    if (status < 300) pending.delete(name);
    else refusals.set(name, text);
  }
}
