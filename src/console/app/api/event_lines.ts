/** Reads the responses of the endpoints that answer with one event per line. */

import { client } from "./client.ts";

/** Yields the events in batches until the caller stops. Throws for an error, or an early end. */
export async function* readEventLines<Event>(
  name: string,
  request: object,
  signal?: AbortSignal,
): AsyncGenerator<readonly Event[]> {
  const response = await client.command(name, request, { signal });
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  try {
    for (let rest = "";;) {
      const piece = (await reader?.read())?.value;
      if (piece === undefined) throw new Error("The server stopped. Try again.");
      const lines = (rest + piece).split("\n");
      rest = lines.pop() ?? "";
      const events = lines.filter(Boolean).map((line) => JSON.parse(line));
      for (const event of events) if (event.kind === "error") throw new Error(event.message);
      yield events;
    }
  } finally {
    reader?.cancel().catch(() => {});
  }
}
