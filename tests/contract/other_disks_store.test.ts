/**
 * Runs the ObjectStore contract, with relaxed durability, on file systems that fold or reject
 * names. HFS+ also covers APFS, because it folds the same names and also normalizes them.
 */

import { IS_EXHAUSTIVE } from "../support/exhaustive.ts";
import { otherDisk, type OtherSystem } from "../support/other_disk.ts";
import { openTemporaryStore } from "../support/temporary_store.ts";
import { objectStoreSuite } from "./object_store_suite.ts";

const SYSTEMS: OtherSystem[] = IS_EXHAUSTIVE ? ["hfs", "windows"] : ["hfs"];
/** The topics in which the names of files or the durability can change the outcome. */
const TOPICS = [
  "buckets",
  "objects",
  "keys",
  "lists",
  "copies",
  "uploads",
  "completions",
  "concurrency",
  "versions",
  "imported",
  "model",
] as const;

for (const system of SYSTEMS) {
  objectStoreSuite(`FileStore, ${system}`, () =>
    openTemporaryStore((dataDir) => ({
      files: otherDisk(dataDir, system),
      durability: "relaxed",
    })), { usual: TOPICS });
}
