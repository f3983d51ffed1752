/** Writes a small file atomically. */

import type { Files } from "./files.ts";
import { parentOf } from "./paths.ts";

/** Durably creates or replaces the file at the absolute `path`. */
export async function replaceFile(files: Files, path: string, text: string): Promise<void> {
  const temp = `${path}.new`;
  files.remove(temp);
  {
    using file = files.create(temp);
    file.writeSync(new TextEncoder().encode(text));
    await file.sync();
  }
  files.rename(temp, path);
  await files.sync(parentOf(path));
}
