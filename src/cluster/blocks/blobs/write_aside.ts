/** Preserves the damaged bytes of a record before a repair replaces them. */

import { diskFiles } from "../../../base/disk/files.ts";
import { parentOf } from "../../../base/disk/paths.ts";

/** Durably writes a file in `.damaged/BUCKET`. Both of those folders may be new. */
export async function writeAside(path: string, bytes: Uint8Array): Promise<void> {
  await Deno.writeFile(path, bytes);
  const folder = parentOf(path);
  const root = parentOf(folder);
  for (const each of [path, folder, root, parentOf(root)]) await diskFiles.sync(each);
}
