/** Applies the operator's answers about the clock, and passes them to a cluster's other nodes. */

import type { Answer, AnswerKind } from "../../base/answer.ts";
import { isDiskFull } from "../../base/disk/files.ts";
import type { ObjectStore } from "../../store/object_store.ts";
import { changeSystemRecord, findRebuildable } from "../system_record.ts";
import type { ServerClock } from "./server_clock.ts";

export interface ClockAnswersOptions {
  readonly store: ObjectStore;
  readonly serverClock: ServerClock;
  readonly isAlone: boolean;
  /** Exchanges the clock's sequence with the one that the copies have stored. */
  readonly syncSequence: () => Promise<void>;
}

/** An answer in the shared record. The id tells it from an equal earlier answer. */
type SharedAnswer = Answer & { readonly id: string };

const KEY = "clock_answers.json";
/** The answers that the record retains. A node with a problem reads it every few seconds. */
const ANSWERS_MAX = 100;

export function isClockKind(kind: AnswerKind | undefined): boolean {
  return kind === "clock-behind" || kind === "clock-record-lost" || kind === "misdated-locks";
}

export class ClockAnswers {
  readonly #options: ClockAnswersOptions;
  /** The ids of the answers that this node has read. It is undefined while it has no problem. */
  #seen: ReadonlySet<string> | undefined;

  constructor(options: ClockAnswersOptions) {
    this.#options = options;
  }

  /** Returns the messages of the problems that the answer has ended on this node. */
  async give(answer: Answer): Promise<string[]> {
    const { store, isAlone } = this.#options;
    if (!isAlone) {
      const shared = { ...answer, id: crypto.randomUUID() };
      const add = (old: SharedAnswer[] = []) => [...old, shared].slice(-ANSWERS_MAX);
      await changeSystemRecord(store, KEY, add, findRebuildable).catch((error) => {
        if (!isDiskFull(error)) throw error;
      });
      this.#seen &&= new Set([...this.#seen, shared.id]);
    }
    return await this.#apply(answer);
  }

  /** While this node's clock has a problem, applies the answers that other nodes have received. */
  async follow(): Promise<void> {
    const { store, serverClock } = this.#options;
    if (serverClock.listProblems().length === 0) {
      this.#seen = undefined;
      return;
    }
    const answers = (await findRebuildable<SharedAnswer[]>(store, KEY))?.value ?? [];
    // An answer from before the problem does not cover it.
    const unseen = answers.filter(({ id }) => this.#seen?.has(id) === false);
    for (const answer of unseen) await this.#apply(answer);
    this.#seen = new Set(answers.map(({ id }) => id));
  }

  async #apply(answer: Answer): Promise<string[]> {
    const { serverClock, syncSequence } = this.#options;
    await syncSequence();
    const ended = serverClock.accept(answer);
    await serverClock.maintain(false);
    // The copies' stored sequence would otherwise report the step back again after a restart.
    await syncSequence();
    return ended.map(({ message }) => message);
  }
}
