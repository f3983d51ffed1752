/**
 * Times python/suite.py with zs3 and with moto, from the start of pytest to its exit. The
 * interpreter of `--python` needs the packages zs3, pytest and moto[server].
 */

import { runTool } from "../tests/support/clients/tools.ts";
import { requireProgram } from "./harness/peers.ts";
import type { Benchmark } from "./harness/run.ts";
import { timeSeconds } from "./harness/time.ts";

const PYTEST = [
  "-m",
  "pytest",
  "-q",
  "-p",
  "no:cacheprovider",
  `${import.meta.dirname}/python/suite.py`,
];

export const benchmark: Benchmark = {
  flags: { python: "python3", servers: "zs3,moto_server,moto_in_process", rounds: 4 },
  async measure(run): Promise<void> {
    const python = await requireProgram(run.flags.string("python"));
    const servers = run.flags.string("servers").split(",");
    const runSuite = async (server: string): Promise<void> => {
      const environment = { SUBJECT: server, AWS_EC2_METADATA_DISABLED: "true" };
      const { stdout } = await runTool(python, PYTEST, { environment });
      if (!stdout.includes("200 passed")) throw new Error(`tests were skipped: ${stdout}`);
    };
    for (const server of servers) await runSuite(server); // Warms the caches.
    await run.interleave(servers, async (server) => {
      run.report(server, "200 tests", { seconds: await timeSeconds(() => runSuite(server)) });
    });
  },
};
