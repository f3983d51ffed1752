/**
 * Builds the distributable files in `dist/`, with their SHA-256 sums and licenses.
 *
 * - `deno task build` builds the single-file bundle and an executable for this machine.
 * - `deno task release` builds the bundle and an executable for every target.
 * - `deno task build --bundle` builds only the bundle.
 *
 * `deno compile` downloads Deno's runtime once. To build offline, set DENORT_BIN to a `denort` of
 * the same Deno version.
 */

import { fileURLToPath } from "node:url";
import { printLine } from "../src/cli/print.ts";
import { findRuntimeWarning } from "../src/cli/runtime.ts";
import { bundle } from "./build/bundle.ts";
import { compile, DENO_FLAGS, RuntimeMissing, type Target, TARGETS } from "./build/compile.ts";
import { licenseTexts } from "./build/licenses.ts";
import { Stage } from "./build/stage.ts";

/** The output directory, which ZS3_DIST overrides. */
const DIST = `${Deno.env.get("ZS3_DIST") ?? fileURLToPath(new URL("../dist", import.meta.url))}/`;
const BUNDLE = "zs3.js";
const SUMS = "SHA256SUMS";
const LICENSES = "LICENSES.txt";

async function main(words: readonly string[]): Promise<number> {
  const [word = "--binary", ...rest] = words;
  if (rest.length > 0 || !["--binary", "--bundle", "--release"].includes(word)) {
    return fail("usage: deno task build [--bundle | --release]", 2);
  }
  const warning = findRuntimeWarning();
  if (warning !== undefined) printLine(Deno.stderr, `zs3 build: warning: ${warning}`);
  await using stage = await Stage.make();
  await emptyDist();
  const program = `${stage.dir}/${BUNDLE}`;
  await bundle(stage.dir, program);
  await Deno.copyFile(program, DIST + BUNDLE);
  await printSize(BUNDLE);
  const root = fileURLToPath(new URL("../", import.meta.url));
  await Deno.writeTextFile(DIST + LICENSES, await licenseTexts(root, word !== "--bundle"));
  const made = [BUNDLE];
  let code = 0;
  for (const [target, name] of word === "--bundle" ? [] : executables(word)) {
    try {
      const { embedded } = await compile(program, DIST + name, target);
      await printSize(name, ` for ${target}, with ${embedded.join(", ")} inside`);
    } catch (error) {
      if (!(error instanceof RuntimeMissing)) throw error;
      code = failWithBundle(`${error.message}.`);
      break;
    }
    if (target === Deno.build.target && !await runs(DIST + name)) {
      await Deno.remove(DIST + name);
      code = failWithBundle(
        `${name} does not run zs3 and was removed. Check that DENORT_BIN names a denort binary.`,
      );
      break;
    }
    made.push(name);
  }
  await writeSums(made);
  return code;
}

function executables(word: string): readonly (readonly [Target, string])[] {
  const all = Object.entries(TARGETS) as [Target, string][];
  if (word === "--release") return all;
  return all.filter(([target]) => target === Deno.build.target).map(([target]) => [
    target,
    Deno.build.os === "windows" ? "zs3.exe" : "zs3",
  ]);
}

/**
 * Returns whether the executable runs zs3. It does not if DENORT_BIN named `deno` instead of
 * `denort`.
 */
async function runs(executable: string): Promise<boolean> {
  const { stdout } = await new Deno.Command(executable, { args: ["--version"] }).output();
  return new TextDecoder().decode(stdout).startsWith("zs3 ");
}

async function emptyDist(): Promise<void> {
  await Deno.mkdir(DIST, { recursive: true });
  for (const name of [BUNDLE, SUMS, LICENSES, "zs3", "zs3.exe", ...Object.values(TARGETS)]) {
    await Deno.remove(DIST + name).catch((error) => {
      if (!(error instanceof Deno.errors.NotFound)) throw error;
    });
  }
}

async function writeSums(names: readonly string[]): Promise<void> {
  const lines = names.map(async (name) => {
    const hash = await crypto.subtle.digest("SHA-256", await Deno.readFile(DIST + name));
    return `${new Uint8Array(hash).toHex()}  ${name}\n`;
  });
  await Deno.writeTextFile(DIST + SUMS, (await Promise.all(lines)).join(""));
}

async function printSize(name: string, more = ""): Promise<void> {
  printLine(Deno.stdout, `${name}: ${await kilobytes(DIST + name)} KB${more}`);
}

async function kilobytes(path: string): Promise<string> {
  return ((await Deno.stat(path)).size / 1024).toFixed(1);
}

/** Reports why an executable is missing, and how to run the bundle instead. */
function failWithBundle(reason: string): number {
  return fail(
    `zs3 build: ${reason}\nThe bundle ${DIST}${BUNDLE} was built. Run it with:\n` +
      `  deno run ${DENO_FLAGS.join(" ")} ${DIST}${BUNDLE}`,
  );
}

function fail(line: string, code = 1): number {
  printLine(Deno.stderr, line);
  return code;
}

Deno.exit(await main(Deno.args));
