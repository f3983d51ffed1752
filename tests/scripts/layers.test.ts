import { assertEquals } from "@std/assert";
import { fileURLToPath } from "node:url";
import plugin from "../../scripts/lint/layers.ts";

/** Returns the number of violations in `code`, as the file `path` below `src`. */
function countViolations(path: string, code: string): number {
  const file = fileURLToPath(new URL(`../../src/${path}`, import.meta.url));
  return Deno.lint.runPlugin(plugin, file, code).length;
}

Deno.test("browser code may import types from other layers, and nothing else", () => {
  const from = 'from "../../api/admin/status.ts";';
  const count = (code: string) => countViolations("console/app/main.tsx", code);
  assertEquals(count(`import type { Status } ${from}`), 0);
  assertEquals(count(`import { type Status } ${from}`), 1); // It may still load the module.
  assertEquals(count(`import { value } ${from}`), 1);
  assertEquals(count(`export { value } ${from}`), 1);
  assertEquals(count('await import("../../api/admin/status.ts");'), 1);
  assertEquals(count("Deno.cwd();"), 1);
});

Deno.test("server code may not import types from a layer above it", () => {
  const code = 'import type { Status } from "../api/admin/status.ts"; Deno.cwd();';
  assertEquals(countViolations("store/store.ts", code), 1);
});
