// Tags: slow

/** Tests recovery from the surviving data directories of a cluster. */

import { GetObjectCommand, PutObjectCommand } from "@aws-sdk/client-s3";
import { assertEquals, assertMatch } from "@std/assert";
import { administrator, endpointOf } from "../../support/clients/actions.ts";
import { AwsClient } from "../../support/clients/aws_client.ts";
import { patternBytes } from "../../support/bytes.ts";
import { flipByte } from "../../support/disks/flip_byte.ts";
import { LocalCluster } from "../../support/cluster/local_cluster.ts";
import { Program, runProgram } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

const BODIES = new Map(
  [10, 30_000, 3_000_000].map((size) => [`${size} bytes`, patternBytes(size, size)]),
);

const files = (dir: string) =>
  [...Deno.readDirSync(`${dir}/.cas`)].flatMap(({ name }) =>
    [...Deno.readDirSync(`${dir}/.cas/${name}`)].map((file) => `.cas/${name}/${file.name}`)
  ).sort();

Deno.test("data is recovered from one surviving node, or from several together", async () => {
  await using temp = await TempDir.make();
  const flags = ["--buckets=stuff", "--gossip-interval-ms=500"];
  await using cluster = await LocalCluster.start({ nodes: 3, flags });
  {
    using client = new AwsClient(cluster.node(1));
    for (const [Key, Body] of BODIES) {
      await client.send(new PutObjectCommand({ Bucket: "stuff", Key, Body }));
    }
  }
  // A user creates the system bucket, which the summary must not count.
  const keys = { accessKeyId: "minioadmin", secretKey: "minioadmin" };
  await administrator(endpointOf(cluster.node(1)), keys).do("CreateUser", { UserName: "ann" });
  // A write returns as soon as two of the three nodes have its blocks.
  const listBlocks = () => cluster.programs.map(({ dataDir }) => files(dataDir).join());
  await until(() => new Set(listBlocks()).size === 1, "every block on every node");
  for (const program of cluster.programs) await program.stop();
  const [one = "", two = ""] = cluster.programs.map(({ dataDir }) => dataDir);
  const fresh = `${temp.path}/fresh`;
  const rescue = (from: string) => runProgram(["import", `--from=${from}`, `--data-dir=${fresh}`]);
  const whole = /\nimported 3 objects in 1 bucket: no problems \(5 verified, /;
  assertMatch((await rescue(one)).stdout, whole);
  // A second run reads the blocks that are already present, and replaces a damaged one.
  await flipByte(`${fresh}/${files(fresh).at(-1)}`, 100);
  assertMatch((await rescue(one)).stdout, whole);
  await using node = await Program.start({
    dataDir: fresh,
    flags: ["--distributed", "--discovery=off"],
  });
  using client = new AwsClient(node);
  for (const [Key, body] of BODIES) {
    const { Body } = await client.send(new GetObjectCommand({ Bucket: "stuff", Key }));
    assertEquals(await Body?.transformToByteArray(), body);
  }

  // One block exists only on the second node, and another block is lost.
  await node.stop();
  await Deno.remove(fresh, { recursive: true });
  const [first = "", second = ""] = files(one);
  await Deno.remove(`${one}/${first}`);
  for (const dir of [one, two]) await Deno.remove(`${dir}/${second}`);
  const { code, stdout } = await rescue(`${one},${two}`);
  assertEquals(code, 1);
  assertMatch(
    stdout,
    /^stuff\/\S+ bytes: 1 of its \d blocks are in none of the data directories\n.*\nimported 3 objects in 1 bucket: 1 problem \(4 verified, /,
  );
});
