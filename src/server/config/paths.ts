/** Resolves the paths in settings, and recognizes those that a shell was expected to process. */

import { join } from "node:path";
import { withSlashes } from "../../base/disk/system_paths.ts";
import type { Environment } from "./flags/flag.ts";
import { ValueError } from "./usage_error.ts";

const HOME_PREFIX = /^~(?=$|[/\\])/;
/** A number at the end of a name, as in `disk #2`, is no comment. */
const COMMENT = /\s#(?!\d+(?:$|[/\\]))/g;

const MISTAKES: readonly (readonly [pattern: RegExp, expectation: string])[] = [
  [/^["']|["']$/g, "must be given without quotes (an env file passes them on as part of the name)"],
  [/^\s|\s$/g, "must not start or end with a blank"],
  [COMMENT, "must not end with a comment (an env file passes it on as part of the name)"],
  [/\$\{?[A-Z_]{2,}|%[A-Z_]{3,}%/g, "must be spelled out (zs3 does not expand variables)"],
  [/^~/g, "must be spelled out (zs3 expands ~/ but not ~USER)"],
  [/\uFFFD/g, "must be valid UTF-8"],
];

/**
 * Expands a leading `~`, which no shell does after `--flag=` or in a file. Throws ValueError for a
 * path that looks like a mistake, unless it exists.
 */
export function resolvePath(path: string, environment: Environment): string {
  const resolved = HOME_PREFIX.test(path) ? expandHome(path, environment) : path;
  for (const [pattern, expectation] of MISTAKES) {
    if (isNewPathWith(pattern, resolved)) throw new ValueError(expectation);
  }
  return resolved;
}

/**
 * Reports whether the path leads to data under a directory that is literally named `~`. Releases
 * before 0.3.0 created such a directory, and the same setting must still find its data.
 */
export function isLiteralTilde(path: string): boolean {
  if (!HOME_PREFIX.test(path) || !pathExists(path)) return false;
  return !Deno.statSync(path).isDirectory || [...Deno.readDirSync(path)].length > 0;
}

/** Reports whether the global `pattern` matches in a component of the path that does not exist. */
export function isNewPathWith(pattern: RegExp, path: string): boolean {
  return path.matchAll(pattern).some(({ index }) => {
    const end = withSlashes(path).indexOf("/", index);
    return !pathExists(end === -1 ? path : path.slice(0, end));
  });
}

/** Treats a path that cannot be examined as existing, so that its use reports the real error. */
export function pathExists(path: string): boolean {
  try {
    Deno.statSync(path);
    return true;
  } catch (error) {
    return error instanceof Deno.errors.PermissionDenied;
  }
}

function expandHome(path: string, environment: Environment): string {
  if (isLiteralTilde(path)) return path;
  const home = environment["HOME"] || environment["USERPROFILE"];
  if (home) return withSlashes(join(home, path.slice(1)));
  throw new ValueError("must be spelled out (HOME is not set, so ~ cannot be expanded)");
}
