import { assertEquals } from "@std/assert";
import { resumeMd5 } from "../../../src/base/hashes/body_md5.ts";
import { INITIAL_MD5 } from "../../../src/base/hashes/md5_state.ts";
import { Md5Thread } from "../../../src/base/hashes/md5_thread.ts";
import { md5, patternBytes } from "../../support/bytes.ts";

Deno.test("an MD5 continues from a saved state, on this thread and in the worker", async () => {
  using thread = new Md5Thread();
  const bytes = patternBytes(400_000);
  const ends = [0, 1, 55, 56, 63, 64, 65, 128, 65_535, 65_600, 200_001, 200_002, 400_000];
  for (const workerTurn of [0, 1]) {
    let state = INITIAL_MD5;
    for (const [turn, end] of ends.entries()) {
      const memory = turn % 2 === workerTurn ? thread.share(undefined) : undefined;
      using hash = resumeMd5(memory, undefined, state);
      const middle = Math.min(state.size + 7, end);
      await hash.take(bytes.subarray(state.size, middle));
      await hash.take(bytes.subarray(middle, end));
      state = { words: await hash.saveWords(), size: end - end % 64 };
      assertEquals(await hash.digest(), md5(bytes.subarray(0, end)), `${end} bytes`);
    }
  }
});
