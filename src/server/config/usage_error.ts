/** An invalid command line or setting. The message is one line and never contains a secret. */
export class UsageError extends Error {
  override readonly name = "UsageError";
}

/**
 * An invalid value. The message completes a sentence, as in "must be a number from 0 to 65535",
 * and must not contain the value. The caller prefixes it with the name of the flag or variable.
 */
export class ValueError extends Error {
  override readonly name = "ValueError";
}

/** Runs `parse`, and turns its ValueError into a UsageError about `subject` that quotes `shown`. */
export function parseSetting<T>(subject: string, parse: () => T, shown?: string): T {
  try {
    return parsePart(subject, parse, shown);
  } catch (error) {
    throw error instanceof ValueError ? new UsageError(error.message) : error;
  }
}

/** Works like `parseSetting` for one part of a value, so the error remains a ValueError. */
export function parsePart<T>(subject: string, parse: () => T, shown?: string): T {
  try {
    return parse();
  } catch (error) {
    if (!(error instanceof ValueError)) throw error;
    const value = shown === undefined ? "" : `, not ${JSON.stringify(shown)}`;
    throw new ValueError(`${subject} ${error.message}${value}`);
  }
}
