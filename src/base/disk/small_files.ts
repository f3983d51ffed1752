/** Reads and atomically replaces small files that hold state. */

import { Buffer } from "node:buffer";
import { dirname } from "node:path";
import { type Files, isMissing } from "./files.ts";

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

/** Parses a state file. Returns undefined if it is missing or is not JSON. */
export function readJsonFile<State>(path: string): State | undefined {
  try {
    return JSON.parse(Deno.readTextFileSync(path));
  } catch (error) {
    if (isMissing(error) || error instanceof SyntaxError) return undefined;
    throw error;
  }
}

/** Resolves when the new content is durable. */
export function replaceSmallFile(files: Files, path: string, text: string): Promise<void> {
  return replaceFile(files, path, text, MODE);
}

/** Durably creates or replaces the file at `path`. */
export async function replaceFile(
  files: Files,
  path: string,
  text: string,
  mode?: number,
): Promise<void> {
  const temp = `${path}.new`;
  files.remove(temp);
  {
    using file = files.create(temp, mode);
    file.writeSync(new TextEncoder().encode(text));
    await file.sync();
  }
  files.rename(temp, path);
  await files.sync(dirname(path));
}

/**
 * Replaces the file without waiting for the disk, for state that a power failure may damage.
 * Several threads may replace the same file.
 */
export function replaceFileUnsynced(files: Files, path: string, text: string): void {
  const temp = `${dirname(path)}/${crypto.randomUUID()}.new`;
  try {
    {
      using file = files.create(temp);
      file.writeSync(new TextEncoder().encode(text));
    }
    files.rename(temp, path);
  } finally {
    files.remove(temp);
  }
}
