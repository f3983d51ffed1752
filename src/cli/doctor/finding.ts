/** The result of one check by `zs3 doctor`. */

export interface Finding {
  /** The name of the checked item, in one or two words. */
  readonly subject: string;
  /**
   * The severity. "note" is informational, and "bad" means that a server would not start or could
   * not meet its guarantees.
   */
  readonly state: "ok" | "note" | "bad";
  /** A one-line description, which must not contain secrets. */
  readonly text: string;
}

/** Returns a function for each state, which creates a finding about `subject`. */
export function about(subject: string): Record<Finding["state"], (text: string) => Finding> {
  const create = (state: Finding["state"]) => (text: string) => ({ subject, state, text });
  return { ok: create("ok"), note: create("note"), bad: create("bad") };
}

/** Formats a finding as a line of the report. */
export function findingLine({ subject, state, text }: Finding): string {
  return `  ${state.padEnd(5)} ${subject.padEnd(14)} ${text}`;
}
