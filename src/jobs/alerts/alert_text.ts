/** Formats problems as the plain text of an alert. */

import { renderMarks } from "../../base/marks.ts";
import { oneLine } from "../../base/one_line.ts";
import { explainProblem, type Problem } from "../../base/problem.ts";

/** Discord accepts 2,000 characters, Slack 4,000, and ntfy 4,096 bytes for both copies. */
export const MESSAGE_BYTES_MAX = 1_900;
/** The lines of a problem that say what happened: its title and its message. */
const SUMMARY_LINES = 2;

/** Returns the lines that announce a problem. Each command has a line of its own. */
export function describeForAlert(problem: Problem): string {
  const { title, message, safety, actions, marks } = explainProblem(problem);
  const sentence = (text: string, end: string): string =>
    renderMarks({ message: text.replace(/\.$/, ""), marks }, { time: formatUtc }) + end;
  const steps = actions.flatMap(({ label, command }) =>
    command === undefined ? sentence(label, ".") : [sentence(label, ":"), command]
  );
  const facts = [message, safety].map((text) => sentence(text, "."));
  return [title, ...facts, ...steps].map(oneLine).join("\n");
}

/** Omits the advice if the message would be cut, so that no problem hides the later ones. */
export function formatAppeared(heading: string, texts: readonly string[]): string {
  const whole = formatList(heading, texts);
  if (new TextEncoder().encode(makeInert(whole)).length <= MESSAGE_BYTES_MAX) return whole;
  return `${formatSummaries(heading, texts)}\nzs3 status says what to do.`;
}

export function formatSummaries(heading: string, texts: readonly string[]): string {
  return formatList(heading, texts.map((text) => text.split("\n", SUMMARY_LINES).join("\n")));
}

/** Escapes the names of files and keys, which Slack must not read as mentions or links. */
export function makeInert(text: string): string {
  return text.replaceAll("<", "‹").replaceAll(">", "›").replaceAll("@", "@\u200b");
}

function formatList(heading: string, texts: readonly string[]): string {
  return [heading, ...texts.map((text) => `- ${text.replaceAll("\n", "\n  ")}`)].join("\n");
}

/** Shows times in UTC, as the heading does, because the reader's zone is unknown. */
function formatUtc(time: string): string {
  return `${time.slice(0, 19).replace("T", " ")} UTC`;
}
