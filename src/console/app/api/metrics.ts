/** Parses the subset of the Prometheus text format that the server produces. */

export interface Sample {
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

/** Returns the samples of the named metric. */
export type Metrics = (name: string) => readonly Sample[];

export function parseMetrics(text: string): Metrics {
  const byName = new Map<string, Sample[]>();
  for (const line of text.split("\n")) {
    const [, name, labels = "", value] = /^(\w+)(?:\{(.*)\})? (\S+)$/.exec(line) ?? [];
    if (name === undefined) continue;
    const samples = byName.get(name) ?? [];
    if (samples.length === 0) byName.set(name, samples);
    samples.push({
      labels: parseLabels(labels),
      value: value === "+Inf" ? Infinity : Number(value),
    });
  }
  return (name) => byName.get(name) ?? [];
}

function parseLabels(text: string): Record<string, string> {
  const pairs = text.matchAll(/(\w+)="((?:[^"\\]|\\.)*)"/g);
  return Object.fromEntries(
    Array.from(pairs, ([, name, value = ""]) => [name, value.replace(/\\(.)/g, unescape)]),
  );
}

function unescape(_: string, char: string): string {
  return char === "n" ? "\n" : char;
}
