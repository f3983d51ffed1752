/**
 * When `accept` fails, for example because no file descriptor is left, Deno's `net.Server` reports
 * nothing and never accepts a connection again (2.9.6).
 */

import type { Server } from "node:net";
import type { LoopTracker } from "../../async/run_record.ts";
import { isShortage } from "../descriptor_shortage.ts";

/** The longest time for which a failed `accept` goes unnoticed. */
const INTERVAL_MS = 500;
/** The default of `net.Server`. */
const BACKLOG = 511;

/** Periodically resumes accepting, and reports a shortage of descriptors, until `server` closes. */
export function keepAccepting(
  server: Server,
  onFault: (error: unknown) => void,
  loops: LoopTracker,
): void {
  const { _handle: handle } = server as Server & { _handle: { listen(backlog: number): number } };
  const resume = (): void => {
    // On a socket that is listening already, this only makes Deno poll it again.
    handle.listen(BACKLOG);
    try {
      Deno.openSync("/").close();
    } catch (error) {
      if (isShortage(error)) throw error;
    }
  };
  const timer = setInterval(() => {
    if (server.listening) loops.track("accepting connections", resume).catch(onFault);
    else clearInterval(timer);
  }, INTERVAL_MS);
  server.once("close", () => clearInterval(timer));
}
