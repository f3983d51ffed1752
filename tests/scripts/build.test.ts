import { readdirSync, readFileSync } from "node:fs";
import { assertEquals, assertMatch, assertRejects, assertThrows } from "@std/assert";
import { readEmbedded } from "../../scripts/build/compile.ts";
import { toFunctionBody } from "../../scripts/build/function_body.ts";
import { readLicense } from "../../scripts/build/licenses.ts";
import { openPack } from "../../scripts/build/unpack.ts";
import { brotliCompressSync } from "node:zlib";
import { TempDir } from "../support/temp_dir.ts";

Deno.test("build: the name of a license does not replace its text", async () => {
  await using temp = await TempDir.make();
  const read = (name: string) => {
    Deno.writeTextFileSync(`${temp.path}/package.json`, JSON.stringify({ name, license: "MIT" }));
    return readLicense(temp.path);
  };
  await assertRejects(() => read("bare"), Error, "scripts/build/licenses/bare.txt");
  assertMatch(await read("@bufbuild/protobuf"), /Apache License[^]*Google Inc/);
});

Deno.test("build: the list of embedded files is parsed from Deno's output", () => {
  const said = `Compile main.ts to zs3

Embedded Files

zs3
├── main.ts (19.6KB)
├─┬ src (2.74MB)
│ ├─┬ auth (202.08KB)
│ │ └── a b.ts (10.32KB)
│ └─┬ async (344B)
│   └── timers.ts (344B)
└── .npm.json

Files: 2.79MB
`;
  assertEquals(readEmbedded(said), [
    "main.ts",
    "src/auth/a b.ts",
    "src/async/timers.ts",
    ".npm.json",
  ]);
  assertEquals(readEmbedded("Compile main.ts to zs3\n"), []);
});

Deno.test("build: modules of a pack import each other and the program, once", async () => {
  const program = "data:text/javascript,export const state = { count: 0 };";
  const bodies = {
    "./a": toFunctionBody(
      'import{state as s}from"zs3:program";import{b}from"./b";s.count++;' +
        'var n=p.basename("x/y");import p from"node:path";var l=()=>import("./c");' +
        "export{b,n as name,l as loadC};",
    ),
    "./b": toFunctionBody('import{state}from"zs3:program";var b="of b";state.count+=10;export{b};'),
    "./c": toFunctionBody('import"./b";function c(){return this}export{c};'),
  };
  const unpacked = [];
  const packed = Object.entries(bodies).map(([name, body]) => [name, () => {
    unpacked.push(name);
    return brotliCompressSync(body).toString("base64");
  }]);
  const load = openPack(new Map(packed), program);
  const { state } = await import(program);
  const [a, b] = await Promise.all([load("./a"), load("./b")]);
  assertEquals([a.b, a.name, b], ["of b", "y", { b: "of b" }]);
  assertEquals(unpacked, ["./a", "./b"]);
  const { c } = await a.loadC();
  assertEquals(c(), undefined); // Modules run in strict mode.
  assertEquals(state.count, 11);
});

Deno.test("build: a module that cannot be packed fails the build", () => {
  for (const text of ['import*as p from"node:path";', "export default 1;", "import.meta.url;"]) {
    assertThrows(() => toFunctionBody(text), SyntaxError);
  }
});

Deno.test("build: no module exports a variable, whose changes packed modules would miss", () => {
  const src = new URL("../../src/", import.meta.url);
  const exporting = readdirSync(src, { recursive: true }).filter((path) =>
    path.endsWith(".ts") && /^export (?:let|var) /m.test(readFileSync(new URL(path, src), "utf8"))
  );
  assertEquals(exporting, []);
});
