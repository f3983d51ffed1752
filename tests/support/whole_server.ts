/** Drives `zs3 replication --all` against a server in this process or a running program. */

import { assertEquals } from "@std/assert";
import { AwsClient } from "aws4fetch";
import { startServer } from "../../src/mod.ts";
import type { OtherServer } from "./other_servers.ts";
import { remoteCredentials } from "./remote_targets.ts";
import { runInProcess } from "./run_in_process.ts";
import { until } from "./until.ts";

export const ADMIN = { accessKeyId: "the-admin", secretAccessKey: "the-admin-secret" };

/** Starts a server in this process, and returns it with a client. */
export async function startSource(options: Parameters<typeof startServer>[0] = {}) {
  const server = await startServer({ ...ADMIN, ...options });
  return { ...server, ...clientOf(server.url, { ...ADMIN, ...options }) };
}

export function clientOf(url: string, { accessKeyId, secretAccessKey } = ADMIN) {
  const client = new AwsClient({ accessKeyId, secretAccessKey, service: "s3", retries: 3 });
  const send = async (method: string, path: string, body?: BodyInit, headers = {}) => {
    const response = await client.fetch(url + path, { method, body, headers });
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
    /** Waits until the server-wide target has a state, by default one that has everything. */
    async settle(state = "current"): Promise<void> {
      let last;
      await until(async () => {
        last = await status();
        return last.serverTargets?.[0].state === state;
      }, () => `the state ${state}: ${JSON.stringify([last.serverTargets, last.replication])}`);
      if (state === "current") assertEquals(last.serverTargets[0].problems, []);
    },
  };
}

/** Runs `zs3 replication restore --all` with the administrator's credentials. */
export function restoreAll(target: OtherServer, words: readonly string[], environment = {}) {
  return runInProcess(["replication", "restore", "--all", ...words], {
    ...remoteCredentials(target),
    ZS3_ACCESS_KEY: ADMIN.accessKeyId,
    ZS3_SECRET_KEY: ADMIN.secretAccessKey,
    ...environment,
  });
}
