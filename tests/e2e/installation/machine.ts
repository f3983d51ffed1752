/**
 * The driver of an installation: a machine with real disks, on which one user runs a server, its
 * mirror, its backup and their commands. The folders next to this file are its scenarios.
 */

import { ListObjectsV2Command } from "@aws-sdk/client-s3";
import { dirname } from "node:path";
import { DENO_FLAGS } from "../../../scripts/build/compile.ts";
import type { Status } from "../../../src/api/admin/status.ts";
import { ObjectClient } from "../../support/clients/object_client.ts";
import { runTool } from "../../support/clients/tools.ts";
import { assertKnownNames } from "../../support/disks/index_names.ts";
import { ChildOutput, killChild, scriptOptions } from "../../support/programs/child.ts";
import { findFreePorts } from "../../support/programs/free_ports.ts";
import { HTTP_LISTENER, MAIN, programCommand } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { type Disk, Disks } from "./disks.ts";
import { CREDENTIALS, readStatus, type Result, send } from "./requests.ts";
import { LAUNCHERS } from "./users.ts";

export interface MachineOptions {
  /** The `main.ts` of an earlier release to run instead of the program under test. */
  readonly main?: string | undefined;
  readonly user: keyof typeof LAUNCHERS;
  readonly disks: Readonly<Record<string, Disk>>;
  /** The disks that are mounted from the start, in this order. */
  readonly plugged: readonly string[];
  /** The paths, relative to the machine's root. `folder` is the directory of `bucket`. */
  readonly paths: Readonly<Record<"dataDir" | "folder" | "mirror" | "backup", string>>;
  readonly bucket: string;
  /** The buckets in the data directory, besides `bucket`. */
  readonly otherBuckets?: readonly string[];
  /** Whether the server's flags name the mirror. Otherwise a scenario may add it by a command. */
  readonly hasMirrorFlag?: boolean;
  readonly serverFlags?: readonly string[];
  readonly backupFlags?: readonly string[];
  /** Whether a disk that fills up raises an alarm, as it does by default. */
  readonly hasDiskAlert?: boolean;
}

export interface Running {
  readonly ended: Promise<Result>;
  /** Does nothing if the command has ended. */
  signal(signal: Deno.Signal): void;
}

const COMMAND_TIMEOUT_MS = 120_000;

export class Machine implements AsyncDisposable {
  readonly port = findFreePorts(1);
  readonly url = `http://127.0.0.1:${this.port}`;
  readonly disks: Disks;
  readonly dataDir: string;
  readonly mirror: string;
  readonly backup: string;
  /** The scripts and commands that were run, and their output. */
  readonly history: string[] = [];
  /** The bucket's directory. This and the next two settings take effect at the next start. */
  folder: string;
  /** Whether `--buckets` names the folder. Otherwise the bucket is in the data directory. */
  isFolderServed = true;
  /** The names of the configured master keys, newest first. */
  keys: readonly string[] = [];
  readonly #options: MachineOptions;
  readonly #temp: TempDir;
  readonly #processes = new AsyncDisposableStack();
  #server: Running | undefined;
  #client: ObjectClient | undefined;

  static async open(options: MachineOptions): Promise<Machine> {
    await using opened = new AsyncDisposableStack();
    const machine = opened.use(new Machine(await TempDir.make(), options));
    Deno.chmodSync(machine.root, 0o755); // Other users must be able to reach the folder.
    for (const name of options.plugged) await machine.disks.plug(name);
    opened.move();
    return machine;
  }

  private constructor(temp: TempDir, options: MachineOptions) {
    const { paths } = this.#options = options;
    this.#temp = temp;
    this.disks = new Disks(temp.path, options.disks);
    this.dataDir = `${temp.path}/${paths.dataDir}`;
    this.folder = `${temp.path}/${paths.folder}`;
    this.mirror = `${temp.path}/${paths.mirror}`;
    this.backup = `${temp.path}/${paths.backup}`;
  }

  get root(): string {
    return this.#temp.path;
  }

  get isRunning(): boolean {
    return this.#server !== undefined;
  }

