import { assertEquals } from "@std/assert";
import { MD5_LAYOUT, md5Kernels } from "../../../src/base/hashes/md5_kernel.ts";
import {
  MD5_PAGES,
  MD5_WORDS,
  SLOT_WORDS,
  slotAddress,
  slotWords,
} from "../../../src/base/hashes/md5_memory.ts";
import { runMd5Program } from "../../../src/base/hashes/md5_program.ts";

Deno.test("a short body finishes first although long bodies could fill every lane", async () => {
  const memory = new WebAssembly.Memory({ initial: MD5_PAGES, maximum: MD5_PAGES, shared: true });
  const words = new Int32Array(memory.buffer);
  const addRing = (first: number, count: number, pending: number) => {
    const control = slotWords(words, first);
    control[SLOT_WORDS.start] = control[SLOT_WORDS.cursor] = slotAddress(first);
    control[SLOT_WORDS.end] = slotAddress(first + count);
    control[SLOT_WORDS.pending] = pending;
    return control;
  };
  for (let lane = 0; lane < MD5_LAYOUT.lanesMax; lane++) {
    addRing(16 * lane, 16, 4 * MD5_LAYOUT.passBytesMax);
  }
  const short = addRing(16 * MD5_LAYOUT.lanesMax, 1, 64);

  // The program runs on this thread, and stops after the pass in which a body finishes.
  const finished = [];
  const { notify } = Atomics;
  Atomics.notify = (control) => {
    finished.push(control.byteOffset);
    return words[MD5_WORDS.isStopped] = 1;
  };
  try {
    const places = { layout: MD5_LAYOUT, shared: MD5_WORDS, slot: SLOT_WORDS };
    await runMd5Program({ memory, kernels: md5Kernels(MD5_PAGES), ...places, blockingMs: 0 });
  } finally {
    Atomics.notify = notify;
  }
  assertEquals(finished, [short.byteOffset]);
});
