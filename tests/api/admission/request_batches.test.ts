import { assert, assertEquals } from "@std/assert";
import {
  BATCH_REQUESTS_MAX,
  RequestBatches,
  UNBATCHED_REQUESTS,
} from "../../../src/api/admission/request_batches.ts";

Deno.test("a full batch starts immediately, and the rest starts when the turn ends", async () => {
  for (const [requestsMax, size] of [[4096, BATCH_REQUESTS_MAX], [64, 4]] as const) {
    const batches = new RequestBatches(requestsMax);
    let started = 0;
    const all = Array.from({ length: size + 2 }, () => batches.join()?.then(() => started++));
    await Promise.resolve();
    assertEquals(started, size);
    await Promise.all(all);
    assertEquals(started, size + 2);
  }
});

Deno.test("sequential requests rarely wait, and concurrent ones are batched again", async () => {
  const batches = new RequestBatches(1024);
  await batches.join();
  for (let n = 0; n < UNBATCHED_REQUESTS; n++) assertEquals(batches.join(), undefined);
  for (let turn = 0; turn < 2; turn++) {
    const first = batches.join();
    const second = batches.join();
    assert(first !== undefined && first === second);
    await first;
  }
});