  /** The AWS SDK, with connections to the running server. */
  get client(): ObjectClient {
    return this.#client ??= new ObjectClient({ url: this.url, authorityFile: undefined }, {
      credentials: { ...CREDENTIALS },
    });
  }

  /** Starts the server. Returns its output if it refuses to start. */
  async tryStart(): Promise<string | undefined> {
    const { main, hasMirrorFlag, serverFlags = [] } = this.#options;
    const mirror = hasMirrorFlag ? [`--replicate=*=${this.mirror}`] : [];
    const process = this.#spawn([
      ...this.#program(),
      "--console-port=off",
      ...mirror,
      ...serverFlags,
    ]);
    const output = new ChildOutput(process, /^zs3 ready /m, {
      isEarlierRelease: main !== undefined,
    });
    const ended = Promise.all([process.status, output.ended])
      .then(([{ code }]) => ({ code, text: output.stdout + output.stderr }));
    const server = this.#track(process, ended);
    if (!await output.ready.then(() => true, () => false)) return (await ended).text;
    this.#server = server;
  }

  async start(): Promise<void> {
    const refusal = await this.tryStart();
    if (refusal !== undefined) throw new Error(`the server did not start: ${refusal}`);
  }

  async stop(signal: "SIGTERM" | "SIGKILL" = "SIGTERM"): Promise<void> {
    const server = this.#server;
    this.#server = undefined;
    server?.signal(signal);
    await server?.ended;
    this.#client?.destroy();
    this.#client = undefined;
  }

  async restart(): Promise<void> {
    await this.stop();
    await this.start();
  }

  signalServer(signal: Deno.Signal): void {
    this.#server?.signal(signal);
  }

  /** Starts a command of zs3 with the server's settings. */
  launch(words: readonly string[]): Running {
    const running = this.#capture([...this.#program(), ...words]);
    const timer = setTimeout(() => running.signal("SIGKILL"), COMMAND_TIMEOUT_MS);
    const ended = running.ended.then((result) => {
      clearTimeout(timer);
      this.history.push(
        `$ zs3 ${words.join(" ")} # exits with ${result.code}`,
        result.text.slice(-1500),
      );
      return result;
    });
    return { ...running, ended };
  }

  command(...words: string[]): Promise<Result> {
    return this.launch(words).ended;
  }

  /** Returns the command line of the machine's backup. */
  backupWords(): string[] {
    return ["backup", `--to=${this.backup}`, ...this.#options.backupFlags ?? []];
  }

  backUp(): Promise<Result> {
    return this.command(...this.backupWords());
  }

  /**
   * Runs a script of the release's source tree with the shipped permissions and the server's
   * settings, for a scenario that needs the server in its own process.
   */
  runScript(path: string, ...args: string[]): Promise<Result> {
    const script = `${dirname(this.#options.main ?? MAIN)}/${path}`;
    return this.#capture([Deno.execPath(), "run", "--quiet", ...DENO_FLAGS, script, ...args]).ended;
  }

  /**
   * Runs a shell script as the server's user, in `$WORK`, which is on none of the disks. The
   * bucket's name in capitals, such as `$PHOTOS`, is the folder.
   */
  async shell(script: string, environment = {}): Promise<void> {
    const { user, bucket } = this.#options;
    const WORK = `${this.root}/work`;
    Deno.mkdirSync(WORK, { recursive: true });
    this.history.push(`$ ${script}`);
    const [path, ...words] = [...LAUNCHERS[user], "bash", "-ec", script];
    await runTool({ path }, words, {
      cwd: WORK,
      environment: { [bucket.toUpperCase()]: this.folder, WORK, LC_ALL: "C", ...environment },
    });
  }

  send(method: string, path: string, headers = {}, body?: string): Promise<Result> {
    return send(this.url, method, path, headers, body);
  }

  status(): Promise<Status> {
    return readStatus(this.url);
  }

  /** Lists the bucket. Returns "ok", or the name of the error. */
  list(): Promise<string> {
    return this.client.attempt(new ListObjectsV2Command({ Bucket: this.#options.bucket }));
  }

  /** Waits until the mirror has followed all changes, unless the bucket is unavailable. */
  async untilCopied(): Promise<void> {
    let target;
    await until(async () => {
      if (await this.list() !== "ok") return true;
      target = (await this.status()).serverTargets?.[0];
      return target?.state === "current";
    }, () => `a current mirror: ${JSON.stringify(target)}`);
  }

  /** Also fails the test if the program has left a state file that its table lacks. */
  async [Symbol.asyncDispose](): Promise<void> {
    await using _temp = this.#temp;
    await using _disks = this.disks;
    await this.stop("SIGKILL");
    await this.#processes.disposeAsync();
    if (this.#options.main !== undefined) return;
    [this.dataDir, this.mirror, this.backup].forEach(assertKnownNames);
  }

  #program(): string[] {
    const { main } = this.#options;
    if (main === undefined) return programCommand();
    return [Deno.execPath(), ...scriptOptions(main, [], {}).args ?? []];
  }

  #settings(): Record<string, string> {
    const { main, bucket, otherBuckets = [], hasDiskAlert } = this.#options;
    const keys = this.keys.map((name) => `${name}:${btoa(name.padEnd(32))}`);
    const spec = this.isFolderServed ? `${bucket}:dir=${this.folder}` : bucket;
    return {
      ZS3_ACCESS_KEY: CREDENTIALS.accessKeyId,
      ZS3_SECRET_KEY: CREDENTIALS.secretAccessKey,
      ZS3_HOST: "127.0.0.1",
      ZS3_PORT: String(this.port),
      ZS3_DATA_DIR: this.dataDir,
      ZS3_BUCKETS: [...otherBuckets, spec].join(),
      ...(keys.length > 0 && { ZS3_ENCRYPTION_KEYS: keys.join() }),
      ...(!hasDiskAlert && { ZS3_DISK_ALERT: "100" }),
      ...(main === undefined && HTTP_LISTENER !== "deno" && { ZS3_HTTP: HTTP_LISTENER }),
    };
  }

  #spawn(words: readonly string[]): Deno.ChildProcess {
    const [path, ...args] = [...LAUNCHERS[this.#options.user], ...words];
    return new Deno.Command(path, { ...scriptOptions(MAIN, [], this.#settings()), args }).spawn();
  }

  #capture(words: readonly string[]): Running {
    const process = this.#spawn(words);
    const ended = process.output().then(({ code, stdout, stderr }) => ({
      code,
      text: [stdout, stderr].map((it) => new TextDecoder().decode(it)).join(""),
    }));
    return this.#track(process, ended);
  }

  #track(process: Deno.ChildProcess, ended: Promise<Result>): Running {
    this.#processes.defer(async () => {
      killChild(process);
      await ended;
    });
    return {
      ended,
      signal(signal) {
        try {
          process.kill(signal);
        } catch (error) {
          if (!(error instanceof TypeError)) throw error;
        }
      },
    };
  }
}
