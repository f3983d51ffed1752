/** Reads and atomically replaces small private files, such as master keys. */

import { dirname } from "node:path";
import type { Files } from "./files.ts";

const FILE_BYTES_MAX = 64 * 1024;
/** Only the server's user may read the files. */
const MODE = 0o600;

/** Returns undefined if the file is missing. */
export function readSmallFile(files: Files, path: string): Uint8Array | undefined {
  using file = files.open(path);
  if (file === undefined) return undefined;
  const buffer = new Uint8Array(FILE_BYTES_MAX);
  return buffer.subarray(0, file.readSync(buffer));
}

/** Resolves when the new content is durable. */
export async function replaceSmallFile(files: Files, path: string, text: string): Promise<void> {
  const temp = `${path}.new`;
  files.remove(temp);
  {
    using file = files.create(temp, MODE);
    file.writeSync(new TextEncoder().encode(text));
    await file.sync();
  }
  files.rename(temp, path);
  await files.sync(dirname(path));
}
