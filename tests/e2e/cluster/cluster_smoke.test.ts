/** Three real nodes on loopback, as the quick tier's check that a cluster works end to end. */

import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from "@aws-sdk/client-s3";
import { assertEquals } from "@std/assert";
import { AwsClient } from "../../support/clients/aws_client.ts";
import { patternBytes, sha256 } from "../../support/bytes.ts";
import { LocalCluster } from "../../support/cluster/local_cluster.ts";

const Bucket = "smoke";
/** One object is stored inside its record, and the other in blocks. */
const SIZES = [1000, 3_000_000];

Deno.test("objects survive the loss of the node that received them", async () => {
  await using cluster = await LocalCluster.start({ nodes: 3 });
  const [first, ...others] = cluster.programs;
  using writer = new AwsClient(first);
  await writer.send(new CreateBucketCommand({ Bucket }));
  for (const size of SIZES) {
    await writer.send(new PutObjectCommand({ Bucket, Key: `${size}`, Body: patternBytes(size) }));
  }

  first.signal("SIGKILL");
  await first.ended();

  for (const program of others) {
    using reader = new AwsClient(program);
    for (const size of SIZES) {
      const { Body } = await reader.send(new GetObjectCommand({ Bucket, Key: `${size}` }));
      assertEquals(sha256(await Body.transformToByteArray()), sha256(patternBytes(size)));
    }
  }
});
