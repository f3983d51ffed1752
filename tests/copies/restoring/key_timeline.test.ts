import { assertEquals } from "@std/assert";
import { stateIdOf } from "../../../src/copies/replication/past/key_past.ts";
import { mergeStates } from "../../../src/copies/restore/key_timeline.ts";
import { NULL_VERSION } from "../../../src/store/version_id.ts";

const objectOf = (etag: string, modifiedMs: number) => ({
  bucket: "b",
  key: "k",
  etag,
  modifiedMs,
  size: etag.length,
  meta: { headers: {}, user: {}, tags: {} },
});
const stateOf = (info, fromMs: number) => ({
  id: stateIdOf(info),
  fromMs,
  atMs: fromMs,
  describe: () => Promise.resolve({ info }),
});

Deno.test("an old file that returns is dated by its return, also before a copy has it", async () => {
  const old = objectOf("o", 10);
  const edited = objectOf("ee", 100);
  const versions = new Map([[NULL_VERSION, { kind: "object", info: old }]]);
  const behind = [stateOf(edited, 100), stateOf(old, 10)];
  const current = [stateOf(old, 200), ...behind];
  for (const copies of [[behind], [current], [current, behind], [behind, current]]) {
    const states = await mergeStates(versions, copies, { mayFollow: () => true }, 200);
    assertEquals(states.map(({ fromMs, size }) => [fromMs, size]), [[200, 1], [100, 2], [10, 1]]);
  }
});
