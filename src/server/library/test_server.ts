/** Builds the object that `startServer` returns. This module runs in Node.js as well as in Deno. */

import { applyEnv } from "./apply_env.ts";
import type { RecordedRequest, TestingClient, TestServer } from "./types.d.ts";

/** The facts about a running server. They are JSON, so that a child process can report them. */
export interface Endpoint {
  readonly url: string;
  readonly dataDir: string;
  readonly region: string;
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
}

/**
 * Runs an endpoint of the testing API, and rejects with the server's message. The library does not
 * use HTTP for this, because test suites replace `fetch`, `node:http` and the clock.
 */
export type TestingCall = (name: string, input: object) => Promise<object>;

export interface LaunchedServer {
  readonly endpoint: Endpoint;
  readonly call: TestingCall;
  /** Stops the server and removes its temporary directory. Idempotent. */
  close(): Promise<void>;
}

export function createTestServer({ endpoint, call, close }: LaunchedServer): TestServer {
  const { url, dataDir, region, accessKeyId, secretAccessKey } = endpoint;
  const server: TestServer = {
    ...createTestingMethods(call),
    url,
    dataDir,
    clientConfig: {
      endpoint: url,
      region,
      forcePathStyle: true,
      credentials: { accessKeyId, secretAccessKey },
    },
    env: {
      AWS_ENDPOINT_URL: url,
      AWS_ENDPOINT_URL_S3: url, // An inherited value would override AWS_ENDPOINT_URL.
      AWS_REGION: region,
      AWS_DEFAULT_REGION: region,
      AWS_ACCESS_KEY_ID: accessKeyId,
      AWS_SECRET_ACCESS_KEY: secretAccessKey,
      AWS_SESSION_TOKEN: "", // An inherited token would not match these credentials.
    },
    applyEnv: (variables) => applyEnv(server, variables),
    close,
    [Symbol.asyncDispose]: close,
  };
  return server;
}

export function createTestingMethods(call: TestingCall): TestingClient {
  async function send<Result>(name: string, input: object = {}): Promise<Result> {
    const json = JSON.parse(JSON.stringify(input, refuseNonFinite));
    try {
      return await call(name, json) as Result;
    } catch (cause) {
      throw new Error(`zs3 refused ${name}: ${(cause as Error).message}`, { cause });
    }
  }
  return {
    async reset() {
      await send("reset");
    },
    async inject(rule) {
      await send("inject", rule);
    },
    async advanceClock(duration) {
      return new Date((await send<{ now: string }>("advance-clock", { duration })).now);
    },
    async requests() {
      return (await send<{ requests: RecordedRequest[] }>("requests")).requests;
    },
  };
}

/** JSON would turn NaN and Infinity into null, and the server would then use the default. */
function refuseNonFinite(name: string, value: unknown): unknown {
  if (typeof value !== "number" || Number.isFinite(value)) return value;
  throw new TypeError(`${name} must be a finite number, not ${value}`);
}
