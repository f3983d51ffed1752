/**
 * Measures the time from the call of the library's `startServer` until it resolves, in Node.js and
 * in Deno. Each sample is the first start in a new process, so it includes loading the program.
 */

import { ROOT } from "./harness/builds.ts";
import type { Benchmark } from "./harness/run.ts";

const SAMPLE = `
  import { startServer } from "zs3";
  const startMs = performance.now();
  const s3 = await startServer({ buckets: ["uploads"] });
  console.log(String(performance.now() - startMs));
  await s3.close();`;
const RUNTIMES = { "Node.js": ["node"], "Deno": [Deno.execPath(), "run", "-A"] };

export const benchmark: Benchmark = {
  flags: { rounds: 20 },
  positional: "rounds",
  async measure(run): Promise<void> {
    const project = run.dir;
    const tarball = await outputOf(
      ["npm", "pack", "--silent", `--pack-destination=${project}`],
      ROOT,
    );
    await Deno.writeTextFile(`${project}/package.json`, "{}");
    await Deno.writeTextFile(`${project}/sample.mjs`, SAMPLE);
    await outputOf(["npm", "install", "--silent", "--no-audit", `./${tarball}`], project);
    await run.interleave(Object.entries(RUNTIMES), async ([name, command]) => {
      const readyMs = Number(await outputOf([...command, "sample.mjs"], project));
      run.report(name, "startServer", { readyMs });
    });
  },
};

async function outputOf([program = "", ...args]: readonly string[], cwd: string): Promise<string> {
  const { success, stdout } = await new Deno.Command(program, { args, cwd, stderr: "inherit" })
    .output();
  if (!success) throw new Error(`${program} ${args.join(" ")} failed`);
  return new TextDecoder().decode(stdout).trim();
}
