/** Times whole jobs of s5cmd against zs3 and other servers. */

import { BUILD_FLAGS } from "./harness/builds.ts";
import { PEER_NAMES, requireProgram } from "./harness/peers.ts";
import type { Benchmark } from "./harness/run.ts";
import { findServers } from "./harness/servers.ts";
import { JOBS, withUploads, writeFiles } from "./jobs/jobs.ts";
import { runRound } from "./jobs/run_jobs.ts";
import { memoryTable, resultTables } from "./jobs/tables.ts";

export const benchmark: Benchmark = {
  flags: { ...BUILD_FLAGS, only: "", servers: ["zs3", ...PEER_NAMES].join(), rounds: 4, scale: 1 },
  async measure(run): Promise<string> {
    const jobs = withUploads(run.flags.select(JOBS));
    const scale = run.flags.positive("scale");
    const s5cmd = await requireProgram("s5cmd");
    const servers = await findServers(run);
    for (const files of new Set(jobs.map(({ files }) => files))) {
      await writeFiles(run.dir, files, scale);
    }
    await run.rounds(servers, (ordered) => runRound(run, ordered, { jobs, scale, s5cmd }));
    return `${resultTables(run.results)}\n${memoryTable(run.results)}`;
  },
};
