/** Finds the last content of a file that the catalog knows to have been lost or removed by hand. */

import { joinPhrases } from "../../base/marks.ts";
import type { ListedState } from "../../copies/replication/past/copy_reader.ts";
import type { ObjectOffer, Offer } from "../../copies/restore/plan/task.ts";
import type { Source } from "../../copies/restore/sources/source.ts";
import type { Sources } from "../../copies/restore/sources/sources.ts";
import { storedBytesOf } from "../../store/etag_hash.ts";

const PREVIOUS = "its last change had not been copied, so it has its previous content";

/**
 * Offers the key's latest state. A copy records a write before it has the content, so a file that
 * was restored just before the loss can look absent. The copy still has the removed file then.
 */
export async function* offerLast(sources: Sources, key: string): AsyncGenerator<Offer> {
  const { offers } = sources.taskOf({ key, readers: new Map() }, { existing: "keep" });
  for await (const offer of offers) {
    if (offer.kind === "absent") yield* offerRemoved(sources, key);
    yield offer;
  }
}

/** Compares an offer with the catalog's last row of the file, which knows more than any copy. */
export function judgeOffer(
  offer: ObjectOffer,
  modifiedMs: number,
  etag: string | null,
): ObjectOffer {
  if (storedBytesOf(offer.info).etag === etag) return { ...offer, staleness: undefined };
  if (offer.info.modifiedMs === modifiedMs) return offer;
  return { ...offer, doubt: joinPhrases([offer.doubt, PREVIOUS]) };
}

/** Returns the states whose content a copy has, newest first, or none if it cannot be read. */
export async function listStates(source: Source | undefined, key: string): Promise<ListedState[]> {
  const found = await source?.open().then((reader) => reader?.openKey(key)).catch(() => undefined);
  return await found?.listStates().catch(() => undefined) ?? [];
}

async function* offerRemoved({ all }: Sources, key: string): AsyncGenerator<Offer> {
  for (const source of all) {
    const [last, ...older] = await listStates(source, key);
    // A copy that is further behind must not undo a deletion that this one knows.
    if (last !== undefined && !last.isLost) return;
    const { describe, untilMs = 0 } = older.find(({ id }) => id !== undefined) ?? {};
    const object = await describe?.().catch(() => undefined);
    const lost = { fromMs: untilMs, untilMs };
    if (object !== undefined) yield source.offerObject({ ...object, lost }, Infinity);
  }
}
