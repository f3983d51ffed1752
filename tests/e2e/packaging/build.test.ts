// Tags: soak

/**
 * Tests the output of `deno task build`: a self-contained bundle, and an executable that embeds
 * only that bundle.
 */

import { fileURLToPath, pathToFileURL } from "node:url";
import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { DENO_FLAGS } from "../../../scripts/build/compile.ts";
import { IS_EXHAUSTIVE } from "../../support/exhaustive.ts";
import { type Outcome, Program } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));

Deno.test("the build makes a bundle, an executable and their checksums", async () => {
  await using temp = await TempDir.make();
  // Without a real runtime, the build uses `deno` and yields an executable that is not zs3.
  const denort = Deno.env.get("DENORT_BIN");
  const runtime = denort ?? await Deno.realPath(Deno.execPath());
  const { code, stdout, stderr } = await build(temp.path, { DENORT_BIN: runtime });
  if (denort === undefined) {
    assertEquals(code, 1, stderr);
    assertMatch(
      stderr,
      /^zs3 build: zs3 does not run zs3 and was removed\. Check that DENORT_BIN /,
    );
    await assertRejects(() => Deno.stat(`${temp.path}/zs3`), Deno.errors.NotFound);
  } else {
    assertEquals(code, 0, stderr);
    assertMatch(await versionOf(`${temp.path}/zs3`), /^zs3 /);
  }
  assertMatch(
    stdout,
    /^zs3\.js: [\d.]+ KB\nzs3: [\d.]+ KB for \S+, with zs3\.js inside\n$/,
  );

  const licenses = await Deno.readTextFile(`${temp.path}/LICENSES.txt`);
  assertMatch(licenses, /^zs3\n[^]*\n\nhash-wasm@[\d.]+\n\nMIT License\n[^]*Permission is hereby/);
  assertMatch(licenses, /\nDeno, in the executables\n[^]*the V8 project authors[^]*Unicode, Inc/);

  // V8 stores this source with one byte per character.
  const source = await Deno.readTextFile(`${temp.path}/zs3.js`);
  assertEquals(source.match(/[\u0100-\uffff].{0,40}/g), null);

  await Deno.mkdir(`${temp.path}/alone`);
  await Deno.rename(`${temp.path}/zs3.js`, `${temp.path}/alone/zs3.js`);
  const args = ["run", ...DENO_FLAGS, "zs3.js", "--version"];
  const version = await run(Deno.execPath(), args, { cwd: `${temp.path}/alone` });
  assertMatch(version.stdout, /^zs3 \d+\.\d+\.\d+(?:-[\w.]+)?(?:\+[0-9a-f]{12}(?:\.dirty)?)?\n$/);
  const help = ["run", ...DENO_FLAGS, "zs3.js", "help", "settings"];
  const page = await run(Deno.execPath(), help, { cwd: `${temp.path}/alone` });
  assertMatch(page.stdout, /^# Settings[^]*ZS3_DATA_DIR/);

  // A cluster node needs the lazily loaded modules, and its worker starts from the bundle itself.
  await Deno.writeTextFile(`${temp.path}/alone/deno.json`, '{ "unstable": ["net"] }');
  const flags = ["--distributed", "--threads=2"];
  await using node = await Program.start({ main: `${temp.path}/alone/zs3.js`, flags });
  await until(() => countListeners(node.url) === 2, () => `the worker: ${node.stderr}`);
  assertEquals((await node.stop()).code, 0);

  // An executable resolves packages below the temporary directory, where any user can add one.
  const planted = `${temp.path}/node_modules/pg-native`;
  await Deno.mkdir(planted, { recursive: true });
  await Deno.writeTextFile(`${planted}/index.js`, "process.exit(42);");
  await assertRejects(
    () =>
      Program.start({
        main: `${temp.path}/alone/zs3.js`,
        flags: ["--distributed", `--index=postgres://127.0.0.1:${new URL(node.url).port}/zs3`],
        environment: { NODE_PG_FORCE_NATIVE: "1" },
      }),
    Error,
    "pg-native is not part of zs3",
  );

  await Deno.rename(`${temp.path}/alone/zs3.js`, `${temp.path}/zs3.js`);
  const sums = await run("sha256sum", ["--check", "SHA256SUMS"], { cwd: temp.path });
  assertEquals(sums.stdout, denort === undefined ? "zs3.js: OK\n" : "zs3.js: OK\nzs3: OK\n");
});

Deno.test("an executable has no code cache, which would be in a shared directory", async () => {
  await using temp = await TempDir.make();
  await Deno.writeTextFile(`${temp.path}/zs3.js`, "");
  const script = `import { compile } from "./scripts/build/compile.ts";
    await compile(Deno.args[0] + ".js", Deno.args[0], Deno.build.target);`;
  const env = { DENORT_BIN: Deno.env.get("DENORT_BIN") ?? await Deno.realPath(Deno.execPath()) };
  const built = await run(Deno.execPath(), ["eval", script, `${temp.path}/zs3`], {
    cwd: ROOT,
    env,
  });
  assertEquals(built.code, 0, built.stderr);
  // The runtime uses a cache only if the executable's metadata has a key for it.
  const keys = await run("grep", ["-ao", '"code_cache_key":[0-9a-z]*', "zs3"], { cwd: temp.path });
  assertEquals(keys.stdout, '"code_cache_key":null\n');
});

Deno.test("a bundle has every module of src/ that the program loads, and no others", async () => {
  await using temp = await TempDir.make();
  const bundle = `${temp.path}/zs3.js`;
  const words = ["bundle", "--quiet", "--minify", "--sourcemap=external", `--output=${bundle}`];
  await deno([...words, "main.ts"]);
  const { sources } = JSON.parse(await Deno.readTextFile(`${bundle}.map`));
  const bundled = sources.map((source: string) =>
    fileURLToPath(new URL(source, pathToFileURL(bundle)))
  );
  const loaded = [...loadedModules(JSON.parse(await deno(["info", "--json", "main.ts"])))]
    .filter((specifier) => specifier.startsWith("file:")).map((url) => fileURLToPath(url));
  const own = (paths: readonly string[]) =>
    paths.filter((path) => path.startsWith(`${ROOT}src/`)).sort();
  assertEquals(own(bundled), own(loaded));
});

/** Counts the sockets that listen on the port of `url`. Each thread has one. */
function countListeners(url: string): number {
  const port = Number(new URL(url).port).toString(16).toUpperCase().padStart(4, "0");
  return Deno.readTextFileSync("/proc/net/tcp").split(`:${port} 00000000:0000 0A`).length - 1;
}

interface Graph {
  readonly roots: readonly string[];
  readonly modules: readonly {
    readonly specifier: string;
    readonly dependencies?: readonly { readonly code?: { readonly specifier: string } }[];
  }[];
}

/** Returns the modules that are loaded at run time, excluding type-only imports. */
function loadedModules({ roots, modules }: Graph): ReadonlySet<string> {
  const bySpecifier = new Map(modules.map((module) => [module.specifier, module]));
  const found = new Set(roots);
  for (const specifier of found) {
    for (const { code } of bySpecifier.get(specifier)?.dependencies ?? []) {
      if (code !== undefined) found.add(code.specifier);
    }
  }
  return found;
}

// Only the soak tier has time for a second build. Without the runtime, `.ci/run` takes this path.
if (IS_EXHAUSTIVE) {
  Deno.test("a build without the Deno runtime fails and says how to run the bundle", async () => {
    await using temp = await TempDir.make();
    await using proxy = Deno.serve(
      { hostname: "127.0.0.1", port: 0, onListen() {} },
      () => new Response(null, { status: 502 }),
    );
    const url = `http://127.0.0.1:${proxy.addr.port}`;
    const { code, stderr } = await build(temp.path, { HTTPS_PROXY: url, https_proxy: url });
    // An earlier build cached the runtime.
    if (code === 0) assertMatch(await versionOf(`${temp.path}/zs3`), /^zs3 /);
    else {
      assertEquals(code, 1);
      const [reason, built, command] = stderr.split("\n");
      assertMatch(reason, /^zs3 build: Deno's runtime for \S+ can't be fetched .*DENORT_BIN/);
      assertEquals(built, `The bundle ${temp.path}/zs3.js was built. Run it with:`);
      const words = [...command.trim().split(" ").slice(1), "--version"];
      assertMatch((await run(Deno.execPath(), words, { cwd: temp.path })).stdout, /^zs3 /);
    }
  });
}

async function build(
  dist: string,
  environment: Readonly<Record<string, string>>,
): Promise<Outcome> {
  const args = ["run", "-A", "scripts/build.ts"];
  const inherited = Deno.env.toObject();
  delete inherited["DENORT_BIN"];
  const env = { ...inherited, ...environment, ZS3_DIST: dist, NO_COLOR: "1" };
  return await run(Deno.execPath(), args, { cwd: ROOT, clearEnv: true, env });
}

async function versionOf(executable: string): Promise<string> {
  return (await run(executable, ["--version"], {})).stdout;
}

async function deno(words: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await run(Deno.execPath(), words, { cwd: ROOT });
  assertEquals(code, 0, stderr);
  return stdout;
}

async function run(
  program: string,
  args: readonly string[],
  options: Deno.CommandOptions,
): Promise<Outcome> {
  const output = await new Deno.Command(program, { ...options, args: [...args] }).output();
  const [stdout, stderr] = [output.stdout, output.stderr].map((b) => new TextDecoder().decode(b));
  return { code: output.code, stdout: stdout ?? "", stderr: stderr ?? "" };
}
