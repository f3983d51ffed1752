/** Turns a feature into two rows, for a small and a large input. */

import { KiB, MiB } from "../../src/base/limits.ts";
import { formatNumber } from "../harness/tables.ts";
import type { Operation } from "./operation.ts";
import type { Session } from "./session.ts";

type Pair<T> = readonly [small: T, large: T];

export interface Feature
  extends Omit<Operation, "title" | "count" | "reference" | "tenth" | "prepare"> {
  title(size: number): string;
  /** The nominal sizes, in bytes or items. Where MinIO lacks the feature, they differ tenfold. */
  readonly sizes: Pair<number>;
  readonly counts: Pair<number>;
  /** The plain operation for both sizes, or one for each, if MinIO lacks the feature. */
  readonly reference?: string | Pair<string>;
  prepare(session: Session, size: number): ReturnType<Operation["prepare"]>;
}

export const UPLOAD_SIZES = { sizes: [KiB, 8 * MiB], counts: [500, 20] } as const;
export const READ_SIZES = { sizes: [KiB, 8 * MiB], counts: [1500, 60], isRead: true } as const;

export function atTwoSizes({ sizes, counts, reference, ...feature }: Feature): Operation[] {
  const names = namesOf(feature.name);
  return ([0, 1] as const).map((at) => ({
    ...feature,
    name: names[at],
    title: feature.title(sizes[at]),
    count: counts[at],
    ...reference && { reference: typeof reference === "string" ? reference : reference[at] },
    ...sizes[at] === 10 * sizes[0] && { tenth: names[0] },
    prepare: (session) => feature.prepare(session, sizes[at]),
  }));
}

/** Returns the names of a feature's rows. */
export function namesOf(feature: string): Pair<string> {
  return [`${feature}-small`, `${feature}-large`];
}

export function formatSize(bytes: number): string {
  return bytes % MiB === 0 ? `${bytes / MiB} MiB` : `${formatNumber(bytes / KiB)} KiB`;
}
