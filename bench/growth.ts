/**
 * Measures operations at a usual size and at a multiple of it, to expose growth that the job does
 * not need.
 *
 *     deno task bench:growth [--slow] [--only=REGEX] [--scale=1] [--zs3=COMMAND]
 *
 * By default it runs the scenarios for requests to a single server. `--slow` runs those for
 * background jobs, maintenance commands and clusters instead.
 */

import { parseArgs } from "@std/cli/parse-args";
import { printOut } from "../src/cli/print.ts";
import { alignColumns } from "../src/base/one_line.ts";
import { SCENARIOS, SLOW_SCENARIOS } from "./growth/scenarios.ts";

const MAIN = `${import.meta.dirname}/../main.ts`;

const { slow, only, scale, zs3 } = parseArgs(Deno.args, {
  boolean: ["slow"],
  string: ["only", "scale", "zs3"],
  default: { only: "", scale: "1", zs3: `${Deno.execPath()} run -A ${MAIN}` },
});

const scenarios = (slow ? SLOW_SCENARIOS : SCENARIOS).filter(({ name }) => name.match(only));
for (const { name, unit, sizes, run } of scenarios) {
  const counts = sizes.map((size) => unit === "nodes" ? size : Math.ceil(size * Number(scale)));
  const rows = new Map<string, string[]>();
  for (const size of counts) {
    const dir = await Deno.makeTempDir({ prefix: "zs3-bench-" });
    try {
      const report = (figure: string, value: number) =>
        void rows.set(figure, [...rows.get(figure) ?? [figure], `${Number(value.toPrecision(3))}`]);
      await run({ size, dir, command: zs3.split(" "), report });
    } finally {
      await Deno.remove(dir, { recursive: true });
    }
  }
  const heading = [name, ...counts.map((size) => `${size} ${unit}`)];
  printOut([...alignColumns([heading, ...rows.values()]), ""].join("\n"));
}
