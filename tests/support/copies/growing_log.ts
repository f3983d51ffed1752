/** A served log with one copy, for the tests of files that grow. */

import { patternBytes } from "../bytes.ts";
import { runInProcess } from "../programs/run_in_process.ts";
import { type LineCopy, openLineWorld } from "./line_world.ts";
import type { OtherServer } from "../services/other_servers.ts";

/** Takes ownership of `behind`, the server that holds the copy instead of zs3. */
export async function openGrowingLog(
  kind: LineCopy | "mirror",
  size: number,
  behind?: OtherServer,
) {
  const world = await openLineWorld(kind === "mirror" ? "plain" : kind, false, behind);
  const path = `${world.folder}/app.log`;
  const to = kind === "mirror" ? `${world.path}/mirror` : world.url;
  let appends = 0;
  let restores = 0;
  Deno.writeFileSync(path, patternBytes(size));
  const append = () => Deno.writeTextFileSync(path, `line ${++appends}\n`, { append: true });
  return Object.assign(world, {
    file: path,
    append,
    add: () => world.zs3(`replication add ${world.scope} --to=${to}`),
    /** Appends between all steps of a copy, until the result is disposed of. */
    keepAppending(): Disposable {
      const fault = (request, next) => (append(), next(request));
      const timer = setInterval(append, 5);
      world.provider.faults.add(fault);
      return {
        [Symbol.dispose]: () => (clearInterval(timer), world.provider.faults.delete(fault)),
      };
    },
    /** Restores the log from its copy alone. */
    async restore(): Promise<Uint8Array> {
      const dir = `${world.path}/restored-${++restores}`;
      const words = ["restore", "photos/app.log", `--from=${to}`, `--to=${dir}`, "--port=0"];
      const { code, output } = await runInProcess(words, world.environment);
      if (code !== 0) throw new Error(output);
      return Deno.readFileSync(`${dir}/app.log`);
    },
    /** Copies all changes, and returns the number of bytes that the line has carried for that. */
    async countSent(): Promise<number> {
      const before = world.line.up.bytes;
      await world.settle();
      return world.line.up.bytes - before;
    },
  });
}
