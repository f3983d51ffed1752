/**
 * Writes the Prometheus text format:
 * https://prometheus.io/docs/instrumenting/exposition_formats/#text-based-format
 *
 * prom-client is not used because requests are counted in plain fields, which leaves only this
 * formatting to do.
 */

import type { Histogram } from "./histogram.ts";

export const CONTENT_TYPE = "text/plain; version=0.0.4; charset=utf-8";

export type Labels = Readonly<Record<string, string>>;

export type Sample = readonly [labels: Labels, value: number];

/** Labeled samples, or one unlabeled value. An unknown value is omitted, so it never reads as 0. */
export type Samples = Iterable<Sample> | number | undefined;

/** Builds a metrics exposition, one metric family at a time. */
export class Exposition {
  readonly #commonLabels: Labels;
  readonly #samples = new Map<string, Sample[]>();
  #text = "";

  /** `commonLabels` are written with every sample. */
  constructor(commonLabels: Labels = {}) {
    this.#commonLabels = commonLabels;
  }

  get text(): string {
    return this.#text;
  }

  /** Returns the samples that were added under a name, such as `NAME_bucket` of a histogram. */
  samplesOf(name: string): readonly Sample[] {
    return this.#samples.get(name) ?? [];
  }

  counter(name: string, help: string, samples: Samples): void {
    this.#family(name, help, "counter", samples);
  }

  gauge(name: string, help: string, samples: Samples): void {
    this.#family(name, help, "gauge", samples);
  }

  histogram(name: string, help: string, all: Iterable<readonly [Labels, Histogram]>): void {
    this.#head(name, help, "histogram");
    for (const [labels, histogram] of all) {
      let count = 0;
      histogram.counts.forEach((inBucket, at) => {
        count += inBucket;
        const le = formatValue(histogram.bounds[at] ?? Infinity);
        this.#sample(`${name}_bucket`, { ...labels, le }, count);
      });
      this.#sample(`${name}_sum`, labels, histogram.sum);
      this.#sample(`${name}_count`, labels, count);
    }
  }

  #family(name: string, help: string, type: string, samples: Samples): void {
    this.#head(name, help, type);
    if (typeof samples === "number") return this.#sample(name, {}, samples);
    for (const [labels, value] of samples ?? []) this.#sample(name, labels, value);
  }

  #head(name: string, help: string, type: string): void {
    this.#text += `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`;
  }

  #sample(name: string, labels: Labels, value: number): void {
    this.#samples.getOrInsert(name, []).push([labels, value]);
    const pairs = Object.entries({ ...labels, ...this.#commonLabels }).map(([label, text]) =>
      `${label}="${escapeLabel(text)}"`
    );
    const all = pairs.length === 0 ? "" : `{${pairs.join(",")}}`;
    this.#text += `${name}${all} ${formatValue(value)}\n`;
  }
}

/** Returns one sample for each entry, whose key becomes the value of `label`. */
export function byLabel(label: string, values: Iterable<readonly [string, number]>): Sample[] {
  return Array.from(values, ([key, value]) => [{ [label]: key }, value]);
}

function escapeLabel(text: string): string {
  return text.replaceAll("\\", "\\\\").replaceAll("\n", "\\n").replaceAll('"', '\\"');
}

function formatValue(value: number): string {
  return value === Infinity ? "+Inf" : String(value);
}
