/** `zs3 help [TOPIC]` and `zs3 [COMMAND] --help`. */

import { alignColumns } from "../../base/one_line.ts";
import { COMMANDS, type HelpRequest } from "../../server/config/arguments.ts";
import { helpText, minioHelpText, overviewText } from "../../server/config/help.ts";
import { findNearest } from "../../server/config/nearest.ts";
import { UsageError } from "../../server/config/usage_error.ts";
import { manualPages } from "../manual_pages.ts";

/** Returns the requested help without a final line feed. Throws UsageError for an unknown topic. */
export async function renderHelp(request: HelpRequest | undefined): Promise<string> {
  if (request?.kind === "minio") return minioHelpText();
  if (request?.kind !== "manual") return helpText(request?.command);
  const pages = new Map(Object.entries(await manualPages()).sort(([a], [b]) => a < b ? -1 : 1));
  if (request.topic === undefined) return `${overviewText()}\n\n${topicList(pages)}`;

  // Links between pages name the file, so `s3_operations.md` must work as well as `s3-operations`.
  const normalize = (name: string) => name.toLowerCase().replace(/\.md$/, "").replaceAll("-", "_");
  const topic = normalize(request.topic).replace(/^minio_data$/, "import"); // its name in 0.3.0
  const [, page] = [...pages].find(([name]) => normalize(name) === topic) ?? [];
  if (page !== undefined) return page.replace(/^<!--.*-->\n+/gm, "").trimEnd();
  const command = COMMANDS.find((name) => name === topic);
  if (command !== undefined) return helpText(command);

  const nearest = findNearest(topic, [...pages.keys()]);
  const advice = nearest === undefined ? "zs3 help lists the topics" : `did you mean ${nearest}?`;
  throw new UsageError(`unknown topic ${JSON.stringify(request.topic)}: ${advice}`);
}

function topicList(pages: ReadonlyMap<string, string>): string {
  const rows = [...pages].map(([topic, page]) => [topic, /^#+ (.*)/m.exec(page)?.[1] ?? ""]);
  return ["Topics:", ...alignColumns(rows).map((line) => `  ${line}`)].join("\n");
}
