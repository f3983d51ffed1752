/**
 * Runs zs3 as a child process on a free port of 127.0.0.1, waits for its ready line, and stops it
 * with a signal.
 */

import { DENO_FLAGS } from "../../../scripts/build/compile.ts";
import { makeCertificate, writeCertificate } from "../services/certificate.ts";
import { ChildOutput, killChild, scriptOptions } from "./child.ts";
import { indexFlags } from "../cluster/program_index.ts";
import { holdChildCopies, letCopiesRunFor } from "../copies/held_copies.ts";
import { TempDir } from "../temp_dir.ts";

export const MAIN = new URL("../../../main.ts", import.meta.url).href;
/** An executable or `.js` bundle to test instead of the sources. */
const OTHER_PROGRAM = Deno.env.get("ZS3_TEST_PROGRAM") ?? "";
const IS_EXECUTABLE = OTHER_PROGRAM !== "" && !OTHER_PROGRAM.endsWith(".js");
/** An executable cannot preload the script that holds its copies. */
export const MAY_HOLD_COPIES = !IS_EXECUTABLE;
/** `ZS3_TEST_HTTP=node` makes every server use that listener, unless a test selects one itself. */
export const HTTP_LISTENER = Deno.env.get("ZS3_TEST_HTTP") || "deno";
const READY_LINE = /^zs3 ready (\S+)\n/m;

export interface ProgramOptions {
  /** Additional flags. They may override the default --host, --port and --data-dir. */
  readonly flags?: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
  /** A data directory that outlives the program. The default is a temporary directory. */
  readonly dataDir?: string;
  readonly isTls?: boolean;
  /** The `main.ts` of an earlier release to run instead; see releases.ts. */
  readonly main?: string | undefined;
  /** A command that starts the program, such as `UNPRIVILEGED`. */
  readonly launcher?: readonly string[];
}

export interface Outcome {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs the program to completion in a clean environment. */
export async function runProgram(
  words: readonly string[],
  environment: Readonly<Record<string, string>> = {},
  launcher: readonly string[] = [],
): Promise<Outcome> {
  using _copies = letCopiesRunFor(words);
  return outcomeOf(await command(words, environment, { launcher }).output());
}

/** Runs a command from the sources with all permissions, even if `ZS3_TEST_PROGRAM` is set. */
export async function runFromSource(words: readonly string[]): Promise<Outcome> {
  return outcomeOf(await command(words, {}, { main: MAIN }).output());
}

function outcomeOf({ code, stdout, stderr }: Deno.CommandOutput): Outcome {
  const decoder = new TextDecoder();
  return { code, stdout: decoder.decode(stdout), stderr: decoder.decode(stderr) };
}

/** Spawns the program. The caller must end the process. */
export function spawnProgram(words: readonly string[], environment = {}): Deno.ChildProcess {
  return command(words, environment).spawn();
}

/** A running server. Disposing kills it and removes its temporary data directory. */
export class Program implements AsyncDisposable {
  /** The URL from the ready line. */
  readonly url: string;
  readonly dataDir: string;
  /** The PEM file of the CA to trust, if the server uses TLS. */
  readonly authorityFile: string | undefined;
  readonly #process: Deno.ChildProcess;
  readonly #output: ChildOutput;
  readonly #temp: TempDir;

  /** Starts a server. Throws with its output if it exits before it is ready. */
  static async start(options: ProgramOptions = {}): Promise<Program> {
    const temp = await TempDir.make();
    const dataDir = options.dataDir ?? `${temp.path}/data`;
    const tlsFlags = options.isTls ? await writeCertificate(temp.path, makeCertificate()) : [];
    const { flags = [] } = options;
    const usual = [`--data-dir=${dataDir}`, ...tlsFlags, ...await indexFlags(dataDir, flags)];
    const words = withDefaults(usual, flags);
    // By default a server starts with one thread, which would leave the workers untested.
    const isSingle = options.main === undefined && !words.includes("--distributed");
    const environment = { ...(isSingle && { ZS3_THREADS: "2" }), ...options.environment };
    const held = holdChildCopies(`${temp.path}/may-copy`);
    const process = command(words, environment, options, held).spawn();
    void process.status.then(held[Symbol.dispose]);
    const isEarlierRelease = options.main !== MAIN && options.main?.endsWith("/main.ts") === true;
    const output = new ChildOutput(process, READY_LINE, { isEarlierRelease });
    try {
      const [, url = ""] = await output.ready;
      return new Program(
        process,
        output,
        temp,
        dataDir,
        url,
        options.isTls === true,
      );
    } catch (error) {
      await process.status;
      await temp[Symbol.asyncDispose]();
      throw error;
    }
  }

