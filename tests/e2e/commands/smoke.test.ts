/**
 * A minimal test with a single startup, for emulated machines where a startup takes 30 seconds
 * (`.ci/check_arm`).
 */

import {
  CreateBucketCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
} from "@aws-sdk/client-s3";
import { assertEquals } from "@std/assert";
import { AwsClient } from "../../support/clients/aws_client.ts";
import { patternBytes, sha256 } from "../../support/bytes.ts";
import { IS_WINDOWS } from "../../support/platform.ts";
import { Program } from "../../support/programs/program.ts";

const Bucket = "smoke";
/** One body is buffered in memory, and the other goes through a file and the MD5 worker. */
const SIZES = [1000, 1_000_000];

Deno.test("objects can be written, read, listed and deleted", async () => {
  await using program = await Program.start();
  using client = new AwsClient(program);
  const list = async () => {
    const { Contents = [] } = await client.send(new ListObjectsV2Command({ Bucket }));
    return Contents.map(({ Size }) => Size);
  };
  await client.send(new CreateBucketCommand({ Bucket }));
  for (const size of SIZES) {
    const object = { Bucket, Key: String(size) };
    const Body = patternBytes(size);
    await client.send(new PutObjectCommand({ ...object, Body }));
    const got = await client.send(new GetObjectCommand(object));
    assertEquals(sha256(await got.Body?.transformToByteArray() ?? new Uint8Array()), sha256(Body));
  }
  assertEquals(await list(), SIZES);
  for (const size of SIZES) {
    await client.send(new DeleteObjectCommand({ Bucket, Key: String(size) }));
  }
  assertEquals(await list(), []);
  // Windows has no SIGTERM, so the process is killed there.
  if (!IS_WINDOWS) assertEquals((await program.stop()).code, 0);
});
