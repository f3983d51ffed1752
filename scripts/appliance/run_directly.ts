/**
 * Runs a service's command without its service manager, and checks that it serves requests,
 * survives a reload and exits cleanly.
 */

import { expectCode, expectService, READY_LINE, VARIABLES } from "./expect.ts";

export interface Service {
  readonly command: readonly string[];
  /** Variables that are added to this process's environment and to `VARIABLES`. */
  readonly environment: Readonly<Record<string, string>>;
}

/** Throws if any check fails. The caller must provide and clean up the data directory. */
export async function runDirectly(service: Service): Promise<void> {
  const [program = "", ...args] = service.command;
  const process = new Deno.Command(program, {
    args,
    env: { ...VARIABLES, ...service.environment },
    stdout: "piped",
    stderr: "null",
  }).spawn();
  try {
    const url = await readUrl(process.stdout);
    await expectService(url);
    process.kill("SIGHUP");
    await expectService(url);
    process.kill("SIGTERM");
    expectCode((await process.status).code, service.command.join(" "));
  } finally {
    await kill(process);
  }
}

async function readUrl(stdout: ReadableStream<Uint8Array<ArrayBuffer>>): Promise<string> {
  let output = "";
  for await (const text of stdout.pipeThrough(new TextDecoderStream())) {
    output += text;
    const [, url] = READY_LINE.exec(output) ?? [];
    if (url !== undefined) return url;
  }
  throw new Error(`the service exited before it was ready:\n${output}`);
}

async function kill(process: Deno.ChildProcess): Promise<void> {
  try {
    process.kill("SIGKILL");
  } catch (error) {
    if (!(error instanceof TypeError)) throw error; // The process has already exited.
  }
  await process.status;
}
