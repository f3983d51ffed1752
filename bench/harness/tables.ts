/** Formats results as Markdown, exactly as `deno fmt` would. */

import { median } from "./median.ts";
import { divideRounds, medianOf, type Results, valuesOf } from "./results.ts";

const TITLES: Readonly<Record<string, string>> = {
  relaxed: "zs3, relaxed",
  minio: "MinIO",
  garage: "Garage",
  weed: "SeaweedFS",
};

/** Shows the median of every figure for every server, and the ratio of zs3 to its baseline. */
export function mediansTable(results: Results): string {
  const servers = Object.keys(results.rounds);
  const baselines = servers.filter((server) => server === "before");
  const rows = new Map<string, string[]>();
  for (const round of Object.values(results.rounds).flat()) {
    for (const [name, sample] of Object.entries(round)) {
      for (const field of Object.keys(sample)) {
        const values = (server: string) => valuesOf(results, server, name, field);
        rows.set(`${name} ${field}`, [
          name,
          field,
          ...servers.map((server) => formatNumber(medianOf(results, server, name, field))),
          ...baselines.map((other) => formatRatios(divideRounds(values("zs3"), values(other)))),
        ]);
      }
    }
  }
  const titles = servers.map((server) => titleOf(results, server));
  return markdownTable([
    ["Measurement", "Figure", ...titles, ...baselines.map(() => "Ratio of the builds")],
    ...rows.values(),
  ]);
}

/** Shows the costs of zs3 as ratios to its baseline, after an empty line. Needs `--before`. */
export function costRatiosTable(results: Results): string {
  const rows = Object.keys(results.rounds["before"]?.[0] ?? {}).map((name) => [
    name,
    ...["seconds", "cpuSeconds", "systemCalls", "peakMb"].map((field) => {
      const values = (build: string) => valuesOf(results, build, name, field);
      return formatRatios(divideRounds(values("zs3"), values("before")));
    }),
  ]);
  const titles = ["Ratio of the builds", "Time", "CPU time", "System calls", "Peak memory"];
  return rows.length === 0 ? "" : `\n${markdownTable([titles, ...rows])}`;
}

/** Returns a paragraph that names the version, the rounds and the hardware of a run. */
export function caption({ machine, versions, flags, rounds }: Results): string {
  const { commit, cores, cpu, hasSha, fileSystem, deno } = machine;
  const count = Math.max(...Object.values(rounds).map(({ length }) => length));
  const given = Object.entries(flags).map(([name, value]) => ` \`--${name}=${value}\`,`).join("");
  const source = commit === undefined ? "a development build" : `commit \`${commit}\``;
  const model = cpu.replace(/\((?:R|TM)\)| Processor| @/g, "");
  const sha = hasSha === undefined ? "" : ` that ${hasSha ? "have" : "lack"} SHA instructions`;
  const text =
    `These figures are ${count === 1 ? "from one round" : `medians of ${count} rounds`} ` +
    `of zs3 ${versions["zs3"]} (${source}), with${given} ${cores} ${model} cores${sha}, ` +
    `${fileSystem} and Deno ${deno}.`;
  return text.replace(/(.{1,100})(?: |$)/g, "$1\n");
}

export function titleOf({ versions }: Results, server: string): string {
  return server === "before" ? `baseline ${versions[server]}` : TITLES[server] ?? server;
}

/** Keeps at least three significant digits. A missing figure gives an empty cell. */
export function formatNumber(value: number): string {
  if (Number.isNaN(value)) return "";
  return value >= 100
    ? Math.round(value).toLocaleString("en-US")
    : `${Number(value.toPrecision(3))}`;
}

/** Shows the median of the ratios, and their range if there are several. */
export function formatRatios(ratios: readonly number[]): string {
  if (ratios.length <= 1) return ratios[0]?.toFixed(2) ?? "";
  const middle = median(ratios);
  const low = Math.min(...ratios);
  const high = Math.max(...ratios);
  return `${middle.toFixed(2)} (${low.toFixed(2)} to ${high.toFixed(2)})`;
}

export function markdownTable([titles = [], ...rows]: readonly (readonly string[])[]): string {
  const widths = titles.map((title, at) =>
    Math.max(title.length, ...rows.map((row) => row[at]?.length ?? 0))
  );
  const line = (cells: readonly string[]) =>
    `| ${cells.map((cell, at) => cell.padEnd(widths[at] ?? 0)).join(" | ")} |\n`;
  return [titles, widths.map((width) => "-".repeat(width)), ...rows].map(line).join("");
}
