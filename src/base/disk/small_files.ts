/** Reads and atomically replaces small files that hold state. */

import { Buffer } from "node:buffer";
import { dirname } from "node:path";
import { type Files, isMissing, type OpenFile } from "./files.ts";
import { callsFor } from "./disk.ts";

export const SMALL_FILE_BYTES = 64 * 1024;

interface ReplaceOptions {
  /** Whether only the server's user may read the file. */
  readonly isPrivate?: boolean;
  /** Whether a power failure may damage the file. Several threads may then replace it. */
  readonly isUnsynced?: boolean;
}

/** Returns the first `bytesMax` bytes, or undefined if the file is missing. */
export function readSmallFile(
  files: Files,
  path: string,
  bytesMax = SMALL_FILE_BYTES,
): Buffer | undefined {
  using file = files.open(path);
  if (file === undefined) return undefined;
  const buffer = Buffer.alloc(bytesMax);
  return buffer.subarray(0, file.readSync(buffer));
}

/** Parses a state file. Returns undefined if it is missing or is not JSON. */
export function readJsonFile<State>(path: string): State | undefined {
  try {
    return JSON.parse(callsFor(path).readTextFileSync(path));
  } catch (error) {
    if (isMissing(error) || error instanceof SyntaxError) return undefined;
    throw error;
  }
}

/**
 * Atomically creates or replaces the file, and resolves when the new content is durable. An
 * unsynced replacement finishes or throws before this returns, so its caller need not wait.
 */
export function replaceFile(
  files: Files,
  path: string,
  text: string,
  { isPrivate, isUnsynced }: ReplaceOptions = {},
): Promise<void> | void {
  const temp = isUnsynced ? `${dirname(path)}/${crypto.randomUUID()}.new` : `${path}.new`;
  if (!isUnsynced) files.remove(temp); // A crash may have left it behind.
  const file = files.create(temp, isPrivate ? 0o600 : undefined);
  try {
    file.writeSync(new TextEncoder().encode(text));
    if (!isUnsynced) return renameDurably(files, file, temp, path);
    file.close();
    files.rename(temp, path);
  } catch (error) {
    file.close();
    files.remove(temp);
    throw error;
  }
}

/**
 * Durably overwrites or creates a JSON file in place, which needs no free space unless the file
 * grows. Spaces pad the text to `bytesMin` and to the old size. Only one sector is written
 * atomically.
 */
export async function overwriteFile(
  files: Files,
  path: string,
  text: string,
  bytesMin = 0,
): Promise<void> {
  const oldBytes = files.stat(path)?.size ?? 0;
  const bytes = Buffer.alloc(Math.max(Buffer.byteLength(text), bytesMin, oldBytes), " ");
  bytes.write(text);
  using overwritten = await files.openWritable(path);
  await overwritten.write(bytes);
  await overwritten.sync();
  if (oldBytes === 0) await files.sync(dirname(path));
}

async function renameDurably(
  files: Files,
  file: OpenFile,
  from: string,
  to: string,
): Promise<void> {
  await file.sync().finally(() => file.close());
  files.rename(from, to);
  await files.sync(dirname(to));
}
