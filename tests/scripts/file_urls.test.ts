import { assertEquals } from "@std/assert";
import plugin from "../../scripts/lint/file_urls.ts";

function countViolations(code: string): number {
  return Deno.lint.runPlugin(plugin, "a.ts", code).length;
}

Deno.test("the linter refuses conversions between file URLs and paths by hand", () => {
  for (
    const code of [
      'new URL("../", import.meta.url).pathname;',
      'decodeURIComponent(new URL("a.py", import.meta.url).pathname);',
      'const { pathname } = new URL("a.py", import.meta.url);',
      'const root = new URL("../", import.meta.url); new URL("main.ts", root).pathname;',
      'const root = pathToFileURL(dir); const main = new URL("main.ts", root); main.pathname;',
      'import { UNIT } from "./unit.ts"; UNIT.pathname;',
      "(path) => path instanceof URL ? path.pathname : path;",
      "new URL(Deno.mainModule).pathname;",
      "import(`file://${path}`);",
    ]
  ) assertEquals(countViolations(code), 1, code);
});

Deno.test("the linter accepts the pathname of an HTTP URL", () => {
  for (
    const code of [
      "new URL(request.url).pathname;",
      "const { pathname, search } = new URL(request.url);",
      '{ const url = new URL("a", import.meta.url); } { const url = new URL(a); url.pathname; }',
      'fileURLToPath(new URL("../", import.meta.url));',
    ]
  ) assertEquals(countViolations(code), 0, code);
});
