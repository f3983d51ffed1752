import { assert, assertEquals, assertRejects } from "@std/assert";
import { isShortage } from "../../../src/base/http/descriptor_shortage.ts";
import { LIMITS } from "../../../src/base/limits.ts";
import type { Md5Buffer } from "../../../src/base/hashes/md5_buffer.ts";
import { Md5Thread } from "../../../src/base/hashes/md5_thread.ts";
import { md5, patternBytes } from "../../support/bytes.ts";
import { useMemoryBudget } from "../../support/memory_budget.ts";
import { withSeed } from "../../support/seed.ts";

const PIECE = LIMITS.md5PieceBytes;
const SIZES = [0, 1, 55, 56, 64, PIECE - 1, PIECE, PIECE + 1, 4 * PIECE, 4 * PIECE + 1, 9 * PIECE];

async function fill(buffer: Md5Buffer, bytes: Uint8Array, chunkSize: () => number): Promise<void> {
  for (let at = 0; at < bytes.length;) {
    const size = chunkSize();
    await buffer.take(bytes.subarray(at, at + size));
    at += size;
  }
}

async function digestOf(buffer: Md5Buffer): Promise<string> {
  buffer.end();
  return await buffer.digest();
}

/** Runs a test and passes it a live list of the workers that it starts. */
async function withWorkers(test: (workers: readonly Worker[]) => Promise<void>): Promise<void> {
  const workers: Worker[] = [];
  const { Worker } = globalThis;
  globalThis.Worker = class extends Worker {
    constructor(...args: ConstructorParameters<typeof Worker>) {
      super(...args);
      workers.push(this);
    }
  };
  try {
    await test(workers);
  } finally {
    globalThis.Worker = Worker;
  }
}

Deno.test("MD5 is correct for bodies that end at any offset in a buffer", async () => {
  using thread = new Md5Thread();
  for (const size of SIZES) {
    const bytes = patternBytes(size, size);
    using buffer = thread.open();
    await fill(buffer, bytes, () => 65_536);
    assertEquals(await digestOf(buffer), md5(bytes), `of ${size} bytes`);
  }
});

Deno.test("MD5 of many concurrent bodies, some of which are aborted", () =>
  withSeed(import.meta.url, async (random) => {
    using thread = new Md5Thread();
    const sendSome = async () => {
      for (let round = 0; round < 5; round++) {
        const bytes = patternBytes(random.below(8 * PIECE), random.below(1000));
        const isWhole = !random.oneIn(3);
        const sent = isWhole ? bytes : bytes.subarray(0, random.below(bytes.length + 1));
        using buffer = thread.open(random.oneIn(2));
        await fill(buffer, sent, () => 1 + random.below(100_000));
        if (isWhole) assertEquals(await digestOf(buffer), md5(bytes));
      }
    };
    await Promise.all(Array.from({ length: LIMITS.md5BufferPoolMax + 8 }, sendSome));
  }));

Deno.test("the worker starts for a body longer than one piece, or for the ninth body", async () => {
  const bytes = patternBytes(PIECE);
  const hash = async (thread: Md5Thread) => {
    using buffer = thread.open();
    await fill(buffer, bytes, () => PIECE);
    assertEquals(await digestOf(buffer), md5(bytes));
  };
  await withWorkers(async (workers) => {
    using thread = new Md5Thread();
    for (let body = 1; body <= 8; body++) await hash(thread);
    assertEquals(workers.length, 0);
    await hash(thread);
    assertEquals(workers.length, 1);
  });
  await withWorkers(async (workers) => {
    using thread = new Md5Thread();
    using long = thread.open();
    const bytes = patternBytes(PIECE + 1);
    await long.take(bytes);
    assertEquals(await digestOf(long), md5(bytes));
    assertEquals(workers.length, 1);
  });
});

Deno.test("a few long bodies get wide rings, which overlap no other ring", async () => {
  using thread = new Md5Thread();
  const buffers = Array.from({ length: LIMITS.md5WideRingsMax + 3 }, (_, n) => thread.open(n > 0));
  const wide = buffers.filter(({ halfBytes }) => halfBytes > 2 * PIECE);
  assertEquals(wide.length, LIMITS.md5WideRingsMax);
  await Promise.all(buffers.map(async (opened, n) => {
    using buffer = opened;
    const bytes = patternBytes(17 * PIECE + n, n);
    await fill(buffer, bytes, () => 100_000);
    assertEquals(await digestOf(buffer), md5(bytes));
  }));
  using next = thread.open(true);
  assertEquals(next.halfBytes, wide[0]?.halfBytes);
});

Deno.test("with little memory, concurrent bodies are hashed without a worker", () =>
  withWorkers(async (workers) => {
    using _budget = useMemoryBudget(LIMITS.tightBudgetBytes);
    using thread = new Md5Thread();
    await Promise.all(SIZES.map(async (size) => {
      const bytes = patternBytes(size, size);
      using buffer = thread.open();
      await fill(buffer, bytes, () => 50_000);
      assertEquals(await digestOf(buffer), md5(bytes), `of ${size} bytes`);
    }));
    assertEquals(workers.length, 0);
  }));

Deno.test("a worker failure fails open bodies, and the next body starts a new worker", () =>
  withWorkers(async (workers) => {
    using thread = new Md5Thread();
    using waiting = thread.open();
    using begun = thread.open();
    const bytes = new Uint8Array(PIECE + 1);
    await Promise.all([waiting.take(bytes), begun.take(bytes)]);
    const refused = assertRejects(() => digestOf(waiting), Error, "worker failed: out of memory");
    workers[0]?.onerror?.(new ErrorEvent("error", { message: "out of memory" }));
    await refused;
    await assertRejects(() => digestOf(begun), Error, "worker restarted");
    using next = thread.open();
    assertEquals(await digestOf(next), md5(new Uint8Array(0)));
    assertEquals(workers.length, 2);
  }));

Deno.test("a late body does not restart a disposed worker", async () => {
  const thread = new Md5Thread();
  using late = thread.open();
  await late.take(new Uint8Array(PIECE + 1));
  thread[Symbol.dispose]();
  await assertRejects(() => digestOf(late), Error, "worker has stopped");
});

Deno.test("a failed worker start fails the current body but not later ones", async () => {
  using thread = new Md5Thread();
  const bytes = patternBytes(2 * PIECE);
  const { openSync } = Deno;
  Deno.openSync = () => {
    throw Object.assign(new Error("no more"), { code: "EMFILE" });
  };
  try {
    using buffer = thread.open();
    await buffer.take(bytes);
    assert(isShortage(await assertRejects(() => digestOf(buffer), Error, "cannot start")));
  } finally {
    Deno.openSync = openSync;
  }
  using next = thread.open();
  await next.take(bytes);
  assertEquals(await digestOf(next), md5(bytes));
});
