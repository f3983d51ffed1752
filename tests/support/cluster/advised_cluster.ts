/** Real nodes, whose operator reads their status and follows its advice. No request is retried. */

import { assertEquals } from "@std/assert";
import { allSettled } from "../../../src/base/async/concurrency.ts";
import { clientOf } from "../copies/whole_server.ts";
import { ChildOutput, killChild } from "../programs/child.ts";
import { findFreePorts } from "../programs/free_ports.ts";
import { runProgram, spawnProgram } from "../programs/program.ts";
import { TempDir } from "../temp_dir.ts";
import { until } from "../until.ts";

const ROOT = { accessKeyId: "minioadmin", secretAccessKey: "minioadmin" };
const KEYS = Array.from({ length: 30 }, (_, number) => `key-${number}`);
const NODES_MAX = 5;

/** Flags by their names. An undefined value removes the flag. */
type Flags = Readonly<Record<string, string | number | undefined>>;

export class AdvisedCluster implements AsyncDisposable {
  readonly port = findFreePorts(NODES_MAX);
  readonly #secret = crypto.randomUUID();
  readonly #nodes = new Map<number, { process: Deno.ChildProcess; output: ChildOutput }>();

  private constructor(readonly temp: TempDir, readonly flags: Flags) {}

  /** Starts the nodes, and stores some objects. */
  static async open(count: number, flags: Flags = {}): Promise<AdvisedCluster> {
    await using opened = new AsyncDisposableStack();
    const cluster = opened.use(new AdvisedCluster(await TempDir.make(), flags));
    for (let index = 0; index < count; index++) await cluster.start(index);
    await cluster.#client(0).must("PUT", "/bkt");
    await cluster.upload();
    if (count > 1) await cluster.untilHealthy();
    opened.move();
    return cluster;
  }

  address(index: number): string {
    return `127.0.0.1:${this.port + index}`;
  }

  dataDir(index: number): string {
    return `${this.temp.path}/${index}`;
  }

  /** Starts a node, and resolves when it is ready. The caller need not wait for that. */
  start(index: number, changes: Flags = {}): Promise<unknown> {
    const flags = Object.entries({
      discovery: "off",
      host: "127.0.0.1",
      port: this.port + index,
      "data-dir": this.dataDir(index),
      "cluster-secret": this.#secret,
      bootstrap: index > 0 && !this.flags.index ? this.address(0) : undefined,
      ...this.flags,
      ...changes,
    }).flatMap(([name, value]) => value === undefined ? [] : `--${name}=${value}`);
    const process = spawnProgram(["--distributed", ...flags]);
    const output = new ChildOutput(process, /^zs3 ready /m);
    this.#nodes.set(index, { process, output });
    output.ready.catch(() => {});
    return output.ready;
  }

  async kill(...indexes: number[]): Promise<void> {
    await allSettled(indexes.map(async (index) => {
      const { process, output } = this.#nodes.get(index);
      this.#nodes.delete(index);
      killChild(process);
      await Promise.all([process.status, output.ended]);
    }));
  }

  /** Waits until the node's problems match, and returns the pattern's first group. */
  async untilAdvised(index: number, pattern: RegExp): Promise<string> {
    let text: string;
    const read = (): Promise<string> =>
      fetch(`http://${this.address(index)}/_zs3/status`)
        .then(async (response) => (await response.json()).problems.join("\n")).catch(String);
    await until(async () => pattern.test(text = await read()), () => `${pattern}, not: ${text}`);
    return pattern.exec(text)[1];
  }

  /** Runs a printed command, which must succeed. */
  async follow(command: string): Promise<void> {
    const { code, stdout, stderr } = await runProgram(command.split(" ").slice(1));
    assertEquals(code, 0, `${command}\n${stdout}${stderr}`);
  }

  async upload(): Promise<void> {
    for (const key of KEYS) await this.#client(0).must("PUT", `/bkt/${key}`, key.padEnd(5000));
  }

  /** Waits until no running node reports a problem, and reads all objects through each. */
  async untilHealthy(): Promise<void> {
    for (const index of this.#nodes.keys()) {
      await this.untilAdvised(index, /^$/);
      for (const key of KEYS) {
        assertEquals((await this.#client(index).must("GET", `/bkt/${key}`)).text, key.padEnd(5000));
      }
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill(...this.#nodes.keys());
    await this.temp[Symbol.asyncDispose]();
  }

  #client(index: number) {
    return clientOf(`http://${this.address(index)}`, ROOT);
  }
}
