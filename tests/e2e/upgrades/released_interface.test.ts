/** Every route, JSON field, metric, label and library member of the last release still exists. */

import { assertEquals } from "@std/assert";
import {
  PROBE_FLAGS,
  type ProbedInterface,
  probeInterface,
} from "../../support/releases/interface_probe.ts";
import { probeLibrary } from "../../support/releases/library_probe.ts";
import { emptyDatabase, openTestDatabase } from "../../support/cluster/postgres.ts";
import { Program } from "../../support/programs/program.ts";
import { RELEASED } from "../../support/releases/released.ts";

const database = await openTestDatabase();

const NODE = ["--distributed", "--discovery=off"];
const DEPLOYMENT_FLAGS: Record<string, readonly string[]> = {
  standalone: [],
  peers: NODE,
  postgres: [...NODE, `--index=${database}`],
};

function itemsOf({ routes, metrics }: ProbedInterface): string[] {
  const answers = Object.entries(routes)
    .flatMap(([route, items]) => items.map((item) => `${route} ${item}`));
  return [...answers, ...metrics];
}

Deno.test("the library of the last release is still offered", async () => {
  const offered = await probeLibrary(new URL("../../../", import.meta.url));
  assertEquals(RELEASED.library.filter((item) => !offered.includes(item)), []);
});

for (const [deployment, released] of Object.entries(RELEASED.deployments)) {
  Deno.test({
    name: `the routes and metrics of the last release are still served (${deployment})`,
    ignore: deployment === "postgres" && database === undefined,
  }, async () => {
    if (deployment === "postgres") await emptyDatabase(database);
    const flags = [...PROBE_FLAGS, ...DEPLOYMENT_FLAGS[deployment]];
    await using server = await Program.start({ flags });
    const served = itemsOf(await probeInterface(server.url, Object.keys(released.routes)));
    assertEquals(itemsOf(released).filter((item) => !served.includes(item)), []);
  });
}
