/** Tests the count of a recorder whose drop ends between two versions of a key. */

import { assertEquals } from "@std/assert";
import { systemTimers } from "../../../src/base/async/timers.ts";
import { S3Error } from "../../../src/base/errors.ts";
import { Eviction } from "../../../src/jobs/quotas/eviction.ts";
import { Recorder } from "../../../src/jobs/quotas/recorder.ts";
import { TempDir } from "../../support/temp_dir.ts";

Deno.test("versions that were dropped stay counted if their key is then overwritten", async () => {
  await using temp = await TempDir.make();
  const use = { key: "a", bytes: 111, usedMs: 0, position: 1 };
  const versions = [100, 10, 1].map((size) => ({
    kind: "object",
    object: { key: "a", versionId: `v${size}`, size, modifiedMs: size, meta: {} },
  }));
  const deleted = [];
  const options = {
    dropsPath: `${temp.path}/drops`,
    onDropped() {},
    isRecorder: () => true,
    openFiles: { has: () => false, isRecent: () => false },
    timers: systemTimers,
    clock: systemTimers,
    table: { flush() {}, find: () => use, oldest: (after) => (after ? [] : [use]).values() },
    copies: {
      open: () => ({ findHold: () => "unsent", isInFlight: () => false, [Symbol.dispose]() {} }),
    },
    store: {
      delete({ versionId }) {
        if (deleted.length === 2) throw new S3Error("PreconditionFailed");
        deleted.push(versionId);
      },
    },
  };
  const eviction = new Eviction(options);
  eviction.confirm = () => Promise.resolve([{ use, versions }]);
  await new Recorder({ ...options, eviction }).makeRoom(() => deleted.length === 0 ? 111 : 0);

  const { drops: { objects, bytes, latest }, isRecent } = new Recorder(options).count;
  assertEquals(deleted, ["v1", "v10"]);
  assertEquals([objects, bytes, latest?.toMs, isRecent], [2, 11, 10, true]);
});
