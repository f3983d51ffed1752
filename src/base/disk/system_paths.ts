/**
 * Turns the paths of users and of the operating system into the form that the rest of zs3 expects:
 * absolute, and separated by "/". Windows accepts that separator, but reports backslashes.
 */

import { resolve } from "node:path";

/** Replaces the backslashes of a Windows path. On other systems they are ordinary characters. */
export function withSlashes(path: string): string {
  return Deno.build.os === "windows" ? path.replaceAll("\\", "/") : path;
}

/** Joins the parts and resolves them against the working directory, without reading the disk. */
export function resolveAbsolute(...parts: string[]): string {
  return withSlashes(resolve(...parts));
}

/** Resolves all symbolic links. Throws if the path does not exist. */
export async function realPath(path: string): Promise<string> {
  return withSlashes(await Deno.realPath(path));
}
