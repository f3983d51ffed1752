import { assert, assertEquals, assertRejects } from "@std/assert";
import { nextTurn } from "../../../src/base/async/concurrency.ts";
import { overlapped, STREAM_UNITS } from "../../../src/copies/remote/overlapped.ts";
import { Semaphore } from "../../../src/base/async/semaphore.ts";
import { chunksOf } from "../../../src/copies/remote/source_bytes.ts";
import { CHUNK_BYTES, sendChunks } from "../../../src/copies/replication/format/send_chunks.ts";

Deno.test("chunks are resumed only if their bytes are those that were sent", async () => {
  const bytes = new Uint8Array(2 * CHUNK_BYTES + 1);
  const streams = new Semaphore(3 * STREAM_UNITS);
  const partial = {};
  const run = async (failing?: number): Promise<boolean[]> => {
    const resumed = [];
    const send = (index, _bytes, wasSent) =>
      index === failing ? Promise.reject(new Error("cut")) : Promise.resolve(resumed.push(wasSent));
    await sendChunks(chunksOf(bytes), { size: bytes.length, streams, partial, send });
    return resumed;
  };
  await assertRejects(() => run(1), Error, "cut");
  bytes[0] ^= 1;
  await assertRejects(() => run(), Error, "changed");
  bytes[0] ^= 1;
  assertEquals(await run(), [true, false, false]);
  assert(streams.isIdle);
});

Deno.test("the last chunk waits for the verification at the end of the body", async () => {
  async function* body() {
    yield new Uint8Array(CHUNK_BYTES);
    throw new Error("damaged");
  }
  const sent = [];
  const transfer = { size: CHUNK_BYTES, streams: new Semaphore(3 * STREAM_UNITS), partial: {} };
  const send = (index) => sent.push(index);
  await assertRejects(() => sendChunks(body(), { ...transfer, send }), Error, "damaged");
  assertEquals(sent, []);
});

Deno.test("a failed upload waits for its other requests", async () => {
  let running = 0;
  const send = async (index: number) => {
    running++;
    for (let turn = 0; turn < index; turn++) await nextTurn();
    running--;
    if (index === 1) throw new Error("cut");
  };
  const results = overlapped(
    [0, 1, 2],
    { streams: new Semaphore(3 * STREAM_UNITS), callsMax: 3 },
    send,
  );
  await assertRejects(() => Array.fromAsync(results), Error, "cut");
  assertEquals(running, 0);
});
