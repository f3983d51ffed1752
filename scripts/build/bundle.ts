/**
 * Bundles the program into one JavaScript file. Modules that every server needs are minified.
 * Modules that the entry point loads with `import()`, such as the cluster code and the commands
 * other than `serve`, are also compressed into a pack and import shared modules from the main file.
 * The workers of disks, mirrors and scrypt are compressed bundles of their own.
 */

import { brotliCompressSync, constants } from "node:zlib";
import { runDeno } from "./run_deno.ts";
import { toFunctionBody } from "./function_body.ts";
import { PROGRAM } from "./unpack.ts";

/**
 * The source text of each bundler chunk by file name. A chunk holds modules that are always loaded
 * together.
 */
type Chunks = ReadonlyMap<string, string>;

const ENTRY = "main.js";
/**
 * The entry modules of the workers that need only a part of the program, by the name that
 * `startWorker` receives. Loading the whole program would cost each of them about 10 MB more.
 */
const WORKERS = {
  "zs3 disk": "src/standalone/workers/disk_worker.ts",
  "zs3 mirror": "src/server/workers/mirror_program.ts",
  "zs3 scrypt": "src/base/hashes/scrypt_program.ts",
};

/** Writes a self-contained bundle to `file`. */
export async function bundle(sourceDir: string, file: string): Promise<void> {
  const dir = `${sourceDir}/chunks`;
  await runDeno(
    ["bundle", "--quiet", "--minify", "--code-splitting", `--outdir=${dir}`, "main.ts"],
    sourceDir,
  );
  const chunks = await readChunks(dir);
  const core = reachable(chunks, ENTRY);
  const lazy = new Map([...chunks].filter(([name]) => !core.has(name)));
  const shared = new SharedNames();
  const packed = new Map([...lazy].map(([name, text]) => [name, shared.bind(text, core)]));
  refuseCycles(packed);
  for (const name of core) {
    await Deno.writeTextFile(`${dir}/${name}`, loadFromPack(chunks.get(name) ?? "", lazy));
  }
  await Deno.copyFile(new URL("unpack.ts", import.meta.url), `${dir}/unpack.ts`);
  await Deno.writeTextFile(`${dir}/pack.js`, packModule(packed) + await packWorkers(sourceDir));
  // The entry point exports the shared names itself, because the bundler replaces
  // `import.meta.main` with false in every other module.
  await Deno.writeTextFile(`${dir}/${ENTRY}`, shared.exports(), { append: true });
  await runDeno(["bundle", "--quiet", "--minify", `--output=${file}`, ENTRY], dir);
  await Deno.writeTextFile(file, escapeWideCharacters(await Deno.readTextFile(file)));
}

/**
 * Escapes the characters beyond Latin-1, which the bundler leaves in regular expressions. One of
 * them makes V8 store the whole source with two bytes per character, in every thread.
 */
function escapeWideCharacters(source: string): string {
  const escape = (unit: string) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return source.replace(/[\u0100-\uffff]/g, escape);
}

async function readChunks(dir: string): Promise<Chunks> {
  const names = (await Array.fromAsync(Deno.readDir(dir))).map(({ name }) => name).sort();
  const read = names.map(async (name) =>
    [name, requireOnlyBuiltins(await Deno.readTextFile(`${dir}/${name}`))] as const
  );
  return new Map(await Promise.all(read));
}

/**
 * Keeps CommonJS dependencies from loading optional packages, such as pg-native. An executable's
 * own URL is below the temporary directory, so `require` would search /tmp/node_modules.
 */
function requireOnlyBuiltins(chunk: string): string {
  const replaced = chunk.replace(
    /import\s*\{\s*createRequire(?: as ([\w$]+))?\s*\}\s*from\s*"node:module";/,
    (_, name = "createRequire") =>
      `function ${name}() { return (id) => {
        const found = globalThis.process.getBuiltinModule(id);
        if (found) return found;
        throw Object.assign(new Error(id + " is not part of zs3"), { code: "MODULE_NOT_FOUND" });
      }; }`,
  );
  if (replaced.includes('"node:module"')) {
    throw new Error("the program imports node:module, which can load code from outside the bundle");
  }
  return replaced;
}

