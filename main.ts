/**
 * The entry point: parses the flags, and runs a server or a command.
 *
 * Exit codes: 0 for success, 1 if zs3 could not start or a command found problems, 2 for an invalid
 * command line or setting, and 130 for an interrupted restore.
 */

import { parseCommandLine, type ServerSettings } from "./src/cli/command_line.ts";
import { explainFailure } from "./src/cli/explain_failure.ts";
import { printLine } from "./src/cli/print.ts";
import { openServerProcess } from "./src/cli/server_process.ts";
import { UsageError } from "./src/server/config/usage_error.ts";
import { createHandler } from "./src/server/create_handler.ts";
import { openDeployment } from "./src/server/open_deployment.ts";
import { startListening } from "./src/server/start_listening.ts";

/** Runs the command line and returns the exit code. */
async function main(args: readonly string[]): Promise<number> {
  let dataDir: string | undefined;
  try {
    const commandLine = await parseCommandLine(args);
    dataDir = commandLine.dataDir;
    return await commandLine.run(serve);
  } catch (error) {
    if (error instanceof Deno.errors.BrokenPipe) return 0; // For example, `zs3 index | head`.
    printLine(Deno.stderr, `zs3: ${explainFailure(error, dataDir)}`);
    return error instanceof UsageError ? 2 : 1;
  }
}

/** Serves until SIGTERM or SIGINT, and then lets the running requests finish. */
async function serve(settings: ServerSettings): Promise<number> {
  await using process = await openServerProcess(settings);
  if (process === undefined) return 0; // A signal has interrupted the start.
  const { config, log, reloads } = process;

  // Storage is an `ObjectStore` over two interfaces: `KeyIndex` for metadata and `Blobs` for bytes.
  // The flags select SQLite and plain files, or a cluster of BLAKE3 blocks. A cluster keeps its
  // metadata either on its peers, which also form a DHT, or in one PostgreSQL database.
  await using deployment = await openDeployment(config, { log, usesMirrorWorkers: true });

  // No router library is involved: `dispatch` selects the API by host and path. `answerS3` finds
  // the operation, authenticates and authorizes the caller, and lets its handler call the store.
  const handler = await createHandler(deployment, reloads);

  // Under load, workers share the port. They answer common requests and forward the rest.
  await using server = await startListening(handler, { serve: Deno.serve, followsLoad: true });
  await process.runUntilStopped(server);
  return 0;
}

// The workers of the bundled program load this file, and also have `import.meta.main` (Deno 2.9).
if (import.meta.main && !("DedicatedWorkerGlobalScope" in globalThis)) {
  Deno.exitCode = 1; // Applies if the event loop ends before `main` has returned.
  // A top-level await would deadlock, because the bundle's lazy modules import this one.
  main(Deno.args).then(Deno.exit);
}
