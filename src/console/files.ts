/**
 * Builds the console's static files from `app/` with Deno's bundler. A server that runs from source
 * bundles them on the first request. A release build replaces this module with the prebuilt files
 * (see scripts/build/stage.ts).
 */

import { join } from "node:path";
import { fileURLToPath } from "node:url";

const APP = fileURLToPath(new URL("app/", import.meta.url));
/** Matches the indentation of a line, and a comment that follows it. */
const CSS_LAYOUT = /^ *(?:\/\*.*?\*\/)?/gms;

/** Returns the contents of the files by name. Throws if bundling fails. */
export async function consoleFiles(): Promise<Readonly<Record<string, string>>> {
  const dir = await Deno.makeTempDir({ prefix: "zs3-console-" });
  try {
    await bundle(dir);
    return {
      ...Object.fromEntries(await readAll(dir)),
      "style.css": (await readAll(join(APP, "style"))).map(([, text]) => text).join("")
        .replace(CSS_LAYOUT, ""),
      "icon.svg": await Deno.readTextFile(join(APP, "icon.svg")),
    };
  } finally {
    await Deno.remove(dir, { recursive: true });
  }
}

/**
 * Runs `deno bundle` as a subprocess. In Deno 2.9.6, the `Deno.bundle` API resolves packages only
 * if the server was started in the source directory.
 */
async function bundle(dir: string): Promise<void> {
  const { success, stderr } = await new Deno.Command(Deno.execPath(), {
    args: [
      "bundle",
      "--quiet",
      "--minify",
      "--platform=browser",
      "--code-splitting",
      `--outdir=${dir}`,
      "main.tsx",
      "scale_picture.ts",
    ],
    cwd: APP,
    env: { NO_COLOR: "1" },
  }).output();
  if (!success) throw new Error(new TextDecoder().decode(stderr));
}

/** Reads all files in a directory, sorted by name, so that later style sheets take precedence. */
async function readAll(folder: string): Promise<(readonly [name: string, text: string])[]> {
  const names = (await Array.fromAsync(Deno.readDir(folder))).map(({ name }) => name).sort();
  const texts = names.map(async (name) =>
    [name, await Deno.readTextFile(join(folder, name))] as const
  );
  return await Promise.all(texts);
}
