/** Shows the server's messages with local times, and with commands that reach this server. */

import { type Marked, renderMarks } from "../../../base/marks.ts";
import { SERVER } from "../api/server.ts";
import { formatDateTime } from "./format.ts";

const DEFAULT_PORT = "9000";

export function localize(marked: Marked, formatTime = formatDateTime): string {
  return renderMarks(marked, { time: (time) => formatTime(new Date(time)), command: withPort });
}

export function withPort(command: string): string {
  return SERVER.port === DEFAULT_PORT ? command : `${command} --port=${SERVER.port}`;
}
