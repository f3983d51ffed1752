/** The deployments on which the suites run. */

import { UsageError } from "../../src/server/config/usage_error.ts";
import { findFreePorts } from "../../tests/support/programs/free_ports.ts";
import { type MinioOptions, type Peer, requireProgram, startMinio } from "../harness/peers.ts";
import type { Run } from "../harness/run.ts";
import { findServers } from "../harness/servers.ts";
import { startTls, startZs3 } from "../harness/subject.ts";
import type { Suite } from "./operation.ts";

/** Returns a deployment with one server of each build, and MinIO if `--servers` names it. */
export function singleServers(options: MinioOptions = {}): Suite["deployment"] {
  return async (run) => [
    ...run.builds.map(({ name, command }): Peer => ({
      name,
      start(dir) {
        const variables = Object.entries(options.environment ?? {}).map((pair) => pair.join("="));
        const words = ["env", ...variables, ...command];
        if (options.isTls) return startTls(words, dir, name);
        return startZs3(name, [...words, ...options.hasConsole ? consoleFlags() : []], dir);
      },
    })),
    ...await findMinio(run, options),
  ];
}

/** Returns a server of each build, with the settings that the test libraries choose. */
export function testingServers({ builds }: Run): Promise<Peer[]> {
  const flags = ["--testing", "--durability=relaxed", "--log=off"];
  return Promise.resolve(builds.map(({ name, command }) => ({
    name,
    start: (dir) => startZs3(name, [...command, ...flags], dir),
  })));
}

/** Returns a cluster on peers and one on PostgreSQL. */
export function clusters(run: Run): Promise<Peer[]> {
  return findServers(run, ["peers", "postgres"]);
}

async function findMinio({ flags }: Run, options: MinioOptions): Promise<Peer[]> {
  const names = flags.string("servers");
  if (names === "zs3") return [];
  if (names !== "zs3,minio") {
    throw new UsageError(`--servers must be zs3 or zs3,minio, not ${names}`);
  }
  const { path } = await requireProgram("minio");
  // A scan of the earlier rows' objects can take ten times the CPU time of a row.
  const start = (dir: string) => startMinio(path, dir, { ...options, scansRarely: true });
  return [{ name: "minio", start }];
}

/** Puts the console on the port after that of the S3 API, where MinIO has it too. */
function consoleFlags(): string[] {
  const port = findFreePorts(2);
  return [`--port=${port}`, `--console-port=${port + 1}`];
}
