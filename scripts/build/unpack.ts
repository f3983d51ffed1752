/**
 * The loader for the bundle's compressed, rarely used modules. This file becomes part of the
 * bundle.
 */

import { Buffer } from "node:buffer";
import { brotliDecompressSync } from "node:zlib";

/** The specifier with which a packed module imports from the main program. */
export const PROGRAM = "zs3:program";
/** The name of the function that replaces `import` in a packed module. */
export const IMPORT = "zs3Import";

type Load = (specifier: string) => Promise<unknown>;

/**
 * Source code by name, each compressed with Brotli and encoded in base64. They are compressed
 * separately, so that a command unpacks only the modules that it loads. Each is a function, so that
 * its string is allocated only then.
 */
type Packed = ReadonlyMap<string, () => string>;

const AsyncFunction = (async () => {}).constructor;

/**
 * Returns a function that imports a packed module. `packed` has the function body of each
 * specifier, and `program` is the bundle's own URL.
 *
 * The modules are not imported from blob URLs, because those differ in each process. Deno 2.9.6
 * would parse them twice at every start, and add them to its caches on disk, which it never prunes.
 */
export function openPack(packed: Packed, program: string): Load {
  const modules = new Map<string, Promise<unknown>>();
  const evaluate: Load = async (specifier) => {
    if (specifier === PROGRAM) return await import(program);
    if (specifier.startsWith("node:")) return await import(specifier);
    const read = packed.get(specifier);
    if (read === undefined) throw new Error(`${specifier} isn't in this program`);
    const body = decompress(read());
    return await compileBody(`${body}\n//# sourceURL=zs3:${specifier.slice(2)}`)(load);
  };
  const load: Load = (specifier) => modules.getOrInsertComputed(specifier, evaluate);
  return load;
}

/** Compiles a packed module to a function that evaluates it and returns its exports. */
export function compileBody(body: string): (load: Load) => Promise<unknown> {
  return AsyncFunction(IMPORT, body);
}

/** Returns a function that finds the URL of a worker's own bundle. */
export function openWorkers(packed: Packed): (name: string) => string | undefined {
  const urls = new Map<string, string>();
  return (name) => {
    const read = packed.get(name);
    return read && urls.getOrInsertComputed(name, () => createModule(decompress(read())));
  };
}

function decompress(base64: string): string {
  return brotliDecompressSync(Buffer.from(base64, "base64")).toString();
}

function createModule(text: string): string {
  return URL.createObjectURL(new Blob([text], { type: "text/javascript" }));
}
