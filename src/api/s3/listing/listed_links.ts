/**
 * Keeps a listing from describing a file that the caller can reach only through a symbolic link.
 */

import { TimeSlice } from "../../../base/async/concurrency.ts";
import { ignoreCodes } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import type { ListEntry, VersionEntry } from "../../../store/object_store.ts";
import { withMeta } from "../../../store/rules/changes.ts";
import { Store } from "../../../store/store.ts";
import type { AuthorizationContext } from "../access.ts";
import { authorizeLink, authorizeRead } from "../authorize.ts";

const EMPTY_MD5 = "d41d8cd98f00b204e9800998ecf8427e";

/**
 * Lists each link whose target the caller may not read as an empty object, which can be deleted.
 */
export async function concealLinks<Entry extends ListEntry | VersionEntry>(
  call: AuthorizationContext,
  entries: readonly Entry[],
): Promise<readonly Entry[]> {
  // Most pages have no link, and this test costs far less than the asynchronous loop.
  if (!entries.some(isLink)) return entries;
  const shown = [...entries];
  const turn = new TimeSlice();
  for (const [index, entry] of entries.entries()) {
    if (entry.kind !== "object" || !isLink(entry)) continue;
    if (await isPermitted(authorizeLink(asOneGet(call, turn), entry.object))) continue;
    const meta = { ...entry.object.meta, linkTarget: "" };
    const object = { ...withMeta(entry.object, meta), size: 0, etag: EMPTY_MD5 };
    shown[index] = { ...entry, object };
  }
  return shown;
}

/**
 * Takes the result of `concealLinks`. Maps the key of each link to the keys that it leads through
 * and that the caller may read, with its target last.
 */
export async function findLinkChains(
  call: AuthorizationContext,
  entries: readonly ListEntry[],
): Promise<ReadonlyMap<string, readonly string[]>> {
  const { store } = call.services;
  const tree = store instanceof Store ? store.index.tree : undefined;
  const chains = new Map<string, readonly string[]>();
  const turn = new TimeSlice();
  for (const entry of entries) {
    if (entry.kind !== "object") continue;
    const { bucket, key: link, meta: { linkTarget } } = entry.object;
    if (linkTarget === undefined) continue;
    if (turn.isOver) await turn.rest();
    const inner = linkTarget === "" ? [] : await tree?.listInnerLinks(entry.object) ?? [];
    const shown: string[] = [];
    for (const key of inner) {
      if (await isPermitted(authorizeRead(asOneGet(call, turn), { bucket, key }))) shown.push(key);
    }
    chains.set(link, [...shown, linkTarget]);
  }
  return chains;
}

/** Gives a decision the step budget of one GET, for which it stands. */
function asOneGet(call: AuthorizationContext, turn: TimeSlice): AuthorizationContext {
  return { ...call, request: { ...call.request, effort: { left: LIMITS.policyStepsMax } }, turn };
}

async function isPermitted(authorization: Promise<unknown>): Promise<boolean> {
  return await authorization.then(() => true).catch(ignoreCodes("AccessDenied")) ?? false;
}

function isLink(entry: ListEntry | VersionEntry): boolean {
  return entry.kind === "object" && entry.object.meta.linkTarget !== undefined;
}
