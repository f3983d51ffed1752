/** An in-process server with the cache `cache` and the ordinary bucket `plain`. */

import { createHash } from "node:crypto";
import { allow, type Keys, makeUser } from "../../support/clients/actions.ts";
import {
  openTestServer,
  type TestServer,
  type TestServerOptions,
} from "../../support/clients/s3_client.ts";

export interface Answer {
  readonly status: number;
  readonly headers: Headers;
  readonly text: string;
}

export type Send = (
  method: string,
  path: string,
  body?: string | Uint8Array<ArrayBuffer>,
  headers?: Readonly<Record<string, string>>,
) => Promise<Answer>;

export interface CacheWorld {
  readonly server: TestServer;
  /** The token of a user who may read, write and delete in all buckets, but not list them. */
  readonly writeToken: string;
  readonly write: Send;
  readonly read: Send;
  /** Sends requests with this Authorization header. */
  sendAs(authorization: string): Send;
}

export async function openCacheWorld(options?: TestServerOptions): Promise<CacheWorld> {
  const server = await openTestServer(options);
  for (const bucket of ["cache", "plain"]) await server.as("admin")("PUT", `/${bucket}`);
  const quota = JSON.stringify({ bytes: 1_000_000, whenFull: "evict" });
  await server.store.updateBucket("cache", { settings: { quota } });
  const actions = ["s3:GetObject", "s3:PutObject", "s3:DeleteObject"];
  const writeToken = tokenOf(await makeUser(server, "trusted", allow(actions)));
  const readToken = tokenOf(await makeUser(server, "untrusted", allow("s3:GetObject")));
  const sendAs = (authorization: string): Send => async (method, path, body, more) => {
    const length = body !== undefined && { "content-length": String(body.length) };
    const headers = { authorization, ...length, ...more };
    const request = new Request(`http://localhost:9000${path}`, { method, headers, body });
    const response = await server.fetch(request);
    return { status: response.status, headers: response.headers, text: await response.text() };
  };
  const write = sendAs(`Bearer ${writeToken}`);
  const read = sendAs(`Bearer ${readToken}`);
  return { server, writeToken, write, read, sendAs };
}

export function tokenOf({ keys }: { readonly keys: Keys | undefined }): string {
  return `${keys?.accessKeyId}:${keys?.secretKey}`;
}

export function sha256(data: string | Uint8Array): string {
  return createHash("sha256").update(data).digest("hex");
}
