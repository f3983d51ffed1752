/** Restores a file or a folder from the server's copies. */

import type {
  FolderRequest,
  RestoreEvent,
  RestoreReport,
} from "../../../jobs/restore/restore_contract.ts";
import type { Client } from "./client.ts";

/** Calls `onChange` for each file. Aborting the signal stops the restore. */
export async function restoreFolder(
  client: Client,
  request: FolderRequest,
  signal: AbortSignal,
  onChange: (key: string, action: string) => void,
): Promise<RestoreReport> {
  const response = await client.command("restore", request, { signal });
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = "";;) {
    const piece = (await reader?.read())?.value;
    if (piece === undefined) throw new Error("The server stopped. Restore again to resume.");
    const lines = (rest + piece).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines.filter(Boolean)) {
      const event: RestoreEvent = JSON.parse(line);
      if (event.kind === "done") return event.report;
      if (event.kind === "error") throw new Error(event.message);
      if (event.kind === "change") onChange(event.key, event.action);
    }
  }
}
