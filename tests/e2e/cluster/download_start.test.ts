/** Tests how the response begins when an object has several blocks. */

import * as s3 from "@aws-sdk/client-s3";
import { assert, assertEquals, assertRejects } from "@std/assert";
import { randomBytes } from "node:crypto";
import { blake3Hex } from "../../../src/base/hashes/blake3.ts";
import { LIMITS } from "../../../src/base/limits.ts";
import { blockPath } from "../../../src/cluster/blocks/disks/block_files.ts";
import { AwsClient } from "../../support/clients/aws_client.ts";
import { Program } from "../../support/programs/program.ts";

const OBJECT = { Bucket: "bucket", Key: "key" };
const FLAGS = ["--distributed", "--discovery=off", "--replicas=1"];

Deno.test("a download of an object with several blocks", async (t) => {
  await using node = await Program.start({ flags: [...FLAGS, "--http=deno"], isTls: true });
  using client = new AwsClient(node, { maxAttempts: 1 });
  const bytes = randomBytes(2 * LIMITS.blockBytes);
  await client.send(new s3.CreateBucketCommand({ Bucket: OBJECT.Bucket }));
  await client.send(new s3.PutObjectCommand({ ...OBJECT, Body: bytes }));
  const get = (Range) => client.send(new s3.GetObjectCommand({ ...OBJECT, Range }));

  // Without the padding, the body waits 40 ms for a delayed ACK. See head_padding.ts.
  await t.step("sends a short range over TLS together with its headers", async () => {
    for (const start of [0, LIMITS.blockBytes - 500]) {
      const { Body } = await get(`bytes=${start}-${start + 999}`);
      const expected = new Uint8Array(bytes.subarray(start, start + 1000));
      assertEquals(await Body.transformToByteArray(), expected);
      assert("x-zs3-padding" in Body.headers, `the range at ${start} has padded headers`);
    }
  });

  await t.step("gives 503 instead of a truncated body if its first block is missing", async () => {
    Deno.removeSync(blockPath(node.dataDir, blake3Hex(bytes.subarray(0, LIMITS.blockBytes))));
    for (const range of [undefined, "bytes=1-", "bytes=0-9"]) {
      const error = await assertRejects(() => get(range));
      assertEquals([error.name, error.$metadata.httpStatusCode], ["ServiceUnavailable", 503]);
    }
    const { Body } = await get(`bytes=${LIMITS.blockBytes}-`);
    assert(bytes.subarray(LIMITS.blockBytes).equals(await Body.transformToByteArray()));
  });
});
