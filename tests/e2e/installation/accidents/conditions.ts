/** Combines the accidents with the conditions under which they happen. */

import { SeededRandom } from "../../../support/seed.ts";
import { ACCIDENTS, CHORES } from "./accidents.ts";
import { PLACES } from "./home.ts";

export interface Conditions {
  /** The name of an accident. Without one, `chore` names a chore. */
  readonly accident?: string;
  readonly chore?: string;
  readonly place: string;
  readonly protection: string;
  /** With "around", the server is stopped while the accident happens. */
  readonly restart: "never" | "before" | "during" | "after" | "around";
  readonly isSlow: boolean;
  /** Whether a client lists the files. Otherwise they arrive after the server's first scan. */
  readonly isListed: boolean;
  readonly hasCreationTimes: boolean;
}

export const USUAL = {
  place: "a served folder",
  protection: "a mirror",
  restart: "never",
  isSlow: false,
  isListed: true,
  hasCreationTimes: true,
} as const;

const EVENTS = [
  ...Object.keys(ACCIDENTS).map((accident) => ({ accident })),
  ...Object.keys(CHORES).map((chore) => ({ chore })),
];
const AXES = {
  place: PLACES,
  protection: [
    "a mirror",
    "a backup",
    "a cramped backup",
    "a mirror and a backup",
    "versioning",
    "versioning and a mirror",
    "versioning and a backup",
  ],
  restart: ["never", "before", "during", "after", "around"],
  isSlow: [false, true],
  isListed: [true, false],
};
const CANDIDATES = 5000;

export function drawConditions(random: SeededRandom): Conditions {
  for (;;) {
    const drawn = Object.entries(AXES).map(([axis, values]) => [axis, random.pick(values)]);
    const conditions = { ...random.pick(EVENTS), ...Object.fromEntries(drawn) };
    if (isPossible(conditions)) return { ...conditions, hasCreationTimes: true };
  }
}

/** Returns trials that together have every possible pair of two values. */
export function coverPairs(): Conditions[] {
  const random = new SeededRandom(1);
  const candidates = Array.from({ length: CANDIDATES }, () => drawConditions(random))
    .map((conditions) => ({ conditions, pairs: pairsOf(conditions) }));
  const open = new Set(candidates.flatMap(({ pairs }) => pairs));
  const gainOf = ({ pairs }) => pairs.filter((pair) => open.has(pair)).length;
  const chosen = [];
  while (open.size > 0) {
    const best = candidates.reduce((a, b) => gainOf(b) > gainOf(a) ? b : a);
    for (const pair of best.pairs) open.delete(pair);
    chosen.push(best.conditions);
  }
  return chosen;
}

export function describe(it: Conditions): string {
  return [
    it.accident ?? `a harmless ${it.chore}`,
    `${it.place} with ${it.protection}`,
    it.isSlow && "slowly",
    it.restart !== "never" && `a restart ${it.restart} it`,
    !it.isListed && "never listed",
    !it.hasCreationTimes && "no creation times",
  ].filter(Boolean).join(", ");
}

function isPossible({ accident, place, protection }: Conditions): boolean {
  const { places = PLACES, isPartial, disk, reaction } = ACCIDENTS[accident] ?? {};
  if (!places.includes(place)) return false;
  if (!protection.includes("cramped")) return true;
  // Such a backup shares the fate of the disk, and its links follow an edit in place.
  const hasRoomBeside = place === "a served folder" || place === "the data directory";
  return hasRoomBeside && !isPartial && disk === undefined && reaction === undefined;
}

function pairsOf(conditions: Conditions): string[] {
  const values = Object.entries(conditions).map((entry) => entry.join("="));
  return values.flatMap((first, at) => values.slice(at + 1).map((other) => `${first} ${other}`));
}
