import { assertStringIncludes } from "@std/assert";
import { HEAP_FLAG } from "../../scripts/build/compile.ts";

Deno.test("the launchers that cannot import the heap flag have the same one", async () => {
  const files = [
    "package.json",
    "deno.json",
    "scripts/start_action.sh",
    "scripts/npm/launcher.js",
    "scripts/python/zs3/__main__.py",
    "scripts/appliance/install.sh",
    "scripts/appliance/zs3.confd",
    "src/manual/installation.md",
  ];
  for (const file of files) {
    const text = await Deno.readTextFile(new URL(`../../${file}`, import.meta.url));
    assertStringIncludes(text, HEAP_FLAG, file);
  }
});
