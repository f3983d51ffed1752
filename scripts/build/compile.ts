/** Builds executables with `deno compile`. */

import { DenoFailed, runDeno } from "./run_deno.ts";

/** The executable's file name for each Deno target. */
export const TARGETS = {
  "x86_64-unknown-linux-gnu": "zs3-x86_64-linux",
  "aarch64-unknown-linux-gnu": "zs3-aarch64-linux",
  "x86_64-apple-darwin": "zs3-x86_64-macos",
  "aarch64-apple-darwin": "zs3-aarch64-macos",
  "x86_64-pc-windows-msvc": "zs3-x86_64-windows.exe",
} as const;

export type Target = keyof typeof TARGETS;

/**
 * Limits each thread's young generation to about 12 MB, instead of 64 MB under sustained load, and
 * gives the heap trimmer V8's own collector. V8 accepts these options only at startup, so every
 * launcher of the `zs3` command passes them.
 *
 * With so small a young generation, one collection during a burst of listings can convince V8 that
 * their entries are long-lived. It would then allocate them in the old generation, which only a
 * full collection frees. That guess, which is called pretenuring, is therefore turned off.
 */
export const HEAP_FLAG =
  "--v8-flags=--max-semi-space-size=4,--no-allocation-site-pretenuring,--expose-gc";

/**
 * The flags that are built into the executable. Deno lets it neither spawn programs nor prompt for
 * more permissions, but does not check what native code does.
 */
export const DENO_FLAGS = [
  "--allow-net",
  "--allow-read",
  "--allow-write",
  "--allow-env",
  "--allow-sys",
  "--allow-ffi", // For ACLs and OpenSSL. With a list, Deno would take "libc.so.6" for a path.
  "--no-prompt",
  "--unstable-net", // Lets two servers share a port during certificate renewal.
  HEAP_FLAG,
];

export interface Compiled {
  /** The paths of the embedded files, as Deno lists them. */
  readonly embedded: readonly string[];
}

/** Signals that Deno's runtime for the target is not cached and cannot be downloaded. */
export class RuntimeMissing extends Error {}

/**
 * Compiles the single file `program` into the executable `output`. Deno's runtime is downloaded, or
 * taken from DENORT_BIN if that is set and the target is the host. Throws RuntimeMissing if the
 * runtime is unavailable.
 */
export async function compile(program: string, output: string, target: Target): Promise<Compiled> {
  const isHost = target === Deno.build.target;
  const targetFlags = isHost ? [] : [`--target=${target}`];
  const dir = program.replace(/\/[^/]*$/, "");
  try {
    const said = await runDeno(
      [
        "compile",
        ...DENO_FLAGS,
        "--no-check",
        // The executable would load a cache that any user can put in the temporary directory.
        "--no-code-cache",
        "--app-name=zs3",
        ...targetFlags,
        `--output=${output}`,
        program,
      ],
      dir,
      isHost ? [] : ["DENORT_BIN"],
    );
    return { embedded: readEmbedded(said) };
  } catch (error) {
    if (error instanceof DenoFailed && isRuntimeMissing(error.output)) {
      throw new RuntimeMissing(
        `Deno's runtime for ${target} can't be fetched from dl.deno.land` +
          (isHost ? `, and DENORT_BIN does not name a denort ${Deno.version.deno}` : ""),
        { cause: error },
      );
    }
    throw error;
  }
}

function isRuntimeMissing(said: string): boolean {
  return /denort|dl\.deno\.land|dns error|error sending request|tcp connect/i.test(said);
}

/** Parses the file tree that `deno compile` prints into a list of paths. */
export function readEmbedded(said: string): string[] {
  const paths: string[] = [];
  const folders: string[] = [];
  for (const line of said.split("\n")) {
    const match = /^((?:[│ ] )*)[├└]─[─┬] (.+?)(?: \([\d.]+\w+\))?$/.exec(line);
    if (match === null) continue;
    const [, indent = "", name = ""] = match;
    const depth = indent.length / 2;
    folders.length = depth;
    folders[depth] = name;
    if (!line.includes("┬")) paths.push(folders.join("/"));
  }
  return paths;
}
