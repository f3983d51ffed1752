/** The scope and the address of a link that the server signs. The links are in ../share. */

import type { Caller, SignedCaller } from "./keyring.ts";

/** The terms of a link. */
export interface SharedLink {
  readonly bucket: string;
  /** A folder, which is "" or ends in a slash, or the key of a single object. */
  readonly path: string;
  readonly issuedMs: number;
  readonly expiresMs: number;
}

/** A visitor who reads through a link, with the credentials of its signer. */
export interface LinkCaller extends SignedCaller {
  readonly link: SharedLink;
}

/** The response of `POST /_zs3/share`. */
export interface CreatedLink {
  /** The link without its origin. */
  readonly path: string;
  /** The end of the link, in ISO 8601. */
  readonly expires: string;
  /** Whether the credentials expire before the requested time, and the link with them. */
  readonly isShortened: boolean;
  /** The time at which a lifecycle rule expires the first file, if that precedes `expires`. */
  readonly filesExpire?: string;
}

/** The start of a link's path. The token follows, and then a path within the folder. */
export const SHARE_PREFIX = "/_zs3/share/";

/** Matches a token and the path before it. In an object key, that path has no leading slash. */
const TOKENS = new RegExp(`(${SHARE_PREFIX.slice(1)})[^/?]+`, "g");

export function findLink(caller: Caller | LinkCaller): SharedLink | undefined {
  return "link" in caller ? caller.link : undefined;
}

export function isFolderPath(path: string): boolean {
  return path === "" || path.endsWith("/");
}

/** Returns whether the link covers a key or a folder in its bucket. */
export function isShared({ path }: SharedLink, key: string): boolean {
  return isFolderPath(path) ? key.startsWith(path) : key === path;
}

/**
 * Redacts the token in a link's URL, or in the object key that the URL becomes under a bucket's
 * host name or behind a proxy that adds a path.
 */
export function withoutLinkToken(url: string): string {
  return url.replace(TOKENS, "$1-");
}
