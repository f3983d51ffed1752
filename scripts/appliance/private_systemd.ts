/** Boots a systemd in namespaces, which runs only the unit of zs3. */

import { basename } from "node:path";
import { fileURLToPath } from "node:url";
import { READY_LINE, VARIABLES } from "./expect.ts";
import type { StandIn } from "./stand_in.ts";
import { runTool, Skipped } from "./tool.ts";

export const UNIT = new URL("zs3.service", import.meta.url);
export const START_MS_MAX = 60_000;

/** Removes the cgroup that boot_systemd.sh has created, once its killed processes have exited. */
const REMOVE_CGROUP = `
  umount --lazy /sys/fs/cgroup && mount -t cgroup2 cgroup2 /sys/fs/cgroup
  for _ in $(seq 50); do
    [ -d "/sys/fs/cgroup/$1" ] || exit 0
    find "/sys/fs/cgroup/$1" -depth -type d -delete || sleep 0.1
  done`;

export async function requireNamespaces(): Promise<void> {
  try {
    await runTool("unshare", [
      "--mount",
      "--pid",
      "--cgroup",
      "--fork",
      "mount",
      "--make-rprivate",
      "/",
    ]);
    await Deno.stat("/lib/systemd/systemd");
  } catch (error) {
    if (error instanceof Skipped) throw error;
    throw new Skipped("namespaces or systemd are unavailable", { cause: error });
  }
}

export class Manager implements AsyncDisposable {
  readonly #dir: string;
  readonly #process: Deno.ChildProcess;

  constructor(standIn: StandIn, dir: string) {
    this.#dir = dir;
    const script = fileURLToPath(new URL("boot_systemd.sh", import.meta.url));
    const flags = ["--mount", "--pid", "--uts", "--ipc", "--cgroup", "--mount-proc"];
    this.#process = new Deno.Command("unshare", {
      args: [
        ...flags,
        "--fork",
        "--kill-child",
        "sh",
        script,
        fileURLToPath(UNIT),
        standIn.dir,
        dir,
      ],
      env: VARIABLES,
      stdin: "null",
      stdout: "null",
      stderr: "null",
    }).spawn();
  }

  /**
   * Waits for the service and returns its URL. On timeout, throws with the service's error output.
   */
  async ready(): Promise<string> {
    const end = Date.now() + START_MS_MAX;
    while (Date.now() < end) {
      const [, url] = READY_LINE.exec(await readOr(`${this.#dir}/out`)) ?? [];
      if (url !== undefined) return url.replace("0.0.0.0", "127.0.0.1");
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
    throw new Error(`not ready under systemd:\n${await readOr(`${this.#dir}/err`)}`);
  }

  async control(verb: string): Promise<void> {
    await this.command("systemctl", verb, "zs3.service");
  }

  async show(property: string): Promise<string> {
    return await this.command(
      "systemctl",
      "show",
      "--value",
      `--property=${property}`,
      "zs3.service",
    );
  }

  /** Checks that `path` is read-only in the service's mount namespace, even for root. */
  async expectReadOnly(pid: string, path: string): Promise<void> {
    const output = await this.command("nsenter", `--target=${pid}`, "--mount", "touch", path)
      .catch(String);
    if (!String(output).includes("Read-only file system")) throw new Error(`${path}: ${output}`);
  }

  /** Runs a command inside the private systemd's namespaces. */
  async command(...words: readonly string[]): Promise<string> {
    const pid = (await Deno.readTextFile(
      `/proc/${this.#process.pid}/task/${this.#process.pid}/children`,
    )).trim();
    return await runTool("nsenter", [`--target=${pid}`, "--mount", "--pid", "--", ...words]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    try {
      this.#process.kill("SIGKILL");
    } catch (error) {
      if (!(error instanceof TypeError)) throw error; // The process has already exited.
    }
    await this.#process.status;
    // An empty cgroup that remains is harmless.
    const words = ["--mount", "--cgroup", "sh", "-ec", REMOVE_CGROUP, "sh", basename(this.#dir)];
    await runTool("unshare", words).catch(() => {});
  }
}

export async function readOr(path: string): Promise<string> {
  try {
    return await Deno.readTextFile(path);
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return "";
    throw error;
  }
}
