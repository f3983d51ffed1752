/** The deployments on which the suites run. */

import { UsageError } from "../../src/server/config/usage_error.ts";
import { type MinioOptions, type Peer, requireProgram, startMinio } from "../harness/peers.ts";
import { startTls, startZs3 } from "../harness/subject.ts";
import type { Suite } from "./operation.ts";

/** Returns a deployment with one server of each build, and MinIO if `--servers` names it. */
export function singleServers(options: MinioOptions = {}): Suite["deployment"] {
  return async ({ builds, flags }) => {
    const names = flags.string("servers");
    if (names !== "zs3" && names !== "zs3,minio") {
      throw new UsageError(`--servers must be zs3 or zs3,minio, not ${names}`);
    }
    const servers = builds.map(({ name, command }): Peer => ({
      name,
      start: (dir) => options.isTls ? startTls(command, dir, name) : startZs3(name, command, dir),
    }));
    if (names === "zs3") return servers;
    const { path } = await requireProgram("minio");
    // A scan of the earlier rows' objects can take ten times the CPU time of a row.
    const start = (dir: string) => startMinio(path, dir, { ...options, scansRarely: true });
    return [...servers, { name: "minio", start }];
  };
}
