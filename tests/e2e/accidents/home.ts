/** A home server whose bucket `photos` suffers an accident. Only mounts need root. */

import { existsSync } from "node:fs";
import * as s3 from "@aws-sdk/client-s3";
import { ObjectClient } from "../../support/clients/object_client.ts";
import { runTool } from "../../support/clients/tools.ts";
import { Mount } from "../../support/disks/mount.ts";
import { Program, runProgram } from "../../support/programs/program.ts";
import { UNPRIVILEGED } from "../../support/programs/unprivileged.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

export const PLACES = ["a served folder", "a served disk", "a bucket's disk", "the data directory"];

export interface Setup {
  readonly place: string;
  readonly hasMirror: boolean;
  /** Whether the backup is on the folder's disk, which the photos fill to 60%, and has links. */
  readonly isCramped: boolean;
  readonly hasCreationTimes: boolean;
}

export interface Result {
  readonly code: number;
  readonly text: string;
}

export const DISK_BYTES = 32 * 1024 * 1024;
/** The creation time of the root of each disk, except for the older one. */
const FORMATTED_SECONDS = 1_700_000_000;

export class Home implements AsyncDisposable {
  /** The commands that were run, and their output. */
  readonly history: string[] = [];
  root = "";
  folder = "";
  backup = "";
  /** The mount point of the folder's disk. */
  disk = "";
  client: ObjectClient;
  readonly #cleanup = new AsyncDisposableStack();
  #program: Program | undefined;
  #mount: Mount;

  constructor(readonly setup: Setup) {}

  /** Mounts the system disk, and creates the empty mount point of the folder's disk on it. */
  async open(): Promise<void> {
    const { place, isCramped } = this.setup;
    this.root = this.#cleanup.use(await TempDir.make()).path;
    const system = `${this.root}/system`;
    Deno.mkdirSync(system);
    await this.#format("system", 8 * DISK_BYTES);
    this.#cleanup.use(await Mount.at(system, ["-o", "loop", `${this.root}/system.img`]));
    [this.disk, this.folder] = {
      "a served folder": [`${system}/disk`, `${system}/disk/my photos`],
      "a served disk": [`${system}/disk`, `${system}/disk`],
      "a bucket's disk": [`${system}/data/photos`, `${system}/data/photos`],
      "the data directory": [`${system}/disk`, `${system}/disk/data/photos`],
    }[place];
    this.backup = `${isCramped ? this.disk : this.root}/backup`;
    Deno.mkdirSync(this.folder, { recursive: true });
    await this.#format("photos", DISK_BYTES);
    await this.#format("blank", DISK_BYTES);
  }

  get dataDir(): string {
    const isInside = this.setup.place === "the data directory";
    return `${isInside ? this.disk : `${this.root}/system`}/data`;
  }

  /** The older disk is formatted when it is first mounted. */
  async mount(name: "photos" | "blank" | "older"): Promise<void> {
    if (!existsSync(`${this.root}/${name}.img`)) {
      await this.#format(name, DISK_BYTES, FORMATTED_SECONDS - 86_400);
    }
    const words = ["-o", "loop", `${this.root}/${name}.img`];
    this.#mount = this.#cleanup.use(await Mount.at(this.disk, words));
  }

  async unplug(): Promise<void> {
    await this.#mount[Symbol.asyncDispose]();
  }

  async start(): Promise<void> {
    const { place, hasMirror } = this.setup;
    this.#program = await Program.start({
      launcher: UNPRIVILEGED,
      dataDir: this.dataDir,
      flags: [
        place.startsWith("a served") ? `--buckets=photos:dir=${this.folder}` : "--buckets=photos",
        "--console-port=off",
        ...(hasMirror ? [`--replicate=*=${this.root}/mirror`] : []),
      ],
    });
    this.#cleanup.use(this.#program);
    this.client = this.#cleanup.use(new ObjectClient(this.#program));
  }

  async stop(): Promise<void> {
    const program = this.#program;
    this.#program = undefined;
    await program?.stop();
  }

  async restart(): Promise<void> {
    await this.stop();
    await this.start();
  }

  get isRunning(): boolean {
    return this.#program !== undefined;
  }

  /** Runs a script as the owner. $PHOTOS is the folder, and $WORK a directory on another disk. */
  async shell(script: string, environment = {}): Promise<void> {
    const WORK = `${this.root}/work`;
    Deno.mkdirSync(WORK, { recursive: true });
    this.history.push(`$ ${script}`);
    const [path, ...words] = [...UNPRIVILEGED, "bash", "-ec", script];
    await runTool({ path }, words, {
      cwd: WORK,
      environment: { PHOTOS: this.folder, WORK, LC_ALL: "C", ...environment },
    });
  }

  /** Runs a command of zs3 against the server. */
  command(...words: string[]): Promise<Result> {
    return this.#run([...words, `--port=${new URL(this.#program.url).port}`]);
  }

  backUp(...flags: string[]): Promise<Result> {
    const words = ["backup", `--data-dir=${this.dataDir}`, `--to=${this.backup}`, ...flags];
    return this.#run(this.setup.isCramped ? [...words, "--link"] : words);
  }

  /** Returns "ok", or the name of the error. */
  list(): Promise<string> {
    return this.client.attempt(new s3.ListObjectsV2Command({ Bucket: "photos" }));
  }

  /** Waits until the mirror has followed all changes, unless the bucket is unavailable. */
  async untilCopied(): Promise<void> {
    let state;
    await until(async () => {
      if (await this.list() !== "ok") return true;
      const { serverTargets } = await (await fetch(`${this.#program.url}/_zs3/status`)).json();
      state = serverTargets[0];
      return state?.state === "current";
    }, () => `a current mirror: ${JSON.stringify(state)}`);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#cleanup.disposeAsync();
  }

  async #run(words: string[]): Promise<Result> {
    const { code, stdout, stderr } = await runProgram(words, {}, UNPRIVILEGED);
    const text = stdout + stderr;
    this.history.push(`$ zs3 ${words.join(" ")} # exits with ${code}`, text.slice(-1500));
    return { code, text };
  }

  /** Inodes of 128 bytes have no room for a creation time. */
  async #format(name: string, bytes: number, seconds = FORMATTED_SECONDS): Promise<void> {
    const inodeBytes = this.setup.hasCreationTimes ? 256 : 128;
    const flags = `-q -m0 -b4096 -O^has_journal -I${inodeBytes} -N2000`.split(" ");
    const words = [...flags, `${this.root}/${name}.img`, `${bytes / 1024}k`];
    await runTool({ path: "mkfs.ext4" }, words, {
      environment: { E2FSPROGS_FAKE_TIME: `${seconds}` },
    });
  }
}
