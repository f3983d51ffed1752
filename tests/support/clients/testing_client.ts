/** A client of the HTTP API under `/_zs3/testing/`, which a server offers with `--testing`. */

import { AwsV4Signer } from "aws4fetch";
import { createTestingMethods } from "../../../src/server/library/test_server.ts";
import type { TestingClient } from "../../../src/server/library/types.d.ts";

export interface TestingClientOptions {
  /** The address of the server, such as `http://127.0.0.1:9000`. */
  readonly url: string;
  /** The administrator's access key. */
  readonly accessKeyId: string;
  /** The administrator's secret key. */
  readonly secretAccessKey: string;
  /** The server's `--region`, if it has one. */
  readonly region?: string | undefined;
}

export function createTestingClient(options: TestingClientOptions): TestingClient {
  return createTestingMethods((name, input) => call(options, name, input));
}

async function call(
  { url, accessKeyId, secretAccessKey, region = "us-east-1" }: TestingClientOptions,
  name: string,
  input: object,
): Promise<object> {
  const target = new URL(`/_zs3/testing/${name}`, url).href;
  const [method, body] = name === "requests" ? ["GET", null] : ["POST", JSON.stringify(input)];
  const signing = { accessKeyId, secretAccessKey, region, service: "s3" };
  const { headers } = await new AwsV4Signer({ ...signing, method, url: target, body }).sign();
  const response = await fetch(target, { method, headers, body });
  const text = await response.text();
  if (response.ok) return JSON.parse(text);
  const reason = response.status === 404
    ? "the server was not started with --testing"
    : JSON.parse(text).error;
  throw new Error(reason);
}
