import { assert, assertEquals, assertRejects } from "@std/assert";
import { Semaphore } from "../../../src/base/async/semaphore.ts";
import { chunksOf } from "../../../src/jobs/remote/source_bytes.ts";
import { CHUNK_BYTES, sendChunks } from "../../../src/jobs/replication/format/send_chunks.ts";

Deno.test("chunks are resumed only if their bytes are those that were sent", async () => {
  const [bytes, streams, partial] = [new Uint8Array(2 * CHUNK_BYTES + 1), new Semaphore(3), {}];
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
