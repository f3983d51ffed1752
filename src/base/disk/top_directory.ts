import { dirname, resolve } from "node:path";
import { PRIVATE_FOLDER } from "./file_access.ts";

/**
 * Creates a directory for data, which other users cannot enter. Missing parents get the usual mode,
 * because they may hold other things too. An existing directory keeps its mode.
 */
export async function makeTopDirectory(path: string): Promise<void> {
  await Deno.mkdir(dirname(resolve(path)), { recursive: true });
  await Deno.mkdir(path, { recursive: true, mode: PRIVATE_FOLDER });
}
