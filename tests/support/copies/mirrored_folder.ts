/** Serves a folder as the bucket `own`, with a mirror, from the shipped program without root. */

import { assert, assertEquals } from "@std/assert";
import { AwsClient } from "aws4fetch";
import { existsSync } from "node:fs";
import type { Status } from "../../../src/api/admin/status.ts";
import { md5 } from "../bytes.ts";
import { ChildOutput, killChild, scriptOptions } from "../programs/child.ts";
import { MAIN, programCommand } from "../programs/program.ts";
import { until } from "../until.ts";

const KEYS = { accessKeyId: "minioadmin", secretAccessKey: "minioadmin" };
const signer = new AwsClient({ ...KEYS, service: "s3", retries: 0 });
const AS_USER = Deno.uid() === 0
  ? ["unshare", "--user", "--map-user=1000", "--map-group=1000"]
  : [];

export class MirroredFolder implements AsyncDisposable {
  readonly folder: string;
  readonly copies: string;
  url = "";
  #running: { process: Deno.ChildProcess; output: ChildOutput } | undefined;

  constructor(readonly root: string) {
    this.folder = `${root}/folder`;
    this.copies = `${root}/mirror/own`;
    Deno.mkdirSync(this.folder);
  }

  async start(settings = ""): Promise<void> {
    const [path, ...args] = [
      ...AS_USER,
      ...programCommand(),
      ...["--host=127.0.0.1", "--port=0", "--threads=2", "--disk-alert=100"],
      `--data-dir=${this.root}/data`,
      `--buckets=own:dir=${this.folder}${settings}`,
      `--replicate=*=${this.root}/mirror`,
    ];
    const process = new Deno.Command(path, { ...scriptOptions(MAIN, [], {}), args }).spawn();
    this.#running = { process, output: new ChildOutput(process, /^zs3 ready (\S+)\n/m) };
    [, this.url] = await this.#running.output.ready;
  }

  async stop(signal: "SIGTERM" | "SIGKILL" = "SIGTERM"): Promise<void> {
    if (this.#running === undefined) return;
    const { process, output } = this.#running;
    this.#running = undefined;
    if (signal === "SIGKILL") killChild(process);
    else process.kill(signal);
    const { success } = await process.status;
    await output.ended;
    assert(success || signal === "SIGKILL", output.stderr);
  }

  async send(method: string, path: string, body?: Uint8Array<ArrayBuffer>, more = {}) {
    const init = { method, body, headers: { connection: "close", "x-zs3-command": "1", ...more } };
    const response = await fetch(await signer.sign(this.url + path, init));
    const { status, headers } = response;
    const bytes = await response.bytes();
    return { status, headers, hash: md5(bytes), text: new TextDecoder().decode(bytes) };
  }

  get(key: string) {
    return this.send("GET", `/own/${encodeURI(key)}`);
  }

  decide(key: string, keep: "file" | "copy") {
    return this.send("POST", `/_zs3/repair?bucket=own&key=${encodeURIComponent(key)}&keep=${keep}`);
  }

  async status(): Promise<Required<Status>> {
    return JSON.parse((await this.send("GET", "/_zs3/status")).text);
  }

  /** Returns whether the server has an inotify watch on the folder. */
  isWatching(): boolean {
    const descriptors = `/proc/${this.#running?.process.pid}/fdinfo`;
    const watch = ` ino:${Deno.statSync(this.folder).ino.toString(16)} `;
    return new Deno.Command("grep", { args: ["-rqs", watch, descriptors] }).outputSync().success;
  }

  /** Runs a whole pass that begins after this call. */
  async scrub(): Promise<void> {
    const path = `${this.root}/data/.index/scrub.json`;
    const calledMs = Date.now();
    const { isNew } = JSON.parse((await this.send("POST", "/_zs3/scrub")).text);
    // Polling the status instead would slow the scrub down.
    await until(() => {
      const state = existsSync(path) ? JSON.parse(Deno.readTextFileSync(path)) : {};
      return state.running === undefined && state.last?.endedMs >= calledMs;
    }, "the end of the scrub");
    if (!isNew) await this.scrub();
  }

  async untilMirrored(key: string, hash: string | undefined): Promise<void> {
    await until(() => hashOf(`${this.copies}/${key}`) === hash, `the mirror's copy of ${key}`);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop("SIGKILL");
  }
}

/** Returns the MD5 of a file, or undefined if it does not exist. */
export function hashOf(path: string): string | undefined {
  try {
    return md5(Deno.readFileSync(path));
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return undefined;
    throw error;
  }
}

/** Overwrites a file in place and restores its times, as an encrypted container is saved. */
export function overwriteKeepingTime(path: string, bytes: Uint8Array): void {
  const { atime, mtime } = Deno.statSync(path);
  using file = Deno.openSync(path, { write: true });
  assertEquals(file.writeSync(bytes), bytes.length);
  file.utimeSync(atime, mtime);
}

/** Operations that give a file a new change time without editing it. */
export const NOT_EDITS: Record<string, (path: string, outside: string) => void> = {
  chmod: (path) => Deno.chmodSync(path, Deno.statSync(path).mode & 0o777),
  link(path, outside) {
    Deno.linkSync(path, outside);
    Deno.removeSync(outside);
  },
  move(path, outside) {
    const seconds = Math.floor(Number(Deno.statSync(path).mtime) / 1000);
    Deno.copyFileSync(path, outside);
    Deno.utimeSync(outside, seconds, seconds);
    Deno.renameSync(outside, path);
  },
  timeZone(path) {
    const time = new Date(Number(Deno.statSync(path).mtime) + 3_600_000);
    Deno.utimeSync(path, time, time);
  },
};
