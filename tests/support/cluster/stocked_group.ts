/** A group of nodes with objects, and the operator's commands for it. */

import * as s3 from "@aws-sdk/client-s3";
import { assertEquals } from "@std/assert";
import { ChildOutput, killChild } from "../programs/child.ts";
import { runProgram, spawnProgram } from "../programs/program.ts";
import { until } from "../until.ts";
import { NodeGroup } from "./node_group.ts";

const Bucket = "bucket";

export class StockedGroup extends NodeGroup {
  /** The size of each stored object, by its key. */
  #sizes = new Map();

  /** Returns a group without running nodes. They are peers unless `database` is a URL. */
  static async create(database = undefined, moreFlagsOf = (_index) => []) {
    const flagsOf = (index, port) => [
      ...(database ? [`--index=${database}`] : index > 0 ? [`--bootstrap=127.0.0.1:${port}`] : []),
      ...moreFlagsOf(index),
    ];
    return Object.assign(new StockedGroup(), await NodeGroup.start(0, flagsOf, undefined, 4));
  }

  address(index) {
    return `127.0.0.1:${this.port + index}`;
  }

  /** Starts a node without waiting until it is ready. */
  launch(index) {
    const process = spawnProgram([
      ...["--distributed", "--discovery=off", "--host=127.0.0.1", `--port=${this.port + index}`],
      ...[`--data-dir=${this.dataDir(index)}`, ...this.flagsOf(index, this.port)],
    ], this.environment);
    const output = new ChildOutput(process, /^zs3 ready/m);
    output.ready.catch(() => {});
    const ended = Promise.all([process.status, output.ended]);
    this.nodes[index] = {
      stop: (signal) => (process.kill(signal), ended),
      [Symbol.asyncDispose]: () => (killChild(process), ended),
    };
    return output;
  }

  run(asked, ...words) {
    return runProgram([...words, `--port=${this.port + asked}`]);
  }

  /** Waits for a problem in the node's status, and returns the match. */
  async untilProblem(index, pattern) {
    let text = "";
    const read = () => this.status(index).then(({ problems }) => problems.join("\n"), String);
    await until(async () => pattern.test(text = await read()), () => `${pattern} in: ${text}`);
    return pattern.exec(text);
  }

  async put(count, size = 5_000, parameters = {}) {
    using client = this.client(0);
    if (this.#sizes.size === 0) await client.send(new s3.CreateBucketCommand({ Bucket }));
    for (let left = count; left > 0; left--) {
      const Key = `${this.#sizes.size}`;
      await client.send(
        new s3.PutObjectCommand({ Bucket, Key, Body: Key.padEnd(size), ...parameters }),
      );
      this.#sizes.set(Key, size);
    }
  }

  async assertReadable(index) {
    using client = this.client(index);
    for (const [Key, size] of this.#sizes) {
      const { Body } = await client.send(new s3.GetObjectCommand({ Bucket, Key }));
      assertEquals(await Body.transformToString(), Key.padEnd(size));
    }
  }
}
