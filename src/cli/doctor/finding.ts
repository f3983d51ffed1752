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

/** Formats a finding as a line of the report. */
export function findingLine({ subject, state, text }: Finding): string {
  return `  ${state.padEnd(5)} ${subject.padEnd(14)} ${text}`;
}
