/** Serves the bucket `photos` without root, on a real file system that other programs use too. */

import { equal } from "@std/assert";
import * as s3 from "@aws-sdk/client-s3";
import { ObjectClient } from "../clients/object_client.ts";
import { findTool, runTool } from "../clients/tools.ts";
import { hashOf } from "../copies/mirrored_folder.ts";
import { killChild } from "../programs/child.ts";
import { Program, runProgram } from "../programs/program.ts";
import { runInProcess } from "../programs/run_in_process.ts";
import { canRunUnprivileged, UNPRIVILEGED } from "../programs/unprivileged.ts";
import { findMinio, startMinio } from "../services/other_servers.ts";
import { TempDir } from "../temp_dir.ts";
import { until } from "../until.ts";
import { mayMount } from "./mount.ts";
import { SmallDisk } from "./small_disk.ts";
import { filesBelow } from "./tree.ts";

export interface Place {
  readonly kind: "a served folder" | "the data directory" | "MinIO's volume";
  readonly disk: "ext4" | "rclone" | keyof typeof POOLS;
  readonly hasMirror?: boolean;
  /** The mode of a pool's last disk. "NC" forbids new files, and "RO" all changes. */
  readonly lastBranch?: "NC" | "RO";
}

/** Both pools have the default policies. */
const POOLS = {
  "mergerfs": "allow_other,cache.files=partial",
  "mergerfs of OpenMediaVault": "defaults,allow_other,cache.files=off,use_ino",
};

export const lacksPrograms = !await mayMount() || !canRunUnprivileged() ||
  !["rsync", "git", "mergerfs", "rclone", "setfacl"].every((name) => findTool(name));

export class Neighborhood implements AsyncDisposable {
  folder = "";
  client: ObjectClient;
  readonly #cleanup = new AsyncDisposableStack();
  #program: Program | undefined;
  #temp = "";
  #root = "";
  #lastDisk = "";
  #steps = 0;

  constructor(readonly place: Place) {}

  async open(): Promise<void> {
    this.#temp = this.#cleanup.use(await TempDir.make()).path;
    this.#root = await this.#mount();
    const inner = { "the data directory": "/data", "MinIO's volume": "/data/.zs3-data" };
    this.folder = `${this.#root}${inner[this.place.kind] ?? ""}/photos`;
    if (this.place.kind === "MinIO's volume") await this.#fillMinio();
    else {
      Deno.mkdirSync(`${this.folder}/album`, { recursive: true });
      await this.shell("for n in $(seq 9); do echo $n >album/$n; done");
    }
    await this.start();
    await this.untilConsistent("the first start");
  }

  async start(): Promise<void> {
    const { kind, hasMirror = true } = this.place;
    const isServed = kind === "a served folder";
    this.#program = await Program.start({
      launcher: UNPRIVILEGED,
      dataDir: `${isServed ? this.#temp : this.#root}/data`,
      environment: isServed ? {} : { MINIO_DEFAULT_BUCKETS: "photos" },
      flags: [
        isServed ? `--buckets=photos:dir=${this.folder}` : "server",
        "--console-port=off",
        ...(hasMirror ? [`--replicate=*=${this.#temp}/mirror`] : []),
      ],
    });
    this.#cleanup.use(this.#program);
    this.client = this.#cleanup.use(new ObjectClient(this.#program));
  }

  async stop(): Promise<void> {
    this.#program = void await this.#program?.stop();
  }

  get mirror(): string {
    return `${this.#temp}/mirror`;
  }

  get log(): string {
    return this.#program.stdout + this.#program.stderr;
  }

  /** Runs a script in the bucket's directory, and returns its output. */
  async shell(script: string): Promise<string> {
    const WORK = `${this.#temp}/work${++this.#steps}`;
    Deno.mkdirSync(WORK);
    const environment = { WORK, N: `${this.#steps}`, LAST_DISK: this.#lastDisk };
    const run = await runTool({ path: "sh" }, ["-ec", script], { cwd: this.folder, environment });
    return run.stdout;
  }

  /** Runs a command of zs3 against the server, and returns its output. */
  async command(...words: string[]): Promise<string> {
    const all = [...words, `--port=${new URL(this.#program.url).port}`];
    return words[0] === "status"
      ? (await runProgram(all)).stdout
      : (await runInProcess(all)).output;
  }

  /** Waits until the listing and the mirror equal the files. A failed listing is not retried. */
  async untilConsistent(step: string): Promise<void> {
    let views = [];
    await until(async () => {
      const page = await this.client.send(new s3.ListObjectsV2Command({ Bucket: "photos" }));
      const listed = (page.Contents ?? []).map(({ Key, ETag }) => [Key, JSON.parse(ETag)]);
      views = [await hashFiles(this.folder), Object.fromEntries(listed)];
      if (this.place.hasMirror ?? true) views.push(await hashFiles(`${this.#temp}/mirror/photos`));
      return views.every((view) => equal(view, views[0]));
    }, () => `equal files, listing and mirror after ${step}: ${JSON.stringify(views)}`);
  }

  async untilHealthy(): Promise<void> {
    let status = "";
    await until(async () => !/^!/m.test(status = await this.command("status")), () => status);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#cleanup.disposeAsync();
  }

  async #mount(): Promise<string> {
    const { disk, kind, lastBranch = "RW" } = this.place;
    const add = async (type, sizeMiB) =>
      this.#cleanup.use(await SmallDisk.mount(type, sizeMiB)).path;
    if (disk === "ext4") return await add("ext4", 600); // A smaller one may lack creation times.
    // A pool shows the times of its first disk, and creates files on the one with more room.
    const disks = [await add("tmpfs", 64), this.#lastDisk = await add("tmpfs", 128)];
    const root = `${this.#temp}/mount`;
    const album = `${kind === "a served folder" ? "" : "data/"}photos/album`;
    for (const path of [root, ...disks.map((it) => `${it}/${album}`)]) {
      Deno.mkdirSync(path, { recursive: true });
    }
    const cache = ["--vfs-cache-mode=writes", `--cache-dir=${disks[0]}/cache`, "--config="];
    const branches = `${disks.join(":")}=${lastBranch}`;
    const [program, ...args] = disk === "rclone"
      ? ["rclone", "mount", "--allow-other", ...cache, disks[1], root]
      : ["mergerfs", "-f", "-o", `${POOLS[disk]},minfreespace=1M`, branches, root];
    const daemon = new Deno.Command(program, { args, stdout: "null", stderr: "null" }).spawn();
    this.#cleanup.defer(async () => {
      await new Deno.Command("umount", { args: ["-l", root] }).output();
      killChild(daemon);
      await daemon.status;
    });
    await until(() => [...Deno.readDirSync(root)].length > 0, program);
    return root;
  }

  async #fillMinio(): Promise<void> {
    await using minio = await startMinio(findMinio(), { drives: [`${this.#root}/data`] });
    using client = new ObjectClient(minio);
    await client.send(new s3.CreateBucketCommand({ Bucket: "photos" }));
    for (let n = 1; n <= 9; n++) await client.put("photos", `album/${n}`, `${n}\n`);
  }
}

async function hashFiles(folder: string): Promise<Record<string, string | undefined>> {
  const paths = (await Array.fromAsync(filesBelow(folder))).filter((path) => !path.includes("%~"));
  return Object.fromEntries(paths.map((path) => [path, hashOf(`${folder}/${path}`)]));
}
