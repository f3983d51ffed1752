/** Tests that the loops of a restore let other work run, even if no key needs any I/O. */

import { assert } from "@std/assert";
import { setImmediate } from "node:timers/promises";
import { visitKeys } from "../../../src/copies/restore/restore.ts";
import { listPast } from "../../../src/server/recovery/browse_past.ts";
import { restoreOrder } from "../../../src/server/recovery/restore_order.ts";
import { openFileStore } from "../../../src/standalone/file_store.ts";
import { allVersions } from "../../../src/store/all_versions.ts";
import { BUCKET, createBucket, put } from "../../contract/object_store/support.ts";
import { TempDir } from "../../support/temp_dir.ts";

/** The duration of the first step, after which a pause is due on any machine. */
const BLOCKED_MS = 50;
const KEYS = Array.from({ length: 100 }, (_, n) => `${n}`);
const allow = () => Promise.resolve(true);
const ACCESS = { isAdmin: true, mayList: allow, mayRead: allow, mayFollow: allow };
const PLACE = { bucket: BUCKET, path: "" };

/** Each loop calls `step` for every key. */
const LOOPS = {
  "visiting keys": (_, step) => visitKeys(KEYS, step),
  async "walking through versions"({ store }, step) {
    for await (const _ of allVersions(store, BUCKET, { limit: 10 })) await step();
  },
  "listing the past": (server, step) => listPast(server, { ...PLACE, depth: "all" }, ACCESS, step),
  "restoring selected keys"(server, step) {
    const entries = KEYS.map((key) => ({ path: `missing/${key}/`, atMs: Date.now() }));
    const order = { ...PLACE, entries, isDryRun: true };
    return restoreOrder(server, order, { access: ACCESS, emit: step });
  },
};

for (const [name, loop] of Object.entries(LOOPS)) {
  Deno.test(`${name} yields to the event loop`, async () => {
    await using temp = await TempDir.make();
    await using store = await openFileStore({ dataDir: temp.path, durability: "relaxed" });
    await createBucket(store, BUCKET);
    await store.updateBucket(BUCKET, { versioning: "Enabled" });
    await Promise.all(KEYS.map((key) => put(store, key, "x")));
    const config = { dataDir: temp.path, encryptionKeys: [] };
    const server = { store, config, replication: { refresh: allow, report: () => [] } };
    let turn = undefined;
    let hasTurned = false;
    let laterSteps = 0;
    await loop(server, () => {
      if (turn === undefined) {
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, BLOCKED_MS);
        turn = setImmediate().then(() => hasTurned = true);
      } else if (hasTurned) laterSteps++;
      return Promise.resolve();
    });
    await turn;
    assert(laterSteps > KEYS.length / 2, `only ${laterSteps} steps followed the first pause`);
  });
}
