/**
 * The loader for the bundle's compressed, rarely used modules. This file becomes part of the
 * bundle.
 */

import { Buffer } from "node:buffer";
import { brotliDecompressSync } from "node:zlib";

/**
 * The prefix of placeholder import specifiers. `"zs3-module:NAME"` refers to a packed module, and
 * `"zs3-module:"` to the main program.
 */
export const MODULE_MARK = "zs3-module:";

/**
 * Returns a function that imports a packed module by name. `program` is the bundle's own URL.
 *
 * `packed` returns a JSON map from names to source text, compressed with Brotli and encoded in
 * base64. It is a function so that threads that load no packed module do not allocate the string.
 */
export function openPack(
  packed: () => string,
  program: string,
): (name: string) => Promise<unknown> {
  const urls = new Map([["", program]]);
  let texts: Readonly<Record<string, string>> | undefined;
  const urlOf = (name: string): string => {
    const known = urls.get(name);
    if (known !== undefined) return known;
    texts ??= JSON.parse(decompress(packed()));
    const text = texts?.[name]?.replace(
      new RegExp(`"${MODULE_MARK}([^"]*)"`, "g"),
      (_, other: string) => JSON.stringify(urlOf(other)),
    );
    if (text === undefined) throw new Error(`${name} isn't in this program`);
    const url = createModule(text);
    urls.set(name, url);
    return url;
  };
  return (name) => import(urlOf(name));
}

/** Returns a function that finds the URL of a worker's own bundle, which is encoded like a pack. */
export function openWorkers(
  packed: ReadonlyMap<string, () => string>,
): (name: string) => string | undefined {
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
