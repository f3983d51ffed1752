/**
 * Nodes of one cluster with fixed ports and data directories, each of which can run any release.
 */

import { AwsClient } from "../clients/aws_client.ts";
import { findFreePorts } from "../programs/free_ports.ts";
import { Program } from "../programs/program.ts";
import { TempDir } from "../temp_dir.ts";

export class NodeGroup {
  /** The running nodes, with undefined for a stopped one. */
  nodes = [];
  environment = { ZS3_CLUSTER_SECRET: crypto.randomUUID() };

  /** `flagsOf` receives a node's index and the first port, and returns its additional flags. */
  static async start(count, flagsOf, main = undefined, ports = count) {
    const group = Object.assign(new NodeGroup(), { flagsOf, port: findFreePorts(ports) });
    group.indexes = Array.from({ length: count }, (_, index) => index);
    group.temp = await TempDir.make();
    try {
      for (const index of group.indexes) await group.start(index, main);
    } catch (error) {
      await group[Symbol.asyncDispose]();
      throw error;
    }
    return group;
  }

  dataDir(index) {
    return `${this.temp.path}/${index}`;
  }

  listFlags(index) {
    return [
      ...["--distributed", "--discovery=off", "--host=127.0.0.1", `--port=${this.port + index}`],
      `--data-dir=${this.dataDir(index)}`,
      ...this.flagsOf(index, this.port),
    ];
  }

  async start(index, main = undefined) {
    const flags = this.listFlags(index);
    this.nodes[index] = await Program.start({ main, flags, environment: this.environment });
  }

  async stop(index, signal = "SIGTERM") {
    await using node = this.nodes[index];
    this.nodes[index] = undefined;
    await node.stop(signal);
  }

  client(index, maxAttempts = 1) {
    return new AwsClient({ url: `http://127.0.0.1:${this.port + index}` }, { maxAttempts });
  }

  async status(index) {
    return await (await fetch(`http://127.0.0.1:${this.port + index}/_zs3/status`)).json();
  }

  /** Returns the hashes of the block files of a node. */
  blocks(index) {
    const root = `${this.dataDir(index)}/.cas`;
    return [...Deno.readDirSync(root)].filter(({ isDirectory }) => isDirectory)
      .flatMap(({ name }) => [...Deno.readDirSync(`${root}/${name}`)])
      .flatMap(({ name }) => /^(\w+)\.blob$/.exec(name)?.[1] ?? []);
  }

  async [Symbol.asyncDispose]() {
    for (const node of this.nodes) await node?.[Symbol.asyncDispose]();
    await this.temp[Symbol.asyncDispose]();
  }
}
