/** Reads metrics from a running program's /_zs3/metrics. */

import { assertNotEquals } from "@std/assert";
import { AwsClient } from "aws4fetch";
import type { Program } from "./program.ts";

/** Returns the value of a sample, such as `name{label="…"}`, or NaN if it is absent. */
export async function readMetric(
  program: Pick<Program, "url">,
  sample: string,
  keys = { accessKeyId: "minioadmin", secretAccessKey: "minioadmin" },
): Promise<number> {
  const client = new AwsClient({ ...keys, service: "s3", retries: 0 });
  const response = await client.fetch(`${program.url}/_zs3/metrics`);
  const text = await response.text();
  assertNotEquals(response.status, 403, text);
  const line = text.split("\n").find((line) => line.startsWith(`${sample} `));
  return line === undefined ? NaN : Number(line.slice(sample.length + 1));
}
