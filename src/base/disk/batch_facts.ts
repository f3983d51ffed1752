/**
 * Establishes a fact about a disk or a folder once for all keys of a batch.
 *
 * A commit, a sync or a message releases the waiting keys together. They then take their next step
 * in consecutive microtasks, and a fact lasts for exactly that step. It ends before the caller that
 * has established it resumes from an `await`, so a single request never sees an old one.
 */
export class BatchFacts<Fact> {
  readonly #facts = new Map<string, Fact>();

  /** Returns the known fact, or else the result of `establish`, which is kept if it `isLasting`. */
  find(
    subject: string,
    establish: () => Fact | undefined,
    isLasting: (fact: Fact) => boolean = () => true,
  ): Fact | undefined {
    const known = this.#facts.get(subject);
    if (known !== undefined) return known;
    const fact = establish();
    if (fact === undefined || !isLasting(fact)) return fact;
    if (this.#facts.size === 0) void Promise.resolve().then(() => this.forget());
    this.#facts.set(subject, fact);
    return fact;
  }

  /** Ends all facts early, for a check that must follow another call. */
  forget(): void {
    this.#facts.clear();
  }
}
