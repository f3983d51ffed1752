/**
 * Baselines other than servers: the speed of the disk and of Deno's startup. They are
 * measured in the same rounds as the servers.
 */

import { syncDisks } from "../harness/disk.ts";
import { median } from "../harness/median.ts";
import { makeBody } from "../harness/objects.ts";
import type { Bench, Figure } from "./bench.ts";

const COPIES = 3;

/** Measures the milliseconds needed to copy and fsync a file of the given size. */
export function copiedFile(sizeBytes: number) {
  return async (bench: Bench): Promise<Figure> => {
    bench.pauseAll();
    const source = `${bench.dir}/copy-source`;
    const target = `${bench.dir}/copy-target`;
    await bench.once(source, () => Deno.writeFile(source, makeBody(sizeBytes)));
    await syncDisks();
    const times: number[] = [];
    for (let n = 0; n < COPIES; n++) {
      const start = performance.now();
      await Deno.copyFile(source, target);
      using file = await Deno.open(target, { write: true });
      await file.sync();
      times.push(performance.now() - start);
      await Deno.remove(target);
    }
    return { value: median(times) };
  };
}

/** Measures the milliseconds that Deno needs to run an empty program. */
export async function emptyProgram(bench: Bench): Promise<Figure> {
  bench.pauseAll();
  const start = performance.now();
  await new Deno.Command(Deno.execPath(), { args: ["eval", "0"] }).output();
  return { value: performance.now() - start };
}
