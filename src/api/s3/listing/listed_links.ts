/**
 * Keeps a listing from describing a file that the caller can reach only through a symbolic link.
 */

import { TimeSlice } from "../../../base/async/concurrency.ts";
import { ignoreCodes } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import type { ListEntry, VersionEntry } from "../../../store/object_store.ts";
import { withMeta } from "../../../store/rules/changes.ts";
import type { AuthorizationContext } from "../access.ts";
import { authorizeLink } from "../authorize.ts";

const EMPTY_MD5 = "d41d8cd98f00b204e9800998ecf8427e";

/**
 * Lists each link whose target the caller may not read as an empty object, which can be deleted.
 * Such a link does not name its target either.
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
    // Each decision stands for one GET, and gets the step budget of one.
    const request = { ...call.request, effort: { left: LIMITS.policyStepsMax } };
    const reading = authorizeLink({ ...call, request, turn }, entry.object).then(() => true);
    if (await reading.catch(ignoreCodes("AccessDenied"))) continue;
    const meta = { ...entry.object.meta, linkTarget: "" };
    const object = { ...withMeta(entry.object, meta), size: 0, etag: EMPTY_MD5 };
    shown[index] = { ...entry, object };
  }
  return shown;
}

function isLink(entry: ListEntry | VersionEntry): boolean {
  return entry.kind === "object" && entry.object.meta.linkTarget !== undefined;
}
