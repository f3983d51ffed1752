/** A line chart of up to a day, with the latest values in its legend and an accessible label. */

import { useEffect, useRef } from "preact/hooks";
import type uPlot from "uplot";

export interface Line {
  readonly name: string;
  /** A CSS color variable from style/1_base.css. */
  readonly color: "--accent" | "--warn" | "--danger" | "--good";
  readonly values: readonly (number | null)[];
}

export interface ChartProps {
  readonly title: string;
  /** The sample times, in seconds since the epoch. */
  readonly times: readonly number[];
  readonly lines: readonly Line[];
  readonly format: (value: number) => string;
  /** The minimum top of the y axis, so that small values also look small. */
  readonly topMin: number;
  /** The minimum period in seconds, so that a new chart is not a single point. Defaults to 60. */
  readonly periodMin?: number;
}

const HEIGHT = 150;
const FONT = "11px system-ui, sans-serif";

export function Chart(props: ChartProps) {
  const { title, times, lines, format } = props;
  const place = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | undefined>(undefined);
  // The library may load after newer data has arrived, and a change of theme draws the chart again.
  const data = useRef<uPlot.AlignedData>([]);
  data.current = [[...times], ...lines.map(({ values }) => [...values])];
  useEffect(() => {
    const element = place.current;
    if (element === null) return;
    const dark = matchMedia("(prefers-color-scheme: dark)");
    const draw = async () => {
      const { default: Plot } = await import("uplot"); // Loaded lazily: it is half of the bundle.
      plot.current?.destroy();
      if (!element.isConnected) return;
      plot.current = new Plot(optionsOf(element, props), data.current, element);
    };
    const resized = new ResizeObserver(() =>
      plot.current?.setSize({ width: element.clientWidth, height: HEIGHT })
    );
    void draw();
    resized.observe(element);
    dark.addEventListener("change", draw);
    return () => {
      resized.disconnect();
      dark.removeEventListener("change", draw);
      plot.current?.destroy();
    };
  }, []);
  useEffect(() => plot.current?.setData(data.current), [times]);
  return (
    <figure class="chart">
      <figcaption>
        <h2>{title}</h2>
        {lines.map(({ name, color, values }) => (
          <span key={name}>
            <i style={{ background: `var(${color})` }} />
            {name} <strong>{formatLast(values, format)}</strong>
          </span>
        ))}
      </figcaption>
      <div ref={place} role="img" aria-label={describe(props)} />
    </figure>
  );
}

function formatLast(values: Line["values"], format: ChartProps["format"]): string {
  const last = values.at(-1) ?? null;
  return last === null ? "–" : format(last);
}

/** Returns the text alternative: the period, and the average and peak of each line. */
function describe({ title, times, lines, format }: ChartProps): string {
  if (times.length === 0) return `${title}: no data yet.`;
  const summaries = lines.map(({ name, values }) => {
    const known = values.filter((value) => value !== null);
    const peak = Math.max(0, ...known);
    if (peak === 0) return `${name}: none.`;
    const average = known.reduce((sum, value) => sum + value) / known.length;
    const peakTime = clock(times[values.indexOf(peak)] ?? 0);
    return `${name}: average ${format(average)}, peak ${format(peak)} at ${peakTime}.`;
  });
  const period = `from ${clock(times[0] ?? 0)} to ${clock(times.at(-1) ?? 0)}`;
  return `${title} ${period}. ${summaries.join(" ")}`;
}

function optionsOf(
  element: HTMLElement,
  { lines, format, topMin, periodMin = 60 }: ChartProps,
): uPlot.Options {
  const axis = { stroke: colorOf("--text-soft"), font: FONT, ticks: { show: false } };
  const grid = { stroke: colorOf("--line"), width: 1 };
  return {
    width: element.clientWidth,
    height: HEIGHT,
    legend: { show: false },
    cursor: { show: false },
    padding: [8, 8, 0, 0],
    scales: {
      x: { range: ({ data: [times] }) => shownTimes(times, periodMin) },
      y: { range: (_plot, _min, max) => [0, Math.max(topMin, 1.15 * (max ?? 0))] },
    },
    axes: [
      {
        ...axis,
        size: 26,
        space: 70,
        incrs: [60, 120, 300, 600, 900, 1200, 1800, 3600, 7200, 10_800, 21_600, 43_200],
        grid: { show: false },
        values: (plot, at) => plot.data[0].length === 0 ? [] : at.map(clock),
      },
      { ...axis, grid, size: 74, space: 36, values: (_, at) => at.map(format) },
    ],
    series: [
      {},
      ...lines.map(({ name, color }) => ({
        label: name,
        stroke: colorOf(color),
        width: 1.5,
        points: { show: false, size: 4, fill: colorOf(color), filter: findIsolated },
      })),
    ],
  };
}

/** Returns the indexes of the values that have no neighbor, and are therefore not on a line. */
function findIsolated(plot: uPlot, series: number): number[] {
  const isKnown = Array.from(plot.data[series] ?? [], (value) => value !== null);
  return [...isKnown.keys()].filter((at) => isKnown[at] && !isKnown[at - 1] && !isKnown[at + 1]);
}

function shownTimes(times: ArrayLike<number>, periodMin: number): [from: number, to: number] {
  const first = times[0] ?? 0;
  const last = times[times.length - 1] ?? 0;
  return [Math.min(first, last - periodMin), last];
}

function clock(seconds: number): string {
  return new Date(1000 * seconds).toLocaleTimeString("en-GB", {
    hour: "2-digit",
    minute: "2-digit",
  });
}

/** Resolves a CSS variable to a concrete color, because a canvas cannot use variables. */
function colorOf(variable: string): string {
  const probe = document.createElement("i");
  probe.style.color = `var(${variable})`;
  document.body.append(probe);
  const { color } = getComputedStyle(probe);
  probe.remove();
  return color;
}
