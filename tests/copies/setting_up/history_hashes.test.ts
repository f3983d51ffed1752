/** Tests the comparison of a history with a file that is hashed in the background. */

import { assertEquals } from "@std/assert";
import { describes, toRecorded } from "../../../src/copies/replication/format/key_history.ts";
import { NOT_HASHED, placeholderEtag, UNPROVEN } from "../../../src/store/etag_hash.ts";
import { guessedMeta } from "../../../src/store/rows/object_row.ts";

const HASH = "a".repeat(32);
const OTHER = "b".repeat(32);

function versionWith(contentHash: string, tags = {}) {
  const etag = placeholderEtag("photos", "a", { size: 1, mtimeMs: 1 });
  const meta = { ...guessedMeta("a"), contentHash, tags };
  const info = { bucket: "photos", key: "a", size: 1, modifiedMs: 1, etag, meta };
  return toRecorded({ kind: "object", info });
}

Deno.test("a history describes a version unless their known hashes differ", () => {
  const cases = [
    // The recorded state, the saved hash, the local state, and the result.
    [NOT_HASHED, HASH, HASH, true],
    [NOT_HASHED, undefined, HASH, true],
    [HASH, HASH, NOT_HASHED, true],
    [NOT_HASHED, OTHER, HASH, false],
    [OTHER, OTHER, HASH, false],
    [OTHER, undefined, HASH, false],
    [NOT_HASHED, HASH, UNPROVEN, false],
    [UNPROVEN, HASH, NOT_HASHED, false],
  ];
  for (const row of cases) {
    const [recorded, savedHash, local, expected] = row;
    const version = { ...versionWith(recorded), savedHash };
    assertEquals(describes(version, versionWith(local)), expected, row.join());
    assertEquals(describes(version, versionWith(local, { new: "tag" })), false, row.join());
  }
});
