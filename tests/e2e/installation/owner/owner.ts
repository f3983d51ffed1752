/** The state of one program: what the owner has stored, what has been promised, and what broke. */

import type { SeededRandom } from "../../../support/seed.ts";
import type { Machine } from "../machine.ts";
import type { Result } from "../requests.ts";
import { readTree, sameAccess, sameContent, type Tree } from "./tree.ts";

export type Step = (owner: Owner, random: SeededRandom) => Promise<void>;

/** A time at which the mirror was current. */
export interface Moment {
  readonly at: string;
  /** The share at that time. */
  readonly tree: Tree;
  /** The number of later changes of each path. */
  readonly changes: Map<string, number>;
}

/** The effect of an ordinary action, for the comparison with the last release. */
export interface Observation {
  readonly step: number;
  /** The step, the action and the state that it depends on. Equal cases are comparable. */
  readonly case: string;
  readonly action: string;
  readonly refusal: string | undefined;
  /** `USER PATH` for each resulting file that a user can read. */
  readonly readable: readonly string[];
}

export interface Finding {
  readonly step: number;
  readonly promise: string;
  readonly detail: string;
}

/** The past keeps a key's last three states. One change, such as a move, can add two. */
const CHANGES_KEPT = 2;

export class Owner {
  step = 0;
  /** The share as the owner wants it. The disk differs from it only during a procedure. */
  tree: Tree;
  /** The text of each object in the bucket `docs`. */
  readonly docs = new Map<string, string>();
  readonly moments: Moment[] = [];
  /** The text of each `BUCKET/KEY` in the backup, if that is known. */
  backedUp: ReadonlyMap<string, string> | undefined;
  /** Whether a file may have an edit that zs3 cannot tell from damage. */
  hasUndecidedEdit = false;
  /** The contents that each copy had at the last check. */
  readonly held = { mirror: new Set<string>(), backup: new Set<string>() };
  readonly history: string[] = [];
  readonly findings: Finding[] = [];
  readonly observations: Observation[] = [];

  constructor(readonly machine: Machine, readonly hasPast: boolean) {
    this.tree = readTree(machine.folder);
  }

  /** Returns the text of each `BUCKET/KEY` that the owner wants to have. */
  objects(): Map<string, string> {
    const files = [...this.tree].filter(([, { kind }]) => kind === "file");
    return new Map([
      ...files.map(([path, { content }]) => [`own/${path}`, content] as const),
      ...[...this.docs].map(([key, text]) => [`docs/${key}`, text] as const),
    ]);
  }

  /** Takes `tree` as the wanted state of the share. */
  accept(tree: Tree): void {
    for (const path of new Set([...this.tree.keys(), ...tree.keys()])) {
      const old = this.tree.get(path);
      const now = tree.get(path);
      if (!old || !now || !sameContent(old, now) || !sameAccess(old, now)) this.#count(path, 1);
    }
    this.tree = tree;
  }

  /** Records that each entry was removed and put back. */
  countReturn(): void {
    for (const path of this.tree.keys()) this.#count(path, 2);
  }

  /** Returns the entries of a moment that the past must still have. */
  keptOf({ tree, changes }: Moment): Tree {
    return new Map([...tree].filter(([path]) => (changes.get(path) ?? 0) <= CHANGES_KEPT));
  }

  note(line: string): void {
    this.history.push(`${this.step}: ${line.replaceAll(`${this.machine.root}/`, "")}`);
  }

  /** Records a broken promise, unless `found` is empty. The program continues. */
  expectNone(promise: string, found: Iterable<string>): void {
    const violations = [...found];
    if (violations.length === 0) return;
    const more = violations.length > 3 ? [`and ${violations.length - 3} more`] : [];
    const detail = [...violations.slice(0, 3), ...more].join("\n    ");
    this.findings.push({ step: this.step, promise, detail });
    this.note(`BROKEN: ${promise}`);
  }

  observe(action: string, state: unknown, effect: Pick<Observation, "refusal" | "readable">): void {
    const name = JSON.stringify([this.step, action, state]).replaceAll(this.machine.root, "");
    this.observations.push({ step: this.step, case: name, action, ...effect });
  }

  async run(...words: string[]): Promise<Result> {
    return this.noteResult(words, await this.machine.command(...words));
  }

  /** Works like `run`, and ends the program unless the command succeeds. */
  async must(...words: string[]): Promise<void> {
    const { code, text } = await this.run(...words);
    if (code !== 0) throw new Error(`zs3 ${words.join(" ")} exited with ${code}:\n${text}`);
  }

  noteResult(words: readonly string[], result: Result): Result {
    const lastLine = result.text.trim().split("\n").at(-1) ?? "";
    this.note(`zs3 ${words.join(" ")} → ${result.code}: ${lastLine.slice(0, 200)}`);
    return result;
  }

  #count(path: string, added: number): void {
    for (const { changes } of this.moments) changes.set(path, (changes.get(path) ?? 0) + added);
  }
}
