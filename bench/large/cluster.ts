/** Starts the two nodes of a large data set. Each of them stores every block. */

import { startZs3, type Subject } from "../harness/subject.ts";

export interface LargeCluster {
  /** The command that starts zs3. */
  readonly command: readonly string[];
  /** The directory that contains the data directories `1/data` and `2/data`. */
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
): Promise<readonly [Subject, Subject]> {
  const start = async (number: number) => opened.use(await startNode(cluster, number, flags));
  return await Promise.all([start(1), start(2)]);
}

export async function startNode(
  cluster: LargeCluster,
  number: number,
  flags: readonly string[] = [],
): Promise<Subject> {
  const ports = await Deno.readTextFile(`${cluster.dir}/ports`).then((text) => text.split(" "));
  const bootstrap = `--bootstrap=${ports.map((port) => `127.0.0.1:${port}`).join()}`;
  return await startZs3(`node ${number}`, [
    ...cluster.command,
    ...["--distributed", "--discovery=off", "--replicas=2", "--scrub-interval=off"],
    `--port=${ports[number - 1]}`,
    cluster.index === undefined ? bootstrap : `--index=${cluster.index}`,
    ...flags,
  ], `${cluster.dir}/${number}`);
}
