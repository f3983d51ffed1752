/** Presents an object's metadata as MinIO does in its listings and event records. */

import { fromHeaderText } from "../base/http/header_text.ts";
import type { ObjectMeta } from "./object_store.ts";

/**
 * Returns the stored headers by lowercase name, and the user metadata by Go's canonical header
 * name, such as `X-Amz-Meta-My-Key`. Clients look the names up case-sensitively.
 */
export function minioMetadata({ headers, user }: ObjectMeta): Record<string, string> {
  const named = Object.entries(user).map(([name, value]) => {
    const header = `x-amz-meta-${name}`.replace(/(?<=^|-)[a-z]/g, (letter) => letter.toUpperCase());
    return [header, value] as const;
  });
  const entries = [...Object.entries(headers), ...named];
  return Object.fromEntries(entries.map(([name, value]) => [name, fromHeaderText(value)]));
}
