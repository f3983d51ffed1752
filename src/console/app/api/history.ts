/** Reconstructs the state of a versioned bucket at an earlier time. */

import type { Client } from "./client.ts";
import { type Version, versionPages } from "./object_details.ts";
import type { Entry } from "./objects.ts";

export interface KeyHistory {
  readonly key: string;
  /** The version at the chosen time, or undefined if the object did not exist then. */
  readonly earlier: Version | undefined;
  readonly existsNow: boolean;
}

/**
 * Returns whether a version was written by the time `at`. The whole second counts, because the
 * console shows times in seconds.
 */
export function isWrittenBy({ modified }: Version, at: Date): boolean {
  return modified.getTime() < at.getTime() + 1000;
}

/** Yields the history of all keys with the prefix, one list page at a time. */
export async function* historyPages(
  client: Client,
  bucket: string,
  prefix: string,
  at: Date,
): AsyncGenerator<readonly KeyHistory[]> {
  // The versions of a key are listed newest first, and can continue on the next page.
  let open: { key: string; found: Version | undefined; existsNow: boolean } | undefined;
  const close = (): readonly KeyHistory[] => {
    if (open === undefined) return [];
    const { key, found, existsNow } = open;
    return [{ key, existsNow, earlier: found?.isDeleteMarker ? undefined : found }];
  };
  for await (const versions of versionPages(client, bucket, prefix)) {
    const page: KeyHistory[] = [];
    for (const version of versions) {
      if (open?.key !== version.key) {
        page.push(...close());
        open = { key: version.key, found: undefined, existsNow: !version.isDeleteMarker };
      }
      if (isWrittenBy(version, at)) open.found ??= version;
    }
    yield page;
  }
  yield close();
}

/** Yields the objects with the prefix that existed at the time `at`, one list page at a time. */
export async function* objectPagesAt(
  client: Client,
  bucket: string,
  prefix: string,
  at: Date,
): AsyncGenerator<readonly Entry[]> {
  for await (const page of historyPages(client, bucket, prefix, at)) {
    yield page.flatMap(({ earlier }) => earlier ? [{ ...earlier, isFolder: false }] : []);
  }
}
