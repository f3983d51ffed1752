/**
 * Finds the traces of lost records: saved content and witnesses that no record refers to. They
 * prove a loss, unless a change is still waiting to be copied.
 */

import { sleep, systemTimers } from "../../../base/async/timers.ts";
import { ScratchSet } from "../../../base/disk/scratch_set.ts";
import { pastPrefixOf, PASTS, recordOf, savedOf, WITNESSES, witnessNameOf } from "./key_past.ts";
import { eachPast, findPast, type PastStorage } from "./past_storage.ts";

/** The usual longest time between saving content or a witness and writing its record. */
const RECORD_DELAY_MS = 1_000;

/** Returns the names of the traces. Only the witnesses can be searched by the prefix of a key. */
export async function findLostRecords(storage: PastStorage, prefix = ""): Promise<string[]> {
  const orphans = prefix === "" ? await findOrphans(storage) : [];
  if ((await findStrayWitnesses(storage, prefix)).length === 0) return orphans;
  await sleep(systemTimers, RECORD_DELAY_MS);
  return [...orphans, ...await findStrayWitnesses(storage, prefix)];
}

/** Compares two listings, and reads a record only if it is unlisted or has several witnesses. */
async function findStrayWitnesses(storage: PastStorage, prefix: string): Promise<string[]> {
  using recorded = new ScratchSet();
  for await (const name of storage.listNames(pastPrefixOf(prefix))) recorded.add(name);
  const list = () => storage.listNames(pastPrefixOf(prefix).replace(PASTS, WITNESSES));
  const [suspects, strays] = [new Set<string>(), [] as string[]];
  for await (const name of list()) {
    if (!recorded.delete(recordOf(name))) suspects.add(recordOf(name));
  }
  for await (const name of suspects.size > 0 ? list() : []) {
    if (!suspects.has(recordOf(name))) continue;
    const past = await findPast(storage, recordOf(name));
    if (past === "damaged" || (past && witnessNameOf(past) === name)) continue;
    // The expiry may have deleted both since the listing.
    if (await storage.read(name)) strays.push(name);
  }
  return strays;
}

/** Returns the saved content that no record refers to. It reads all records of the bucket. */
export async function findOrphans(storage: PastStorage): Promise<string[]> {
  let orphans = new Set(await Array.fromAsync(storage.listSaved()));
  // The second pass excludes the content that was being saved or discarded during the first.
  for (let pass = 0; pass < 2 && orphans.size > 0; pass++) {
    if (pass > 0) await sleep(systemTimers, RECORD_DELAY_MS);
    await eachPast(storage, new AbortController().signal, ({ states }) => {
      for (const id of savedOf(states).keys()) orphans.delete(`versions/${id}`);
    });
    if (orphans.size === 0) break;
    orphans = orphans.intersection(new Set(await Array.fromAsync(storage.listSaved())));
  }
  return [...orphans];
}
