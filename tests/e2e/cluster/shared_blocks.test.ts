/**
 * Tests that readers of one block never affect each other, although each frees its buffers. The
 * reads go to a node that lacks the block, where they share one transfer from a peer.
 */

import * as s3 from "@aws-sdk/client-s3";
import { assert, assertEquals } from "@std/assert";
import { randomBytes } from "node:crypto";
import { blake3Hex } from "../../../src/base/hashes/blake3.ts";
import { KiB, MiB } from "../../../src/base/limits.ts";
import { blockPath } from "../../../src/cluster/blocks/disks/block_files.ts";
import { sha256 } from "../../support/bytes.ts";
import { NodeGroup } from "../../support/cluster/node_group.ts";
import { readMetric } from "../../support/programs/metric.ts";
import { until } from "../../support/until.ts";

const Bucket = "bucket";
const FETCHES = 'zs3_cluster_events_total{event="blocks_fetched"}';
const SIZES = [10 * KiB, 100 * KiB, MiB, 2 * MiB + 5000];
const ENCRYPTIONS = { plain: {}, encrypted: { ServerSideEncryption: "AES256" } };
/** The indexes of the node that keeps its blocks, and of the one that loses them. */
const KEEPER = 0;
const READER = 1;

for (const listener of ["deno", "node"]) {
  Deno.test(`--http=${listener}: concurrent readers of a missing block get its bytes`, async (t) => {
    const keys = `--encryption-keys=main:${randomBytes(32).toString("base64")}`;
    await using group = await NodeGroup.start(2, (index, port) => [
      ...["--replicas=2", `--http=${listener}`, keys],
      ...(index === KEEPER ? [] : [`--bootstrap=127.0.0.1:${port}`]),
    ]);
    using client = group.client(READER);
    await client.send(new s3.CreateBucketCommand({ Bucket }));
    const countFetches = async () => await readMetric(group.nodes[READER], FETCHES) || 0;

    for (const [kind, encryption] of Object.entries(ENCRYPTIONS)) {
      for (const size of SIZES) {
        await t.step(`${kind}, ${size} bytes`, async () => {
          const Key = `${kind}-${size}`;
          const Body = randomBytes(size);
          const before = new Set(group.blocks(KEEPER));
          await client.send(new s3.PutObjectCommand({ Bucket, Key, Body, ...encryption }));
          const paths = group.blocks(KEEPER).filter((hash) => !before.has(hash))
            .map((hash) => [hash, blockPath(group.dataDir(READER), hash)]);
          const fetchesBefore = await countFetches();
          for (const [, path] of paths) Deno.removeSync(path);

          await readInAllWays(client, Key, Body);
          assert(await countFetches() > fetchesBefore, "the blocks came from the peer");
          // The node stores its replica from the same transfer.
          for (const [hash, path] of paths) {
            const read = () => Deno.readFile(path).then(blake3Hex, () => undefined);
            await until(async () => await read() === hash, `the replica of ${hash}`);
          }
          await readInAllWays(client, Key, Body);
        });
      }
    }
  });
}

/** Runs whole, partial and cancelled downloads and copies concurrently, and compares the bytes. */
async function readInAllWays(client, Key, bytes) {
  const last = bytes.length - 1;
  const CopySource = `${Bucket}/${Key}`;
  const expect = async (Key, expected, Range = undefined) => {
    const { Body } = await client.send(new s3.GetObjectCommand({ Bucket, Key, Range }));
    assertEquals(sha256(await Body.transformToByteArray()), sha256(expected), `${Key} ${Range}`);
  };
  const range = (start, end) =>
    expect(Key, bytes.subarray(start, end + 1), `bytes=${start}-${end}`);
  const cancel = async () => {
    const { Body } = await client.send(new s3.GetObjectCommand({ Bucket, Key }));
    Body.on("error", () => {}).destroy();
  };
  // A copy reads its source only if it needs other stored bytes, as encryption does.
  const copy = async (Key) => {
    const request = { Bucket, Key, CopySource, ServerSideEncryption: "AES256" };
    await client.send(new s3.CopyObjectCommand(request));
    await expect(Key, bytes);
  };
  const copyPart = async (Key, UploadId) => {
    const upload = { Bucket, Key, UploadId };
    const part = { PartNumber: 1, CopySource, CopySourceRange: `bytes=1-${last}` };
    const { CopyPartResult } = await client.send(
      new s3.UploadPartCopyCommand({ ...upload, ...part }),
    );
    const MultipartUpload = { Parts: [{ PartNumber: 1, ETag: CopyPartResult.ETag }] };
    await client.send(new s3.CompleteMultipartUploadCommand({ ...upload, MultipartUpload }));
    await expect(Key, bytes.subarray(1));
  };
  const creation = new s3.CreateMultipartUploadCommand({ Bucket, Key: "part" });
  const { UploadId } = await client.send(creation);
  await Promise.all([
    cancel(),
    range(5, 9),
    expect(Key, bytes),
    range(1, last - 1),
    cancel(),
    copy("copy"),
    range(last >> 1, last),
    copyPart("part", UploadId),
    expect(Key, bytes),
  ]);
}