/** Returns a chunk and its transitive static imports. */
function reachable(chunks: Chunks, entry: string, found = new Set<string>()): ReadonlySet<string> {
  found.add(entry);
  const text = chunks.get(entry) ?? "";
  for (const name of chunks.keys()) {
    const isNeeded = text.includes(`from"./${name}"`) || text.includes(`import"./${name}"`);
    if (isNeeded && !found.has(name)) reachable(chunks, name, found);
  }
  return found;
}

/**
 * Assigns a unique name to each export that compressed chunks import from the uncompressed ones.
 */
class SharedNames {
  readonly #exports = new Map<string, Map<string, string>>();
  #count = 0;

  /** Returns the chunk's source, in which the program replaces each uncompressed chunk. */
  bind(text: string, core: ReadonlySet<string>): string {
    let bound = text;
    for (const name of core) {
      bound = bound.replaceAll(`import"./${name}";`, "").replaceAll(
        new RegExp(`import\\{([^{}]*)\\}from"\\./${RegExp.escape(name)}"`, "g"),
        (_, names: string) => {
          const imports = names.split(",").map((pair) => this.#rename(name, pair));
          return `import{${imports.join(",")}}from"${PROGRAM}"`;
        },
      );
    }
    return bound;
  }

  /** Returns the statements that export all shared names. */
  exports(): string {
    return [...this.#exports].map(([chunk, names]) => {
      const pairs = [...names].map(([name, unique]) => `${name} as ${unique}`);
      return `\nexport{${pairs.join(",")}}from"./${chunk}";`;
    }).join("");
  }

  /** Rewrites an import of the form `a as f` or `a` to use the export's unique name. */
  #rename(chunk: string, pair: string): string {
    const [exported = "", local = exported] = pair.trim().split(" as ");
    let names = this.#exports.get(chunk);
    if (names === undefined) this.#exports.set(chunk, names = new Map());
    const unique = names.get(exported) ?? `zs3_${this.#count++}`;
    names.set(exported, unique);
    return `${unique} as ${local}`;
  }
}

/** Throws if an import is not in the pack, or is part of a cycle, which would deadlock. */
function refuseCycles(packed: Chunks): void {
  const checked = new Set<string>();
  const check = (name: string, above: readonly string[]): void => {
    if (checked.has(name)) return;
    const text = packed.get(name);
    if (text === undefined) throw new Error(`cannot resolve ${name} in ${above.at(-1)}`);
    if (above.includes(name)) throw new Error(`import cycle through ${name}: ${above.join(" → ")}`);
    for (const other of namesIn(text)) check(other, [...above, name]);
    checked.add(name);
  };
  for (const name of packed.keys()) check(name, []);
}

function namesIn(text: string): string[] {
  const imports = text.matchAll(/(?:from|import|import\()"\.\/([^"]*)"/g);
  return [...imports].map(([, name = ""]) => name);
}

function loadFromPack(text: string, lazy: Chunks): string {
  let loading = text;
  for (const name of lazy.keys()) {
    loading = loading.replaceAll(`import("./${name}")`, `zs3Load("./${name}")`);
  }
  const usesPack = loading !== text || text.includes("zs3FindWorker");
  return usesPack ? `import{zs3FindWorker,zs3Load}from"./pack.js";${loading}` : text;
}

function packModule(packed: Chunks): string {
  const entries = [...packed].map(([name, text]) => packEntry(`./${name}`, toFunctionBody(text)));
  return `import{openPack,openWorkers}from"./unpack.ts";
    export const zs3Load=openPack(new Map([${entries}]),import.meta.url);`;
}

async function packWorkers(sourceDir: string): Promise<string> {
  const entries = Object.entries(WORKERS).map(async ([name, entry]) => {
    const file = `${sourceDir}/${name}.js`;
    await runDeno(["bundle", "--quiet", "--minify", `--output=${file}`, entry], sourceDir);
    const text = escapeWideCharacters(requireOnlyBuiltins(await Deno.readTextFile(file)));
    return packEntry(name, text);
  });
  return `export const zs3FindWorker=openWorkers(new Map([${await Promise.all(entries)}]));`;
}

/** Returns the source of one entry of `Packed` in unpack.ts. */
function packEntry(name: string, text: string): string {
  const params = { [constants.BROTLI_PARAM_SIZE_HINT]: text.length };
  return `["${name}",()=>"${brotliCompressSync(text, { params }).toString("base64")}"]`;
}
