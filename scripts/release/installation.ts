/** Controls an installed zs3 through its command line, on any operating system. */

import { rm } from "node:fs/promises";

/** The time after which a process counts as hung and is killed. */
const TIMEOUT_MS = 300_000;

export type Variables = Readonly<Record<string, string>>;

export interface Credentials {
  readonly accessKey: string;
  readonly secretKey: string;
}

export interface Addresses {
  readonly url: string;
  readonly consoleUrl: string;
}

/** One server with its data and its administrator's credentials. */
export interface Installation extends Credentials {
  /** Starts the server, and waits until it is ready. */
  start(): Promise<Addresses>;
  /** Ends the server without a shutdown. */
  kill(): Promise<void>;
  /** Runs a command against the running server and returns its output. Throws if it fails. */
  run(words: readonly string[], variables?: Variables): Promise<string>;
  /** Deletes all data of the stopped server, and restores it from the copy at `url`. */
  replaceFrom(url: string, variables: Variables): Promise<void>;
}

export type ProcessOptions = Pick<Deno.CommandOptions, "cwd" | "env" | "clearEnv" | "uid" | "gid">;

/** Runs `command` as zs3, with a temporary data directory that is removed on disposal. */
export async function openInstallation(
  command: readonly string[],
  options: ProcessOptions = {},
): Promise<Installation & AsyncDisposable> {
  const dir = await Deno.makeTempDir({ prefix: "zs3-smoke-" });
  if (options.uid !== undefined) await Deno.chown(dir, options.uid, options.gid ?? null);
  return new CommandInstallation(command, options, dir);
}

/** Returns the addresses in a server's output, or undefined if the server is not ready. */
export function findAddresses(output: string): Addresses | undefined {
  const [, url] = /^zs3 ready (\S+)\r?\n/m.exec(output) ?? [];
  const [, consoleUrl = ""] = /console\W+(http\S+)/i.exec(output) ?? [];
  return url === undefined ? undefined : { url, consoleUrl };
}

class CommandInstallation implements Installation, AsyncDisposable {
  readonly accessKey = "smoke";
  readonly secretKey = crypto.randomUUID();
  readonly #command: readonly string[];
  readonly #options: ProcessOptions;
  readonly #dir: string;
  #server: { readonly child: Deno.ChildProcess; readonly ended: Promise<void> } | undefined;
  #port = "0";

  constructor(command: readonly string[], options: ProcessOptions, dir: string) {
    this.#command = command;
    this.#options = options;
    this.#dir = dir;
  }

  async start(): Promise<Addresses> {
    const flags = ["--port=0", "--console-port=0", "--log-level=error"];
    const child = this.#prepare(flags, {}).spawn();
    const ready = Promise.withResolvers<Addresses>();
    const watch = async () => {
      let output = "";
      for await (const text of child.stdout.pipeThrough(new TextDecoderStream())) {
        const addresses = findAddresses(output += text);
        if (addresses !== undefined) ready.resolve(addresses);
      }
      const { code } = await child.status;
      ready.reject(new Error(`zs3 exited with status ${code} before it was ready`));
    };
    this.#server = { child, ended: watch() };
    const addresses = await ready.promise;
    this.#port = new URL(addresses.url).port;
    return addresses;
  }

  async kill(): Promise<void> {
    try {
      this.#server?.child.kill("SIGKILL");
    } catch (error) {
      if (!(error instanceof TypeError)) throw error; // The process has already exited.
    }
    // A package's server outlives its killed launcher briefly, and holds the pipe until it exits.
    await this.#server?.ended;
    this.#server = undefined;
  }

  async run(words: readonly string[], variables: Variables = {}): Promise<string> {
    const { code, stdout, stderr } = await this.#prepare(words, variables, "piped").output();
    const [output = "", errors] = [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes));
    if (code === 0) return output;
    throw new Error(`zs3 ${words.slice(0, 2).join(" ")} exited with ${code}:\n${output}${errors}`);
  }

  async replaceFrom(url: string, variables: Variables): Promise<void> {
    await remove(`${this.#dir}/data`);
    await this.run(["restore", "--all", "--yes", `--from=${url}`], variables);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
    await remove(this.#dir);
  }

  #prepare(words: readonly string[], variables: Variables, stderr?: "piped"): Deno.Command {
    const [program = "", ...args] = this.#command;
    return new Deno.Command(program, {
      ...this.#options,
      args: [...args, ...words],
      env: {
        ...this.#options.env,
        ZS3_ACCESS_KEY: this.accessKey,
        ZS3_SECRET_KEY: this.secretKey,
        ZS3_DATA_DIR: `${this.#dir}/data`,
        ZS3_HOST: "127.0.0.1",
        ZS3_PORT: this.#port,
        ...variables,
      },
      stdin: "null",
      stdout: "piped",
      stderr: stderr ?? "inherit",
      signal: AbortSignal.timeout(TIMEOUT_MS),
    });
  }
}

/** Retries, because Windows releases the files of a killed process with a delay. */
function remove(path: string): Promise<void> {
  return rm(path, { recursive: true, maxRetries: 10 });
}
