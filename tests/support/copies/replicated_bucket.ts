/** Sets up a bucket for which PutBucketReplication can name a target. */

import { assertEquals } from "@std/assert";
import { AwsClient as Signer } from "aws4fetch";
import { DEFAULT_KEYS } from "../clients/aws_client.ts";

/** Creates the bucket `replicated`, whose target is the new bucket `copy` of another server. */
export async function addReplicatedBucket(source: { url: string }, target: { url: string }) {
  const signer = new Signer({ ...DEFAULT_KEYS, service: "s3", region: "us-east-1", retries: 0 });
  const send = async (method: string, url: string, body?: string) => {
    const response = await signer.fetch(url, { method, headers: { "x-zs3-command": "1" }, body });
    assertEquals(response.status, 200, await response.text());
  };
  const { accessKeyId, secretAccessKey: secretKey } = DEFAULT_KEYS;
  await send("PUT", `${target.url}/copy`);
  await send("PUT", `${source.url}/replicated`);
  const body = JSON.stringify({ url: `${target.url}/copy`, accessKeyId, secretKey });
  await send("POST", `${source.url}/_zs3/replication/add?bucket=replicated`, body);
}
