/** Provides a server with its process's log, signals, memory limit and banner. */

import type { Config } from "../server/config/config.ts";
import { LineWriter } from "../server/log/line_writer.ts";
import { createServerLog, type ServerLog } from "../server/log/server_log.ts";
import { catchStrayErrors } from "../server/log/stray_errors.ts";
import { limitMemory } from "../server/memory/limit_memory.ts";
import { openReloads, type Reloads } from "../server/reload.ts";
import type { ListeningServer } from "../server/start_listening.ts";
import { announce } from "./announce.ts";
import type { ServerSettings } from "./command_line.ts";
import { openVolume } from "./open_volume.ts";
import { printOut } from "./print.ts";
import { openStopSignal } from "./stop_signal.ts";

export interface ServerProcess extends AsyncDisposable {
  readonly config: Config;
  readonly log: ServerLog;
  readonly reloads: Reloads;
  /** Prints the banner, and resolves at SIGTERM or SIGINT. A second signal exits immediately. */
  runUntilStopped(server: ListeningServer): Promise<void>;
}

/**
 * Also waits for what must precede the start: the import of a MinIO volume, and PostgreSQL. Returns
 * undefined if a signal arrives in the meantime.
 */
export async function openServerProcess(
  { prepare, load, notice }: ServerSettings,
): Promise<ServerProcess | undefined> {
  const { loaded, isNewDataDir } = await prepare();
  await using opened = new AsyncDisposableStack();
  const stderr = opened.use(new LineWriter(Deno.stderr));
  const printError = (line: string): void => stderr.line(line);
  const log = createServerLog(loaded.config, printError);
  opened.use(catchStrayErrors(log));
  if (notice !== undefined) log.notice(notice);
  const stop = opened.use(openStopSignal(() => Deno.exit(1)));
  // A signal abandons an import of MinIO's data, which the next start resumes.
  const config = await Promise.race([openVolume(loaded.config, log), stop.received]);
  if (config === undefined) return undefined;
  if (config.cluster?.index !== undefined) {
    const { awaitDatabase } = await import("../server/deployments/await_database.ts");
    const isUp = awaitDatabase(config, config.cluster.index, log).then(() => true);
    if (!await Promise.race([isUp, stop.received])) return undefined;
  }
  opened.use(limitMemory(config, log.loops));
  const reloads = opened.use(openReloads({ loaded, load, log }));
  const resources = opened.move();
  return {
    config,
    log,
    reloads,
    async runUntilStopped(server) {
      await announce(server, config, stop.received, printOut, printError, isNewDataDir);
      await stop.received;
      await reloads.ended();
    },
    [Symbol.asyncDispose]: () => resources.disposeAsync(),
  };
}
