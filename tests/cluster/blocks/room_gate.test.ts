import { assertEquals, assertRejects } from "@std/assert";
import { S3Error } from "../../../src/base/errors.ts";
import { withRoomGate } from "../../../src/cluster/blocks/exchange/room_gate.ts";

Deno.test("room gate: a block that is refused before it is sent releases its memory", async () => {
  const calls = { sent: 0, released: 0 };
  const store = (_hash, _bytes, release) => {
    calls.sent++;
    release();
    return Promise.reject(new S3Error("StorageFull"));
  };
  const gated = withRoomGate({ store }, {
    membership: { self: "self" },
    placement: { holders: () => ["self"], spares: () => [] },
    peers: { describe: (member) => member },
    blocks: { isFull: true },
    terms: { replicas: 1, writeQuorum: 1, readQuorum: 1 },
  });
  for (let attempt = 0; attempt < 3; attempt++) {
    const storing = gated.store("ab".repeat(32), new Uint8Array(1), () => calls.released++);
    assertEquals((await assertRejects(() => storing, S3Error)).code, "StorageFull");
  }
  assertEquals(calls, { sent: 1, released: 3 });
});
