/** Starts the two nodes of a large data set. Each of them stores every block. */

import { Program } from "../../tests/support/program.ts";

export interface LargeCluster {
  /** The directory that contains the data directories `1` and `2`. */
  readonly dir: string;
  /** The URL of the PostgreSQL index, or undefined for a cluster of peers. */
  readonly index: string | undefined;
}

export const BUCKET = "bench";

/** Starts both nodes concurrently, because a peer is not ready without the other one. */
export async function startNodes(
  cluster: LargeCluster,
  opened: AsyncDisposableStack,
  flags: readonly string[] = [],
): Promise<readonly [Program, Program]> {
  const ports = await Deno.readTextFile(`${cluster.dir}/ports`).then((text) => text.split(" "));
  const bootstrap = `--bootstrap=${ports.map((port) => `127.0.0.1:${port}`).join()}`;
  const start = async (number: number) =>
    opened.use(
      await Program.start({
        dataDir: `${cluster.dir}/${number}`,
        flags: [
          ...["--distributed", "--discovery=off", "--replicas=2", "--scrub-interval=off"],
          `--port=${ports[number - 1]}`,
          cluster.index === undefined ? bootstrap : `--index=${cluster.index}`,
          ...flags,
        ],
      }),
    );
  return await Promise.all([start(1), start(2)]);
}