  private constructor(
    process: Deno.ChildProcess,
    output: ChildOutput,
    temp: TempDir,
    dataDir: string,
    url: string,
    isTls: boolean,
  ) {
    this.url = url;
    this.dataDir = dataDir;
    this.authorityFile = isTls ? `${temp.path}/authority.pem` : undefined;
    this.#process = process;
    this.#output = output;
    this.#temp = temp;
  }

  get pid(): number {
    return this.#process.pid;
  }

  /** The output so far. */
  get stdout(): string {
    return this.#output.stdout;
  }

  get stderr(): string {
    return this.#output.stderr;
  }

  signal(signal: Deno.Signal): void {
    this.#process.kill(signal);
  }

  /** Resolves when the process has exited and all of its output has been read. */
  async ended(): Promise<Outcome> {
    const { code } = await this.#process.status;
    await this.#output.ended;
    return { code, stdout: this.stdout, stderr: this.stderr };
  }

  async stop(signal: Deno.Signal = "SIGTERM"): Promise<Outcome> {
    this.signal(signal);
    return await this.ended();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    killChild(this.#process);
    await this.ended();
    await this.#temp[Symbol.asyncDispose]();
  }
}

/** Returns the default flags that `given` does not override, followed by `given`. */
function withDefaults(usual: readonly string[], given: readonly string[]): string[] {
  const names = new Set(given.map((flag) => flag.replace(/=.*/s, "")));
  const all = ["--host=127.0.0.1", "--port=0", ...usual];
  return [...all.filter((flag) => !names.has(flag.replace(/=.*/s, ""))), ...given];
}

function command(
  words: readonly string[],
  environment: Readonly<Record<string, string>>,
  { main, launcher = [] }: Pick<ProgramOptions, "main" | "launcher"> = {},
  held?: ReturnType<typeof holdChildCopies>,
): Deno.Command {
  if (main !== undefined) {
    return new Deno.Command(Deno.execPath(), scriptOptions(main, words, environment));
  }
  const listener = HTTP_LISTENER === "deno" ? {} : { ZS3_HTTP: HTTP_LISTENER };
  // The results must not depend on how full the developer's disk is.
  const options = scriptOptions(MAIN, words, {
    ZS3_DISK_ALERT: "100",
    ...listener,
    ...held?.environment,
    ...environment,
  });
  // A launcher may change the user or the mounts, and so hide the files of the hold.
  const denoFlags = held && launcher.length === 0 ? [held.denoFlag] : [];
  const [path = "", ...args] = [...launcher, ...programCommand(denoFlags), ...words];
  return new Deno.Command(path, { ...options, args });
}

/** Returns the command line that starts the program under test with the shipped permissions. */
export function programCommand(denoFlags: readonly string[] = []): string[] {
  if (IS_EXECUTABLE) return [OTHER_PROGRAM];
  // Without -A, Deno resolves each path, which Wine 8 cannot do beyond 260 characters.
  if (OTHER_PROGRAM === "" && Deno.env.has("WINEPREFIX")) {
    return [Deno.execPath(), "run", "--quiet", "-A", MAIN];
  }
  // From the sources, a server bundles its console in a subprocess.
  const script = OTHER_PROGRAM === "" ? ["--allow-run", MAIN] : ["--no-config", OTHER_PROGRAM];
  return [Deno.execPath(), "run", "--quiet", ...DENO_FLAGS, ...denoFlags, ...script];
}
