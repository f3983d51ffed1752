// Tags: slow

/** Tests what `zs3 replication verify` counts as verified, and the hash in a replica's marker. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { MiB } from "../../../src/base/limits.ts";
import { copyObject } from "../../../src/copies/remote/copy_object.ts";
import { originalOf, originOf } from "../../../src/copies/remote/marker.ts";
import { readSource, REMOTE_PART_BYTES } from "../../../src/copies/remote/source_bytes.ts";
import { uploadObject } from "../../../src/copies/remote/upload_object.ts";
import { listExtras } from "../../../src/copies/replication/targets/destination.ts";
import { loadProof, proofNameOf } from "../../../src/copies/replication/targets/proof.ts";
import { verifyBatch } from "../../../src/copies/replication/verify/verify_batch.ts";
import { verifyStep } from "../../../src/copies/replication/verify/verify_step.ts";
import { ADOPTED_HASH_BYTES_MAX } from "../../../src/standalone/objects/file_reconciler.ts";
import { md5, patternBytes } from "../../support/bytes.ts";
import { flipByte } from "../../support/disks/flip_byte.ts";
import { compareBucket, openTarget } from "../../support/copies/inspect_copies.ts";
import { openLocalBucket } from "../../support/stores/local_bucket.ts";
import { openRemote, startZs3 } from "../../support/copies/remote_targets.ts";

const META = { headers: {}, user: {}, tags: {}, acl: "private" };

Deno.test("verifying a copy", async ({ step }) => {
  await using server = await startZs3({ buckets: ["copy"] });
  await using local = await openLocalBucket();
  using remote = openRemote(server, "copy");
  const { store, bucket } = local;
  const copy = async (key: string) => (await copyObject(store, { bucket, key }, remote)).outcome;
  const verify = async (prefix: string) => {
    const query = { prefix, depth: "hash" };
    const [batch] = await Array.fromAsync(compareBucket(store, bucket, remote, query));
    assert(batch);
    return batch;
  };
  const restore = (key: string, etag: string, bytes: Uint8Array) => {
    const info = { bucket, key, etag, size: bytes.length, modifiedMs: 1000, meta: META };
    return store.restore(info, undefined, ReadableStream.from([bytes]));
  };

  await step("a flipped byte in a large file that was added by hand is found", async () => {
    const bytes = new Uint8Array(ADOPTED_HASH_BYTES_MAX + 1);
    await Deno.writeFile(`${local.dataDir}/${bucket}/video`, bytes);
    await copy("video");
    assertEquals((await remote.head("video"))?.marker?.hash, md5(bytes));
    assertEquals((await verify("video")).verified, 1);
    await flipByte(`${local.dataDir}/${bucket}/video`, 40 * MiB);
    const { verified, differences } = await verify("video");
    assertEquals([verified, differences.map(({ kind }) => kind)], [0, ["different"]]);

    // A change of its headers would upload the damaged bytes over the intact copy.
    const object = { bucket, key: "video" };
    await store.index.change(object, ({ newest: { info } }) => {
      const { size, etag, modifiedMs } = info;
      const meta = { ...info.meta, user: { a: "b" } };
      return { change: { update: { ...object, size, etag, modifiedMs, meta } }, answer: undefined };
    });
    await assertRejects(() => copy("video"), Error, "do not match its recorded hash");
    await store.delete(object);
  });

  await step("a copy in parts is not trusted for its marker", async () => {
    const bytes = patternBytes(REMOTE_PART_BYTES + 1);
    await local.put("split", bytes);
    await copy("split");
    assertEquals((await verify("split")).verified, 1);
    // A client rewrites the copy, and keeps its metadata.
    const { marker, etag } = await remote.head("split");
    await local.put("other", bytes.with(0, bytes[0] ^ 1));
    using other = await store.open({ bucket, key: "other" });
    const info = await store.head({ bucket, key: "split" });
    const parts = await readSource(store, other, remote.signal);
    await uploadObject(remote, { info, bytes: parts, marker, replaces: etag });
    assertMatch((await verify("split")).differences[0]?.reason ?? "", /^the content differs/);
  });

  await step("an object whose ETag is not its hash is copied once, and verified", async () => {
    const bytes = patternBytes(100);
    await restore("opaque", "f".repeat(32), bytes);
    assertEquals([await copy("opaque"), await copy("opaque")], ["copied", "unchanged"]);
    const { etag, hash } = (await remote.head("opaque"))?.marker ?? {};
    assertEquals([etag, hash, (await verify("opaque")).verified], ["f".repeat(32), md5(bytes), 1]);
  });

  await step("an empty multipart object is copied and verified", async () => {
    await local.putParts("empty", [new Uint8Array()], "CRC32");
    assertEquals([await copy("empty"), (await verify("empty")).verified], ["copied", 1]);
  });

  await step("a copy with the marker of release 0.3.0 is not sent again", async () => {
    await restore("earlier", `${"e".repeat(32)}-1`, patternBytes(100));
    using object = await store.open({ bucket, key: "earlier" });
    const marker = originalOf(object.info, originOf(await store.findBucket(bucket)));
    const bytes = await readSource(store, object, remote.signal);
    await uploadObject(remote, { info: object.info, bytes, marker, replaces: undefined });
    assertEquals((await remote.head("earlier"))?.marker?.hash, undefined);
    assertEquals([await copy("earlier"), (await verify("earlier")).verified], ["unchanged", 1]);
  });

  await step("a copy whose ETag is not a hash is not verified", async () => {
    await local.put("kms", "x");
    await copy("kms");
    const head = remote.head.bind(remote);
    using opaque = openRemote(server, "copy");
    opaque.head = async (key) => ({ ...await head(key), etag: "opaque", hasOpaqueEtag: true });
    const query = { prefix: "kms", depth: "hash" };
    const [batch] = await Array.fromAsync(compareBucket(store, bucket, opaque, query));
    assertEquals([batch.verified, batch.differences, batch.unverified.length], [0, [], 1]);
  });

  await step("the order and the gaps of a listing cause no false result", async () => {
    for (const key of ["a", "b", "c"]) {
      await local.put(`order/${key}`, key).then(() => copy(`order/${key}`));
    }
    await remote.call("order/0", { method: "PUT", body: "extra" });
    using reversed = openRemote(server, "copy");
    // It lists one key per page in descending order, ignores start-after, and has a stale entry.
    reversed.listPage = (_, token = "0") => {
      const keys = ["stale", "c", "b", "a", "0"];
      const objects = [{ key: `order/${keys[Number(token)]}`, size: 1, etag: "" }];
      return Promise.resolve({ objects, ...(token !== "4" && { token: `${Number(token) + 1}` }) });
    };
    const open = openTarget(store, bucket, reversed, "order/");
    const batches = [];
    do batches.push(
      await verifyBatch(open, { depth: "hash", after: batches.at(-1)?.next }),
    ); while (batches.at(-1).next !== undefined);
    assertEquals([batches.flatMap((batch) => batch.differences), batches[0].verified], [[], 3]);
    // The copy of a whole server finds its extra keys in the same way.
    const extras = await Array.fromAsync(listExtras(open.destination, open.target));
    assertEquals(extras.flat(), ["order/0"]);
  });
});

Deno.test("a run that leaves an object unverified does not prove the copy", async () => {
  await using server = await startZs3({ buckets: ["copy"] });
  await using local = await openLocalBucket();
  using remote = openRemote(server, "copy");
  const { store, bucket } = local;
  for (const key of ["a", "b"]) {
    await local.put(key, key);
    await copyObject(store, { bucket, key }, remote);
  }
  const open = openTarget(store, bucket, remote, "");
  const target = { ...open.target, id: "1" };
  await store.updateBucket(bucket, { settings: { replication: JSON.stringify([target]) } });
  const inspect = open.destination.inspect.bind(open.destination);
  const isProvedWithout = async (skipped) => {
    open.destination.inspect = (it, ...rest) =>
      it.key === skipped ? { kind: "unverified", reason: "it has no hash" } : inspect(it, ...rest);
    let after;
    const verify = (query) => verifyBatch({ ...open, target }, query);
    do {
      after = (await verifyStep(store, { bucket, target }, { depth: "bytes", after }, verify)).next;
    } while (after !== undefined);
    return (await loadProof(store, proofNameOf(bucket, target))).provedMs !== undefined;
  };
  assertEquals([await isProvedWithout("b"), await isProvedWithout(undefined)], [false, true]);
});
