/** Reads and atomically replaces small private files, such as master keys. */

import { Buffer } from "node:buffer";
import type { Files } from "./files.ts";
import { replaceFile } from "./replace_file.ts";

const FILE_BYTES_MAX = 64 * 1024;
/** Only the server's user may read the files. */
const MODE = 0o600;

/** Returns the first `bytesMax` bytes, or undefined if the file is missing. */
export function readSmallFile(
  files: Files,
  path: string,
  bytesMax = FILE_BYTES_MAX,
): Buffer | undefined {
  using file = files.open(path);
  if (file === undefined) return undefined;
  const buffer = Buffer.alloc(bytesMax);
  return buffer.subarray(0, file.readSync(buffer));
}

/** Resolves when the new content is durable. */
export function replaceSmallFile(files: Files, path: string, text: string): Promise<void> {
  return replaceFile(files, path, text, MODE);
}
