/** Upgrades both kinds of cluster while they serve, with the commands of the manual. */

import { assertEquals, assertMatch } from "@std/assert";
import { allSettled } from "../../../src/base/async/concurrency.ts";
import { sleep, systemTimers } from "../../../src/base/async/timers.ts";
import { PREVIOUS_RELEASE } from "../../../src/cluster/transport/older_release.ts";
import { openTestDatabase } from "../../support/cluster/postgres.ts";
import { runProgram } from "../../support/programs/program.ts";
import { isTestedRelease, releasesSince } from "../../support/releases/last_release.ts";
import { findRelease } from "../../support/releases/releases.ts";
import { startOldCluster } from "../../support/releases/upgraded_cluster.ts";
import { until } from "../../support/until.ts";

const url = await openTestDatabase();
const manual = await Deno.readTextFile(new URL("../../../src/manual/upgrades.md", import.meta.url));
const [, procedure] = /^## A cluster\n(.*?)^## /ms.exec(manual);
/** The commands of the numbered steps, in order. */
const [beforeFirst, beforeOthers, afterLast] = Array.from(
  procedure.matchAll(/^ {7}zs3 (.*)$/gm),
  ([, words]) => words,
);

for (const release of releasesSince(PREVIOUS_RELEASE).filter(isTestedRelease)) {
  const main = await findRelease(release);
  for (const kind of ["peers", "PostgreSQL"]) testUpgrade(release, main, kind);
}

function testUpgrade(release: string, main: string | undefined, kind: string): void {
  const ignore = main === undefined || (kind === "PostgreSQL" && url === undefined);
  Deno.test(`a rolling upgrade from ${release} fails no request: ${kind}`, { ignore }, async () => {
    await using cluster = await startOldCluster(main, kind === "peers" ? undefined : url);
    const { port, indexes, keys } = cluster;
    // The manual's first node is 10.0.0.1, and the node whose turn it is has the address 10.0.0.2.
    const run = (command: string, index = 0) =>
      runProgram(
        command.replace("10.0.0.2:9000", `127.0.0.1:${port + index}`)
          .replace("--host=10.0.0.1", `--host=127.0.0.1 --port=${port}`).split(" "),
      );
    const repeat = async (command: string, index?: number): Promise<string> => {
      let last;
      await until(
        async () => (last = await run(command, index)).code === 0,
        () => last.stdout + last.stderr,
      );
      return last.stdout;
    };

    await cluster.put(2);
    for (const index of indexes) {
      const output = await repeat(index === 0 ? beforeFirst : beforeOthers, index);
      const others = indexes.filter((other) => other !== index);
      for (const other of others) assertEquals(cluster.blocks(other).length, keys.length, output);
      let isOver = false;
      const load = async (): Promise<void> => {
        for (let step = 0; !isOver; step++) {
          await cluster.put(others[step % 2]);
          await cluster.assertServes(others[1 - step % 2], keys.slice(-1));
          await sleep(systemTimers, 100);
        }
      };
      const upgrade = async (): Promise<void> => {
        await cluster.stop(index);
        if (index === 1) {
          const refusal = await run(beforeOthers, 2);
          assertEquals(refusal.code, 1);
          assertMatch(refusal.stdout, /^it is not safe to stop .*\n! .* does not answer/);
        }
        await cluster.start(index);
        await cluster.put(index);
      };
      await allSettled([load(), upgrade().finally(() => isOver = true)]);
      const { problemDetails } = await cluster.status(0);
      const { message = "" } = problemDetails.find(({ kind }) => kind === "mixed-versions") ?? {};
      assertEquals(
        /the traffic of (.*) is not encrypted/.exec(message)?.[1].split(", ") ?? [],
        indexes.slice(index + 1).map((old) => `127.0.0.1:${port + old}`).sort(),
      );
    }
    await repeat(afterLast);
    await cluster.assertServes(2);
  });
}
