import { assertEquals, assertRejects } from "@std/assert";
import type { Caller } from "../../../src/api/auth/keyring.ts";
import { BODY_BYTES_IN_MEMORY, BodyMemory } from "../../../src/api/admission/body_memory.ts";
import { S3Error } from "../../../src/base/errors.ts";

const PIECE = BODY_BYTES_IN_MEMORY;
const SIGNED: Caller = { kind: "signed", accessKeyId: "KEY", role: "admin" };
const USER: Caller = { kind: "signed", accessKeyId: "USER", role: "writer" };
const ANONYMOUS: Caller = { kind: "anonymous" };

Deno.test("bodies share the memory budget, and a large body reserves only its buffer", async () => {
  const memory = new BodyMemory(2 * PIECE);
  const first = await memory.take(100 * PIECE, SIGNED);
  const second = await memory.take(undefined, SIGNED);
  let isIn = false;
  const third = memory.take(1, SIGNED).then((held) => {
    isIn = true;
    return held;
  });
  await new Promise((resolve) => setTimeout(resolve, 0));
  assertEquals(isIn, false);
  first[Symbol.dispose]();
  (await third)[Symbol.dispose]();
  second[Symbol.dispose]();
});

Deno.test("an empty body never waits", async () => {
  const memory = new BodyMemory(PIECE);
  const held = await memory.take(PIECE, SIGNED);
  const next = memory.take(PIECE, SIGNED);
  for (const sender of [SIGNED, ANONYMOUS]) (await memory.take(0, sender))[Symbol.dispose]();
  held[Symbol.dispose]();
  (await next)[Symbol.dispose]();
});

Deno.test("a budget smaller than one buffer still admits one body from any caller", async () => {
  const memory = new BodyMemory(PIECE / 2);
  for (const sender of [SIGNED, ANONYMOUS, SIGNED]) {
    using _held = await memory.take(PIECE, sender);
  }
});

Deno.test("a request that times out waiting for memory gets SlowDown and reserves nothing", async () => {
  const memory = new BodyMemory(PIECE);
  const held = await memory.take(PIECE, SIGNED);
  const error = await assertRejects(() => memory.take(1, SIGNED), S3Error);
  assertEquals(error.code, "SlowDown");
  held[Symbol.dispose]();
  (await memory.take(PIECE, SIGNED))[Symbol.dispose]();
});

Deno.test("anonymous bodies get a quarter of the memory, and do not block other users", async () => {
  const memory = new BodyMemory(4 * PIECE);
  const anonymous = await memory.take(PIECE, ANONYMOUS);
  const waiting = memory.take(PIECE, ANONYMOUS);
  for (let n = 0; n < 3; n++) await memory.take(PIECE, SIGNED);
  anonymous[Symbol.dispose]();
  (await waiting)[Symbol.dispose]();
});

Deno.test("one user gets half of the memory, and does not block other users", async () => {
  const memory = new BodyMemory(4 * PIECE);
  const held = await memory.take(PIECE, USER);
  await memory.take(PIECE, USER);
  const waiting = memory.take(PIECE, USER);
  await memory.take(PIECE, { ...USER, accessKeyId: "OTHER" });
  await memory.take(PIECE, SIGNED);
  held[Symbol.dispose]();
  (await waiting)[Symbol.dispose]();
});

Deno.test("a fully buffered body reserves its whole size", async () => {
  const memory = new BodyMemory(4 * PIECE);
  const held = await memory.take(10 * PIECE, SIGNED, 3 * PIECE);
  await memory.take(PIECE, SIGNED);
  const waiting = memory.take(PIECE, SIGNED);
  const nextTurn = new Promise((resolve) => setTimeout(resolve, 0, "waiting"));
  assertEquals(await Promise.race([waiting, nextTurn]), "waiting");
  held[Symbol.dispose]();
  (await waiting)[Symbol.dispose]();
});
