/** Measures the fsync latency of a small append and checks that it is plausible. */

import { about, type Finding } from "./finding.ts";

const ROUNDS = 40;
/** The number of initial rounds to discard, because they include file and block allocation. */
const WARM_UP = 4;
const TOTAL_MS_MAX = 1_500;
const APPEND_BYTES = 4096;

/**
 * No device completes a flush this quickly. A disk with a power-protected cache takes about 20 µs,
 * and the system call alone takes 1 to 2 µs.
 */
const NO_DEVICE_MS = 0.01;
/** The lower bound for a rotational disk. At 15,000 rpm, half a rotation takes 2 ms. */
const ROTATIONAL_MS_MIN = 1;
const SLOW_MS = 50;

/**
 * Returns the duration of each append and fdatasync in milliseconds. Throws I/O errors. The caller
 * must remove the file.
 */
export function timeSyncs(path: string): number[] {
  const bytes = crypto.getRandomValues(new Uint8Array(APPEND_BYTES));
  using file = Deno.openSync(path, { write: true, append: true, create: true });
  const times: number[] = [];
  const startedAt = performance.now();
  for (let round = 0; round < ROUNDS; round++) {
    const before = performance.now();
    file.writeSync(bytes);
    file.syncDataSync();
    const now = performance.now();
    if (round >= WARM_UP) times.push(now - before);
    if (now - startedAt > TOTAL_MS_MAX && times.length > 0) break;
  }
  return times;
}

export interface Medium {
  readonly isInMemory: boolean;
  readonly isRotating: boolean | undefined;
  readonly isStrict: boolean;
}

export function judgeSyncs(times: readonly number[], medium: Medium): Finding {
  const sorted = times.toSorted((a, b) => a - b);
  const at = (part: number) => sorted[Math.floor((sorted.length - 1) * part)] ?? 0;
  const median = at(0.5);
  const measured = `4 KiB durable in ${ms(median)} (median of ${times.length}; worst ${ms(at(1))})`;
  const { isInMemory, isRotating, isStrict } = medium;
  const { ok, note, bad } = about("fsync");
  if (isInMemory) return note(`${measured}: no data here survives a restart`);
  if (median < NO_DEVICE_MS) {
    const remark = "no device is that fast, so fsync does nothing here: a power cut loses data";
    return (isStrict ? bad : note)(`${measured}: ${remark}`);
  }
  if (isRotating !== false && median < ROTATIONAL_MS_MIN) {
    const remark = isRotating
      ? "too fast for a rotational disk: check that its write cache survives a power cut"
      : "plausible unless the disk is rotational, which is unknown";
    return note(`${measured}: ${remark}`);
  }
  if (median > SLOW_MS) return note(`${measured}: plausible, but every write waits for it`);
  return ok(`${measured}: plausible`);
}

function ms(value: number): string {
  return value < 1 ? `${Math.round(value * 1000)} µs` : `${value.toFixed(1)} ms`;
}
