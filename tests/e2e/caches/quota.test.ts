/** Tests the quota of `--buckets=name:size=…`: files added by hand, the status and the metrics. */

import { assertEquals, assertMatch } from "@std/assert";
import { PutObjectCommand } from "@aws-sdk/client-s3";
import { AwsClient } from "../../support/clients/aws_client.ts";
import { readMetric } from "../../support/programs/metric.ts";
import { Program, runProgram } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";

const HALF_MIB = new Uint8Array(512 * 1024);

Deno.test("a bucket quota counts externally added files, and its refusals are reported", async () => {
  await using temp = await TempDir.make();
  for (const bucket of ["full", "cache"]) {
    await Deno.mkdir(`${temp.path}/${bucket}`);
    await Deno.writeFile(`${temp.path}/${bucket}/by-hand`, new Uint8Array(600 * 1024));
  }
  await using program = await Program.start({
    dataDir: temp.path,
    flags: ["--buckets=full:size=1M,cache:size=1M:evict"],
  });
  using client = new AwsClient(program);
  const put = (Bucket: string, Key: string) =>
    client.send(new PutObjectCommand({ Bucket, Key, Body: HALF_MIB })).then(
      () => "stored",
      ({ name }) => name,
    );
  assertEquals(await put("full", "a"), "XMinioAdminBucketQuotaExceeded");
  assertEquals(await put("cache", "a"), "stored");
  const left = Array.from(Deno.readDirSync(`${temp.path}/cache`), ({ name }) => name);
  assertEquals(left.includes("by-hand"), false);

  const status = () => runProgram(["status", `--port=${new URL(program.url).port}`]);
  assertEquals((await status()).code, 0);
  for (const key of "bcd") await put("full", key);
  const { code, stdout } = await status();
  assertMatch(stdout, /the quota of full has refused 4 writes: the bucket holds 614 kB/);
  assertEquals(code, 1);
  const read = (name: string) => readMetric(program, `zs3_quota_${name}{bucket="full"}`);
  assertEquals(
    [await read("bytes"), await read("used_bytes"), await read("refused_total")],
    [1024 * 1024, 600 * 1024, 4],
  );
});
