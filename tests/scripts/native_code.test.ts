import { assertEquals, assertMatch } from "@std/assert";
import { DENO_FLAGS } from "../../scripts/build/compile.ts";
import plugin from "../../scripts/lint/native_code.ts";

Deno.test("the linter allows native calls only in the modules for ACLs, inotify and OpenSSL", () => {
  for (
    const code of [
      'Deno.dlopen("libc.so.6", {});',
      'Deno["dlopen"]("libc.so.6", {});',
      "const { dlopen: open } = Deno;",
      "process.dlopen(module, path);",
      "new Deno.UnsafeFnPointer(pointer, type);",
    ]
  ) {
    const files = ["aead", "disk/acl_calls", "disk/inotify", "cipher/openssl_provider"].map((
      name,
    ) => `src/base/${name}.ts`);
    const count = (file: string) => Deno.lint.runPlugin(plugin, file, code).length;
    assertEquals(files.map(count), [1, 0, 0, 0], code);
  }
});

Deno.test("every launcher that lists permissions includes ffi", async () => {
  assertMatch(DENO_FLAGS.join(" "), /--allow-ffi /);
  const files = [
    "deno.json",
    ".ci/check_arm",
    "scripts/npm/launcher.js",
    "scripts/python/zs3/__main__.py",
    "scripts/appliance/install.sh",
    "scripts/appliance/zs3.confd",
    "src/manual/installation.md",
  ];
  for (const file of files) {
    const text = await Deno.readTextFile(new URL(`../../${file}`, import.meta.url));
    assertMatch(text, /(-NRWES|--allow-sys) --allow-ffi|"sys", "ffi"/, file);
  }
});
