/**
 * Defines the user metadata entry that holds what a target cannot store in its proper place. The
 * entry describes itself, so a restore needs no knowledge of the target. Its value is a query
 * string, such as `tag.color=red&content-encoding=gzip&cache-control=`.
 */

import { CHECKSUM_ALGORITHMS } from "../../base/hashes/checksum.ts";
import type { Checksum, Tags } from "../../store/object_store.ts";
import { encodeQuery } from "./sign_request.ts";

/** The name of the entry, without `x-amz-meta-`. It counts only next to a valid marker. */
export const SAVED_NAME = "zs3-saved";

export interface SavedMetadata {
  /** The original's headers, which replace the target's. An empty value means "absent". */
  readonly headers: Readonly<Record<string, string>>;
  /** The entries of the user metadata whose names the target would change. */
  readonly user?: Readonly<Record<string, string>> | undefined;
  readonly tags?: Tags | undefined;
  readonly checksum?: Checksum | undefined;
  /** Whether the target's ETags look like MD5s, but are not. */
  readonly hasOpaqueEtag?: boolean | undefined;
  /** The `digestMetadata` of the original. Releases up to 0.7.0 omit it. */
  readonly digest?: string | undefined;
  readonly linkTarget?: string | undefined;
  /** The modification time of the original's file, if it is earlier than the write. */
  readonly mtimeMs?: number | undefined;
}

const TAG_PREFIX = "tag.";
const ENTRY_PREFIX = "meta.";
/** A longer link target could exceed S3's 2 KB of metadata. It is saved as a file without a key. */
const LINK_CHARS_MAX = 1024;

/** Returns "" if there is nothing to save. */
export function formatSaved(saved: SavedMetadata): string {
  const { headers, user = {}, tags = {}, checksum, hasOpaqueEtag, digest, linkTarget } = saved;
  return encodeQuery({
    ...Object.fromEntries(Object.entries(tags).map(([key, value]) => [TAG_PREFIX + key, value])),
    ...Object.fromEntries(Object.entries(user).map(([key, value]) => [ENTRY_PREFIX + key, value])),
    ...headers,
    checksum: checksum && `${checksum.algorithm}.${checksum.type}.${checksum.value}`,
    etag: hasOpaqueEtag ? "opaque" : undefined,
    sum: digest,
    link: encodeQuery({ link: linkTarget }).length > LINK_CHARS_MAX ? "" : linkTarget,
    mtime: saved.mtimeMs?.toFixed(0),
  });
}

/** Parses the entry. The caller selects the headers that it accepts. */
export function parseSaved(text = ""): SavedMetadata {
  const pairs = [...new URLSearchParams(text)];
  const { checksum = "", etag, sum, link, mtime = "", ...headers } = Object.fromEntries(pairs);
  const below = (prefix: string) =>
    pairs.filter(([name]) => name.startsWith(prefix))
      .map(([name, value]) => [name.slice(prefix.length), value]);
  const tags = below(TAG_PREFIX);
  const [name, type, value] = checksum.split(".");
  const algorithm = CHECKSUM_ALGORITHMS.find((each) => each === name);
  const isType = type === "COMPOSITE" || type === "FULL_OBJECT";
  return {
    headers,
    user: Object.fromEntries(below(ENTRY_PREFIX)),
    tags: tags.length === 0 ? undefined : Object.fromEntries(tags),
    checksum: algorithm && isType && value ? { algorithm, type, value } : undefined,
    hasOpaqueEtag: etag === "opaque",
    digest: sum,
    ...(link !== undefined && { linkTarget: link }),
    ...(/^-?\d{1,15}$/.test(mtime) && { mtimeMs: Number(mtime) }),
  };
}
