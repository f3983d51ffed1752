/** Sends the owner's requests. This file is copied into earlier releases, so it imports little. */

import { AwsClient } from "aws4fetch";
import type { Status } from "../../../src/api/admin/status.ts";

/** The exit status and output of a command, or the status and body of a response. */
export interface Result {
  readonly code: number;
  readonly text: string;
}

export const CREDENTIALS = { accessKeyId: "the-owner", secretAccessKey: "the-owner-secret" };
const SIGNER = new AwsClient({ ...CREDENTIALS, service: "s3" });

/** Sends one request, without retries. */
export async function send(
  url: string,
  method: string,
  path: string,
  headers = {},
  body?: string | Uint8Array<ArrayBuffer>,
): Promise<Result> {
  const init = { method, body: body ?? null, headers: { connection: "close", ...headers } };
  const response = await fetch(await SIGNER.sign(`${url}/${path}`, init));
  return { code: response.status, text: await response.text() };
}

export async function readStatus(url: string): Promise<Status> {
  return JSON.parse((await send(url, "GET", "_zs3/status")).text);
}
