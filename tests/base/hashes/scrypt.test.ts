// Tags: slow

import { assert, assertEquals } from "@std/assert";
import { getHeapStatistics } from "node:v8";
import { HEAP_FLAG } from "../../../scripts/build/compile.ts";
import { deriveScryptKey } from "../../../src/base/hashes/scrypt.ts";
import { MiB } from "../../../src/base/limits.ts";
import { TIGHT_BUDGET_BYTES } from "../../../src/base/memory.ts";
import { useMemoryBudget } from "../../support/stores/memory_budget.ts";

/** The third test vector of RFC 7914, section 12. */
const RFC_KEY = "7023bdcb3afd7348461c06cd81fd38ebfda8fbba904f8e3ea9b543f6545da1f2";

Deno.test("scrypt derives the same keys if memory is tight, and then releases its memory", async () => {
  const deriveAll = async () => {
    const secrets = ["pleaseletmein", "", "pässwörd 🔑".repeat(10)];
    const keys = secrets.map((secret) => deriveScryptKey(secret, "SodiumChloride", 32));
    return (await Promise.all(keys)).map((key) => key.toHex());
  };
  const native = await deriveAll();
  assertEquals(native[0], RFC_KEY);

  using _budget = useMemoryBudget(TIGHT_BUDGET_BYTES);
  const before = getHeapStatistics().external_memory;
  assertEquals(await deriveAll(), native);
  assert(getHeapStatistics().external_memory < before + 32 * MiB);
});

Deno.test("scrypt encodes a salt in the same way if memory is tight", async () => {
  const native = await deriveScryptKey("secret", "sält", 32);
  using _budget = useMemoryBudget(TIGHT_BUDGET_BYTES);
  assertEquals((await deriveScryptKey("secret", "sält", 32)).toHex(), native.toHex());
});

Deno.test("scrypt leaves no memory behind with the V8 options of the shipped program", async () => {
  const program = `
    import { deriveScryptKey } from "${import.meta.resolve("../../../src/base/hashes/scrypt.ts")}";
    const derive = (salt) => deriveScryptKey("secret", salt, 32);
    await derive("first");
    const before = Deno.memoryUsage().rss;
    await Promise.all(["a", "b", "c", "d"].map(derive));
    console.log(String(Deno.memoryUsage().rss - before));`;
  const args = ["eval", HEAP_FLAG, program];
  const { stdout } = await new Deno.Command(Deno.execPath(), { args, stderr: "inherit" }).output();
  const growth = parseInt(new TextDecoder().decode(stdout));
  assert(growth < 40 * MiB, `the process grew by ${growth} bytes`);
});

Deno.test("a peer's derivation runs no WebAssembly on the calling thread", async () => {
  const program = `
    import * as scrypt from "${import.meta.resolve("../../../src/base/hashes/scrypt.ts")}";
    delete globalThis.WebAssembly;
    scrypt.keepScryptOffThread();
    console.log((await scrypt.deriveScryptKey("pleaseletmein", "SodiumChloride", 32)).toHex());`;
  const args = ["eval", HEAP_FLAG, program];
  const { stdout } = await new Deno.Command(Deno.execPath(), { args, stderr: "inherit" }).output();
  assertEquals(new TextDecoder().decode(stdout).trim(), RFC_KEY);
});
