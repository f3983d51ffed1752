import { assert, assertEquals } from "@std/assert";
import { getHeapStatistics } from "node:v8";
import {
  HeapTrimmer,
  SWEEP_GROWTH_BYTES_MIN,
  TIGHT_TRIM_GROWTH_BYTES_MIN,
  TRIM_GROWTH_BYTES_MIN,
  TRIM_GROWTH_SHARE,
  TRIM_LIVE_BYTES_MAX,
  TRIM_SHARE,
  v8Heap,
} from "../../src/server/memory/heap_trimmer.ts";
import { TIGHT_BUDGET_BYTES } from "../../src/base/memory.ts";
import { useMemoryBudget } from "../support/stores/memory_budget.ts";

const MiB = 1024 ** 2;
const TARGET = 200 * MiB;
const PAUSE_MS = 50;

/** Returns a function that sets the state of a simulated heap and reports whether it is trimmed. */
function simulate(liveBytes: number) {
  const state = { garbage: 0, resident: 0, nowMs: 0 };
  const trimmer = new HeapTrimmer(() => TARGET, {
    size: () => liveBytes + state.garbage,
    bufferBytes: () => 0,
    collectYoung: () => {},
    residentBytes: () => state.resident,
    nowMs: () => state.nowMs,
    collect: () => Object.assign(state, { garbage: 0, nowMs: state.nowMs + PAUSE_MS }),
  });
  trimmer.check();
  return (garbage: number, resident: number, laterMs = 0) => {
    Object.assign(state, { garbage, resident, nowMs: state.nowMs + laterMs });
    trimmer.check();
    return state.garbage === 0;
  };
}

Deno.test("a heap is trimmed only above the target, and only if it has grown", () => {
  const isTrimmed = simulate(20 * MiB);
  assertEquals(isTrimmed(100 * MiB, TARGET), false);
  assertEquals(isTrimmed(TRIM_GROWTH_BYTES_MIN - 1, 2 * TARGET), false);
  assertEquals(isTrimmed(TRIM_GROWTH_BYTES_MIN, TARGET + 1), true);
});

Deno.test("a larger heap may grow further before it is trimmed", () => {
  const isTrimmed = simulate(60 * MiB);
  assertEquals(isTrimmed(60 * MiB * TRIM_GROWTH_SHARE - 1, 2 * TARGET), false);
  assertEquals(isTrimmed(60 * MiB * TRIM_GROWTH_SHARE, 2 * TARGET), true);
});

Deno.test("the size of the runtime's heap excludes the free space in its pages", () => {
  v8Heap.collect();
  const { used_heap_size, total_physical_size, external_memory } = getHeapStatistics();
  const freeBytes = total_physical_size - used_heap_size;
  assert(v8Heap.size() < used_heap_size + external_memory + freeBytes / 2);
});

Deno.test("a heap is trimmed sooner if memory is tight", () => {
  const isTrimmed = simulate(20 * MiB);
  assertEquals(isTrimmed(TIGHT_TRIM_GROWTH_BYTES_MIN, 2 * TARGET), false);
  using _budget = useMemoryBudget(TIGHT_BUDGET_BYTES);
  assertEquals(isTrimmed(TIGHT_TRIM_GROWTH_BYTES_MIN, 2 * TARGET), true);
});

Deno.test("trimming takes a bounded share of the time", () => {
  const isTrimmed = simulate(20 * MiB);
  assertEquals(isTrimmed(100 * MiB, 2 * TARGET), true);
  assertEquals(isTrimmed(100 * MiB, 2 * TARGET, (TRIM_SHARE - 1) * PAUSE_MS - 1), false);
  assertEquals(isTrimmed(100 * MiB, 2 * TARGET, 1), true);
});

Deno.test("a heap with much live data is never trimmed", () => {
  assertEquals(simulate(TRIM_LIVE_BYTES_MAX + 1)(100 * MiB, 2 * TARGET), false);
});

Deno.test("buffers are swept when they have grown, but not again if they are still in use", () => {
  const state = { live: MiB, garbage: 0, sweeps: 0, nowMs: 0 };
  const trimmer = new HeapTrimmer(() => TARGET, {
    ...v8Heap,
    bufferBytes: () => state.live + state.garbage,
    nowMs: () => state.nowMs,
    collectYoung: () => Object.assign(state, { garbage: 0, sweeps: state.sweeps + 1 }),
  });
  const sweep = (change: Partial<typeof state>) => {
    Object.assign(state, change);
    return { isBusy: trimmer.sweepBuffers(), sweeps: state.sweeps };
  };
  assertEquals(sweep({}), { isBusy: false, sweeps: 0 });
  assertEquals(sweep({ garbage: SWEEP_GROWTH_BYTES_MIN - 1 }), { isBusy: false, sweeps: 0 });
  assertEquals(sweep({ garbage: SWEEP_GROWTH_BYTES_MIN }), { isBusy: true, sweeps: 1 });
  assertEquals(sweep({ live: 50 * MiB }), { isBusy: true, sweeps: 2 });
  assertEquals(sweep({ nowMs: 1000 }), { isBusy: false, sweeps: 2 });
});

Deno.test("the runtime counts dead buffers, and collects them on request", () => {
  const buffers = [new ArrayBuffer(256 * MiB)];
  const before = v8Heap.size();
  buffers.pop();
  v8Heap.collect();
  assert(v8Heap.size() < before - 200 * MiB);
});
