import { syncDisks } from "./disk.ts";

/** Flushes the disks, and then returns the duration of `work`. */
export async function timeSeconds(work: () => Promise<unknown>): Promise<number> {
  await syncDisks();
  const startMs = performance.now();
  await work();
  return (performance.now() - startMs) / 1000;
}
