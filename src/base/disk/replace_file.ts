/** Writes a small file atomically. */

import { dirname } from "node:path";
import type { Files } from "./files.ts";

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
 * Replaces the file without waiting for the disk, for state that a power failure may damage. Several
 * threads may replace the same file.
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
