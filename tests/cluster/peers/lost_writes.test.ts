/**
 * Regression tests for rare interleavings that can lose acknowledged writes. The simulator's faults
 * are too short or too uniform to produce them.
 */

import { assertEquals } from "@std/assert";
import { LIMITS } from "../../../src/base/limits.ts";
import { type Message, PeerError } from "../../../src/cluster/transport/transport.ts";
import { putPart } from "../../contract/object_store/support.ts";
import { META, NodeBench } from "./node_bench.ts";
import { CLOCK_CEILING_STEP_MS } from "../../../src/cluster/peers/records/hybrid_clock.ts";
import { PROMISE_MS } from "../../../src/cluster/peers/consensus/promises.ts";

const TARGET = { bucket: "bucket", key: "key" };

Deno.test("a failed write from a clock that is ahead does not undo a later write", async () => {
  await using bench = await openCluster();
  await bench.put(1, "key", "old");
  await restart(bench, 1);
  isolateFromWrite(bench, 1, () => true);
  assertEquals(
    await outcomeOf(bench.drive(bench.node(1).store.delete(TARGET))),
    "ServiceUnavailable",
  );
  await bench.sleep(PROMISE_MS + 1_000);
  await bench.put(0, "other", "makes the nodes forget expired promises");
  await bench.put(0, "key", "new");
  bench.gate = () => undefined;
  await bench.sleep(10_000);
  for (const index of [0, 1, 2]) assertEquals(await bench.get(index, "key"), "new");
});

Deno.test("a write that races with DeleteBucket does not remove the object that it replaces", async () => {
  await using bench = await openCluster();
  await bench.sleep(2_000);
  const hold = () => Promise.withResolvers<undefined>();
  const closing = hold();
  const overwriting = hold();
  const allElse = hold();
  let isClosing = false;
  let isOverwriting = false;
  // Node 0 finds the bucket empty and closes it, but its messages are delayed. No message is lost.
  bench.gate = (from, to, { kind }) => {
    const isWrite = kind === "record.write";
    isClosing ||= isWrite && from === 0;
    if (!isClosing || (isWrite && to === 0)) return undefined;
    if (isWrite && from === 0 && to === 2) return closing.promise;
    if (from === 0 || to === 0) return allElse.promise;
    return isWrite && isOverwriting ? overwriting.promise : undefined;
  };
  const deletion = outcomeOf(bench.node(0).store.deleteBucket("bucket"));
  await bench.sleep(50);
  await bench.put(1, "key", "text");
  isOverwriting = true;
  const overwrite = outcomeOf(bench.putting(1, "key", new TextEncoder().encode("text")));
  await bench.sleep(150);
  closing.resolve(undefined);
  await bench.sleep(20);
  overwriting.resolve(undefined);
  assertEquals(await bench.drive(overwrite), "ServiceUnavailable");
  allElse.resolve(undefined);
  assertEquals(await bench.drive(deletion), "BucketNotEmpty");
  assertEquals(await bench.get(2, "key"), "text");
});

Deno.test("a multipart completion retried minutes later does not undo a newer write", async () => {
  await using bench = await openCluster();
  const { store } = bench.node(0);
  const { uploadId } = await bench.drive(
    store.createUpload({ ...TARGET, meta: META, initiator: undefined, checksum: undefined }),
  );
  const upload = { ...TARGET, uploadId };
  const { number, etag } = await bench.drive(putPart(store, upload, 1, "in parts"));
  const complete = (index: number) =>
    outcomeOf(
      bench.drive(bench.node(index).store.completeUpload({ ...upload, parts: [{ number, etag }] })),
    );
  await bench.sleep(1_000);
  // The key's record, which marks the upload as completed, is replicated. The upload's tombstone is
  // not.
  isolateFromWrite(bench, 1, ({ data }) => !JSON.stringify(data).includes('"done"'));
  assertEquals(await complete(1), "ServiceUnavailable");
  assertEquals(await bench.get(0, "key"), "in parts");
  await bench.sleep(120_000);
  await bench.put(0, "key", "new");
  assertEquals(await complete(2), "done");
  assertEquals(await bench.get(0, "key"), "new");
});

Deno.test("a node can still write after repeated restarts", async () => {
  await using bench = await openCluster();
  for (let n = 0; n < 2 * LIMITS.clockAheadMsMax / CLOCK_CEILING_STEP_MS; n++) {
    await restart(bench, 1);
    await bench.sleep(2_000);
    await bench.put(1, "key", `after restart ${n}`);
    assertEquals(await bench.get(0, "key"), `after restart ${n}`);
  }
});

async function openCluster(): Promise<NodeBench> {
  const bench = await NodeBench.open(3, { goneAfterMs: 900_000 });
  await bench.createBucket(0);
  return bench;
}

/** Restarts a node, which puts its hybrid logical clock up to CLOCK_CEILING_STEP_MS ahead. */
async function restart(bench: NodeBench, index: number): Promise<void> {
  await bench.drive(bench.node(index)[Symbol.asyncDispose]());
  await bench.start(index);
  await bench.ready();
}

/**
 * Partitions the node when it sends the first matching write, so that no other node has that write.
 */
function isolateFromWrite(
  bench: NodeBench,
  index: number,
  matches: (write: Message) => boolean,
): void {
  let isCut = false;
  bench.gate = (from, to, message) => {
    isCut ||= from === index && message.kind === "record.write" && matches(message);
    if (isCut && (from === index || to === index)) throw new PeerError("unreachable", "cut off");
    return undefined;
  };
}

function outcomeOf(work: Promise<unknown>): Promise<string> {
  return work.then(() => "done", (error) => error.code ?? String(error));
}
