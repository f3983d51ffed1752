/** Drives `zs3 replication --all` against a server in this process or a running program. */

import { assertEquals } from "@std/assert";
import { AwsClient } from "aws4fetch";
import { parseConfig } from "../../../src/server/config/config.ts";
import { startServer } from "../../../src/server/start_server.ts";
import type { OtherServer } from "../services/other_servers.ts";
import { remoteCredentials } from "./remote_targets.ts";
import { runInProcess } from "../programs/run_in_process.ts";
import { until } from "../until.ts";
import { untilCopied } from "./until_copied.ts";

export const ADMIN = { accessKeyId: "the-admin", secretAccessKey: "the-admin-secret" };

export interface SourceOptions {
  readonly dataDir: string;
  readonly buckets?: readonly string[];
  readonly flags?: readonly string[];
  readonly secretAccessKey?: string;
}

/** Starts a server in this process, and returns it with a client. It can open restored data. */
export async function startSource(options: SourceOptions) {
  const { dataDir, buckets = [], flags = [], secretAccessKey = ADMIN.secretAccessKey } = options;
  const words = ["--host=127.0.0.1", "--port=0", "--console-port=off", `--data-dir=${dataDir}`];
  const server = await startServer(parseConfig([...words, "--durability=relaxed", ...flags], {
    ZS3_ACCESS_KEY: ADMIN.accessKeyId,
    ZS3_SECRET_KEY: secretAccessKey,
    ZS3_BUCKETS: buckets.join(),
    ZS3_THREADS: "1",
    ZS3_DISK_ALERT: "100",
  }));
  return { ...server, ...clientOf(server.url, { ...ADMIN, secretAccessKey }) };
}

export function clientOf(url: string, { accessKeyId, secretAccessKey } = ADMIN) {
  const client = new AwsClient({ accessKeyId, secretAccessKey, service: "s3", retries: 0 });
  const send = async (method: string, path: string, body?: BodyInit, headers = {}) => {
    const attempt = () => client.fetch(url + path, { method, body, headers });
    let response = await attempt();
    // The retries of aws4fetch leave each refusal's body open, which fails Deno's leak check.
    for (const pauseMs of [25, 50, 100]) {
      if (response.status < 500 && response.status !== 429) break;
      await response.body?.cancel();
      await new Promise((resolve) => setTimeout(resolve, pauseMs));
      response = await attempt();
    }
    const bytes = await response.bytes();
    const text = new TextDecoder().decode(bytes);
    return { status: response.status, headers: response.headers, bytes, text };
  };
  /** Works like `send`, and throws unless the request succeeds. */
  const must: typeof send = async (method, path, body, headers) => {
    const reply = await send(method, path, body, headers);
    if (reply.status >= 300) throw new Error(`${method} ${path}: ${reply.status} ${reply.text}`);
    return reply;
  };
  const status = async () => JSON.parse((await must("GET", "/_zs3/status")).text);
  async function untilState(state: string) {
    let last;
    await until(
      async () => (last = (await status()).serverTargets?.[0])?.state === state,
      () => `a target that is ${state}: ${JSON.stringify(last)}`,
    );
    return last;
  }
  return {
    send,
    must,
    status,
    /** Runs `zs3 replication` against this server. */
    replication: (target: OtherServer, ...words: string[]) =>
      runInProcess(["replication", ...words, `--port=${new URL(url).port}`], {
        ...remoteCredentials(target),
        ZS3_ACCESS_KEY: accessKeyId,
        ZS3_SECRET_KEY: secretAccessKey,
      }),
    /** Waits for the copies, and asserts that the first server-wide one has no problem. */
    async settle(): Promise<void> {
      await untilCopied({ send });
      assertEquals((await status()).serverTargets[0].problems, []);
    },
    /** Waits until the first server-wide target is down. */
    untilDown: () => untilState("down"),
    /** Works like `settle`, also for a release that has no `zs3 replication wait`. */
    async settleReleased(): Promise<void> {
      assertEquals((await untilState("current")).problems, []);
    },
  };
}

/** Runs `zs3 restore --all` with the administrator's credentials. */
export function restoreAll(target: OtherServer, words: readonly string[], environment = {}) {
  return runInProcess(["restore", "--all", "--yes", ...words], {
    ...remoteCredentials(target),
    ZS3_ACCESS_KEY: ADMIN.accessKeyId,
    ZS3_SECRET_KEY: ADMIN.secretAccessKey,
    ...environment,
  });
}
