/**
 * Marks the times and the advised commands in a message. The message is complete without its marks,
 * and logs and scripts get it unchanged. The console and a terminal use the marks to show local
 * times, and the console adds the server's port to the commands.
 */

/** A substring of a message: a time in ISO 8601, a command that calls this server, or a flag. */
export interface Mark {
  readonly kind: "time" | "command" | "flag";
  readonly text: string;
}

export interface Marked {
  readonly message: string;
  readonly marks?: readonly Mark[] | undefined;
}

/** A message that may have marks. */
export type Phrase = string | Marked;

/** The functions that rewrite each kind of mark. A mark without one stays as it is. */
export type MarkFormats = Partial<Record<Mark["kind"], (text: string) => string>>;

export function markTime(time: number | string): Marked {
  const text = typeof time === "string" ? time : new Date(time).toISOString();
  return { message: text, marks: [{ kind: "time", text }] };
}

/** The command must accept `--port` at its end, and name no other server. */
export function markCommand(text: string): Marked {
  return { message: text, marks: [{ kind: "command", text }] };
}

/** Keeps a flag exact if its value also appears in the message as a marked time. */
export function markFlag(text: string): Marked {
  return { message: text, marks: [{ kind: "flag", text }] };
}

/** Concatenates the parts, and retains their marks. */
export function compose(...parts: readonly Phrase[]): Marked {
  const message = parts.map((it) => typeof it === "string" ? it : it.message).join("");
  const marks = parts.flatMap((it) => typeof it === "string" ? [] : it.marks ?? []);
  return marks.length === 0 ? { message } : { message, marks };
}

/** Joins the phrases that exist with semicolons. */
export function joinPhrases(phrases: readonly (Phrase | undefined)[]): Marked {
  return compose(...phrases.flatMap((it) => it ? ["; ", it] : []).slice(1));
}

/** Rewrites the marked substrings. A time inside a marked command or flag stays exact. */
export function renderMarks({ message, marks = [] }: Marked, formats: MarkFormats): string {
  const longestFirst = marks.toSorted((a, b) => b.text.length - a.text.length);
  let result = "";
  for (let at = 0; at < message.length;) {
    const mark = longestFirst.find(({ text }) => text !== "" && message.startsWith(text, at));
    result += mark === undefined ? message[at] : formats[mark.kind]?.(mark.text) ?? mark.text;
    at += mark?.text.length ?? 1;
  }
  return result;
}
