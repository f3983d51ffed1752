/** `zs3 help [TOPIC]` and `zs3 [COMMAND] --help`. */

import { COMMANDS, type HelpRequest } from "../../server/config/arguments.ts";
import { helpText, minioHelpText, overviewText } from "../../server/config/help.ts";
import { findNearest } from "../../server/config/nearest.ts";
import { UsageError } from "../../server/config/usage_error.ts";
import { manualPages } from "../manual_pages.ts";

/** The topics of earlier releases, and the pages that now have their contents. */
const ALIASES: ReadonlyMap<string, readonly string[]> = new Map([
  ["completeness", ["replication_reference"]],
  ["copies", ["replication"]],
  ["deduplication", ["cluster_reference"]],
  ["minio_data", ["import"]],
  ["operations", ["configuration", "monitoring"]],
]);

/** Returns the requested help without a final line feed. Throws UsageError for an unknown topic. */
export async function renderHelp(request: HelpRequest | undefined): Promise<string> {
  if (request?.kind === "minio") return minioHelpText();
  if (request?.kind !== "manual") return helpText(request?.command);
  const pages = new Map(Object.entries(await manualPages()));
  if (request.topic === undefined) {
    return `${overviewText()}\n\n${renderIndex(pages.get("index") ?? "")}`;
  }

  // Links between pages name the file, so `s3_operations.md` must work as well as `s3-operations`.
  const topic = request.topic.toLowerCase().replace(/\.md$/, "").replaceAll("-", "_");
  const found = (ALIASES.get(topic) ?? [topic]).flatMap((name) => pages.get(name) ?? []);
  if (found.length > 0) return found.join("\n").replace(/^<!--.*-->\n+/gm, "").trimEnd();
  const command = COMMANDS.find((name) => name.replaceAll("-", "_") === topic);
  if (command !== undefined) return helpText(command);

  const nearest = findNearest(topic, [...pages.keys()]);
  const advice = nearest === undefined ? "zs3 help lists the topics" : `did you mean ${nearest}?`;
  throw new UsageError(`unknown topic ${JSON.stringify(request.topic)}: ${advice}`);
}

/** Converts the index page to plain text, with one line for each topic. */
function renderIndex(page: string): string {
  return page
    .replace(/^# .*/, "Topics:")
    .replace(/^## (.*)\n/gm, "$1:")
    .replace(/\n +/g, " ")
    .replace(/^- \[(\w+)\]\S+ /gm, (_, topic: string) => `  ${topic.padEnd(22)} `)
    .trimEnd();
}
