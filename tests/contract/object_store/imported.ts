/** Tests versions that were imported from MinIO, which clients address by MinIO's UUIDs. */

import { assertEquals } from "@std/assert";
import { infoOf } from "../../../src/store/all_versions.ts";
import { importedVersionId, publicVersionId } from "../../../src/store/version_id.ts";
import { assertCode, at, bodyOf, BUCKET, md5Of, PLAIN_META, readText } from "./support.ts";
import type { Suite } from "./support.ts";

const uuidOf = (number) => `${String(99 - number).repeat(4)}-0000-4000-8000-000000000000`;

export function importedTests(suite: Suite): void {
  suite.testInBucket("imported versions keep their order and their UUIDs", async (store) => {
    await store.updateBucket(BUCKET, { versioning: "Enabled" });
    // The key has more versions than the first page of a search, and a null delete marker.
    const ids = Array.from({ length: 19 }, (_, number) => number === 3 ? "null" : uuidOf(number));
    for (const [number, id] of ids.entries()) {
      const modifiedMs = 1000 * (number + 1);
      const versionId = id === "null" ? id : importedVersionId(modifiedMs, 0, id);
      const info = { ...at("k"), versionId, modifiedMs };
      const object = { ...info, size: id.length, etag: md5Of(id), meta: PLAIN_META };
      if (id === "null") await store.restoreMarker(info);
      else await store.restore(object, undefined, bodyOf(id));
    }
    const list = async (after?) => {
      const page = await store.listVersions(BUCKET, {
        prefix: "",
        delimiter: "",
        after,
        limit: 99,
      });
      return page.entries.map((entry) => publicVersionId(infoOf(entry).versionId));
    };
    assertEquals(await list(), ids.toReversed());
    assertEquals(await list({ key: "k", versionId: ids[2] }), [ids[1], ids[0]]);

    const oldest = { ...at("k"), versionId: ids[0] };
    using object = await store.open(oldest);
    assertEquals(await new Response(object.body()).text(), ids[0]);
    await store.update(oldest, { tags: { a: "1" } });
    assertEquals((await store.head(oldest)).meta.tags, { a: "1" });
    await store.delete({ ...oldest, versionId: ids[18] });
    assertEquals(await readText(store, "k"), ids[17]);
    await assertCode(store.head({ ...oldest, versionId: ids[18] }), "NoSuchVersion");
    assertEquals(await list({ key: "k", versionId: ids[18] }), ids.slice(0, -1).toReversed());
  }, "internals");
}
