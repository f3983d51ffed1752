/** Detects that a client no longer waits for its response. */

import type { RequestInfo } from "./http_port.ts";

const LEGACY_WARNING = "Deno.serve: request.signal aborts on successful responses";
let isWarningFiltered = false;

/**
 * Resolves when the response has been sent or the client has disconnected. The listeners report a
 * disconnect before the response only through the signal, which a forwarded request lacks.
 */
export function whenAbandoned(
  { signal }: { readonly signal: AbortSignal | undefined },
  { completed }: Pick<RequestInfo, "completed">,
): Promise<void> {
  if (signal !== undefined) filterLegacyWarning();
  return new Promise((resolve) => {
    const end = (): void => resolve();
    completed.then(end, end);
    if (signal?.aborted) end();
    signal?.addEventListener("abort", end, { once: true });
  });
}

/**
 * Keeps a warning for programmers out of the server's log. Without `--unstable-no-legacy-abort`,
 * Deno 2.9.6 warns that the signal also aborts after a response, which is harmless here.
 */
function filterLegacyWarning(): void {
  if (isWarningFiltered) return;
  isWarningFiltered = true;
  const { console: output } = globalThis;
  const { warn } = output;
  output.warn = (...values: unknown[]): void => {
    const [first] = values;
    if (typeof first !== "string" || !first.startsWith(LEGACY_WARNING)) warn.apply(output, values);
  };
}
