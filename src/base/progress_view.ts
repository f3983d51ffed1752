/** Shows a transfer's bytes, total and time left: as a bar on a terminal, and else as lines. */

import type { ProgressBar } from "./progress_bar.ts";
import { formatBytes, formatDuration } from "./quantities.ts";

/** The interval of the lines that replace the bar outside a terminal. */
const LINE_INTERVAL_MS = 10_000;

export class ProgressView {
  readonly #bar: Pick<ProgressBar, "isShown" | "show" | "showText">;
  readonly #printLine: ((line: string) => void) | undefined;
  readonly #elapsed: () => number;
  #printedMs: number;
  /** The first report of any bytes, so that the time of the planning does not lower the speed. */
  #first: { readonly done: number; readonly atMs: number } | undefined;

  constructor(
    bar: Pick<ProgressBar, "isShown" | "show" | "showText">,
    printLine: ((line: string) => void) | undefined,
    elapsed = (): number => performance.now(),
  ) {
    this.#bar = bar;
    this.#printLine = printLine;
    this.#elapsed = elapsed;
    this.#printedMs = elapsed();
  }

  /** Omits a total that is unknown, or that the transferred bytes have proved too low. */
  show(note: string, done: number, total = Infinity): void {
    const nowMs = this.#elapsed();
    if (done > 0) this.#first ??= { done, atMs: nowMs };
    if (!this.#bar.isShown && nowMs - this.#printedMs < LINE_INTERVAL_MS) return;
    this.#printedMs = nowMs;
    const isKnown = total > 0 && total < Infinity && done <= total;
    const rest = isKnown ? ` of ${formatBytes(total)}${this.#describeLeft(done, total)}` : "";
    const amount = formatBytes(done) + rest;
    if (!this.#bar.isShown) this.#printLine?.(`${note}, ${amount}`);
    // With the note, the bar would not fit into 80 columns.
    else if (isKnown) this.#bar.show({ done, total }, amount);
    else this.#bar.showText(`${note}, ${amount}`);
  }

  #describeLeft(done: number, total: number): string {
    const first = this.#first;
    if (first === undefined || done <= first.done || done === total) return "";
    const leftMs = (this.#elapsed() - first.atMs) * (total - done) / (done - first.done);
    return `, about ${formatDuration(Math.ceil(leftMs / 1000) * 1000)} left`;
  }
}
