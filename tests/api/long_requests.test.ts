/** Tests that long requests work in bounded steps. `bench waits` measures the resulting delays. */

import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { assert, assertEquals } from "@std/assert";
import { packTar } from "modern-tar";
import { ACTION_RESULT, findReferences } from "../../src/api/cache/action_result.ts";
import { EntryNames } from "../../src/api/s3/zip/entry_names.ts";
import { BUCKET, openBucketServer } from "../support/clients/uploads.ts";

const keysOf = (count, levels) => Array.from({ length: count }, (_, n) => "a/".repeat(levels) + n);

/** The requests that change many keys, by the method of the store that they call for each. */
const BATCHES = {
  delete: (send, keys) =>
    send("POST", `/${BUCKET}?delete`, {
      body: `<Delete>${keys.map((key) => `<Object><Key>${key}</Key></Object>`).join("")}</Delete>`,
    }),
  put: async (send, keys) =>
    send("PUT", `/${BUCKET}/all.tar`, {
      body: await packTar(keys.map((name) => ({ header: { name, size: 1 }, data: "x" }))),
      headers: { "x-amz-meta-snowball-auto-extract": "true" },
    }),
};

/** Returns the largest number of keys that one request changes concurrently. */
async function measureConcurrency(method, keys) {
  const { send, store } = await openBucketServer();
  const change = store[method].bind(store);
  let calls = 0;
  let running = 0;
  let most = 0;
  store[method] = (...args) => {
    calls++;
    most = Math.max(most, ++running);
    return change(...args).finally(() => running--);
  };
  assertEquals([(await BATCHES[method](send, keys)).status, calls], [200, keys.length]);
  return most;
}

for (const method of Object.keys(BATCHES)) {
  Deno.test(`a request to ${method} many keys takes them in batches, and deep ones singly`, async () => {
    const most = await measureConcurrency(method, keysOf(300, 1));
    assert(most > 1 && most <= 128, `${most} concurrent changes`);
    assertEquals(await measureConcurrency(method, keysOf(5, 500)), 1);
  });
}

/** A time slice that is always over, and so counts the points at which a loop can pause. */
class SpentSlice {
  isOver = true;
  rests = 0;

  rest() {
    this.rests++;
  }
}

Deno.test("the names of a ZIP download are prepared with a pause for each", async () => {
  const turn = new SpentSlice();
  await EntryNames.of(keysOf(50, 1), turn);
  assertEquals(turn.rests, 50);
});

Deno.test("a Bazel message is parsed with a pause for each field", async () => {
  const turn = new SpentSlice();
  const writer = new BinaryWriter();
  const { LengthDelimited, Varint } = WireType;
  for (let size = 1; size <= 50; size++) {
    writer.tag(2, LengthDelimited).fork().tag(2, LengthDelimited).fork()
      .tag(1, LengthDelimited).string("0".repeat(64)).tag(2, Varint).int64(size).join().join();
  }
  const references = await findReferences(writer.finish(), ACTION_RESULT, turn);
  assertEquals(references.length, 50);
  assert(turn.rests >= 100, `${turn.rests} pauses`);
});
