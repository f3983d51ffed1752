/** A server whose timers and monotonic clock run `SPEED` times as fast after SIGUSR2. */

import { parseConfig } from "../../../src/server/config/config.ts";
import { startServer } from "../../../src/server/start_server.ts";
import { printOut } from "../../../src/cli/print.ts";
import { WatchThread } from "../../../src/base/disk/watch_thread.ts";

export const SPEED = 60;

if (import.meta.main) {
  const now = performance.now.bind(performance);
  const later = setTimeout;
  let hurriedMs = Infinity;
  Deno.addSignalListener("SIGUSR2", () => hurriedMs = now());
  performance.now = () => now() + Math.max(0, now() - hurriedMs) * (SPEED - 1);
  globalThis.setTimeout = (run, ms = 0, ...rest) =>
    later(run, hurriedMs === Infinity ? ms : ms / SPEED, ...rest);
  // The watcher's worker does not run faster, so its timeouts must use the real clock.
  const hurried = [performance.now, setTimeout];
  for (const name of ["isStalled", "findStallMs"]) {
    const method = WatchThread.prototype[name];
    WatchThread.prototype[name] = function () {
      performance.now = now;
      globalThis.setTimeout = later;
      try {
        return method.call(this);
      } finally {
        [performance.now, globalThis.setTimeout] = hurried;
      }
    };
  }
  const { url } = await startServer(parseConfig(Deno.args, {}));
  printOut(`zs3 ready ${url}`);
}
