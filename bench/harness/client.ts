/** Sends the requests and runs the commands that set up and observe a server. */

import { AwsClient } from "aws4fetch";
import type { Status } from "../../src/api/admin/status.ts";
import { CREDENTIALS } from "../../tests/support/clients/raw_request.ts";
import { runTool } from "../../tests/support/clients/tools.ts";
import { delay } from "./delay.ts";
import type { Endpoint } from "./requests.ts";
import type { Run } from "./run.ts";
import type { Subject } from "./subject.ts";

/** The environment that lets a command use another local zs3 as its remote. */
export const REMOTE_ENVIRONMENT = {
  ZS3_REMOTE_ACCESS_KEY: CREDENTIALS.accessKey,
  ZS3_REMOTE_SECRET_KEY: CREDENTIALS.secretKey,
};
const WAIT_MS_MAX = 3_600_000;

/** Returns the command of the build that a server runs. */
export function commandOf(
  { builds: [zs3, before = zs3] }: Run,
  subject: Subject,
): readonly string[] {
  return (subject.name.endsWith("before") ? before : zs3).command;
}

/** Runs a command of a build against a server, and returns its output. Throws if it fails. */
export async function runCommand(
  [path = "", ...args]: readonly string[],
  { port }: Subject,
  ...words: string[]
): Promise<string> {
  const options = { environment: REMOTE_ENVIRONMENT };
  return (await runTool({ path, version: "" }, [...args, ...words, `--port=${port}`], options))
    .stdout;
}

/** Polls less often as time passes, because a status request costs the server CPU time too. */
export async function untilStatus<Report = Status>(
  server: Subject,
  isDone: (status: Report) => boolean,
  path = "/_zs3/status",
): Promise<Report> {
  const send = clientOf(server);
  const startMs = performance.now();
  while (performance.now() < startMs + WAIT_MS_MAX) {
    const status: Report = JSON.parse(await send("GET", path));
    if (isDone(status)) return status;
    await delay(100 + (performance.now() - startMs) / 50);
  }
  throw new Error(`${server.name} has not finished within ${WAIT_MS_MAX} ms`);
}

/** Returns the number of S3 requests that a zs3 has answered. */
export async function countRequests(server: Subject): Promise<number> {
  return (await clientOf(server)("GET", "/_zs3/metrics")).matchAll(
    /^zs3_requests_total\b.* (\d+)$/gm,
  )
    .reduce((sum, [, requests]) => sum + Number(requests), 0);
}

/** Creates an IAM user who may access one bucket, and returns the user's credentials. */
export async function addUser(
  server: Subject,
  UserName: string,
  bucket: string,
): Promise<Subject["credentials"]> {
  const send = clientOf(server, "iam");
  const call = (Action: string, fields: Record<string, string> = {}) =>
    send("POST", "/", new URLSearchParams({ Action, Version: "2010-05-08", UserName, ...fields }));
  const Statement = [{ Effect: "Allow", Action: "s3:*", Resource: `arn:aws:s3:::${bucket}/*` }];
  const PolicyDocument = JSON.stringify({ Version: "2012-10-17", Statement });
  await call("CreateUser");
  await call("PutUserPolicy", { PolicyName: "own", PolicyDocument });
  const created = await call("CreateAccessKey");
  return {
    ...server.credentials,
    accessKey: readElement(created, "AccessKeyId"),
    secretKey: readElement(created, "SecretAccessKey"),
  };
}

export function readElement(xml: string, name: string): string {
  return new RegExp(`<${name}>([^<]+)`).exec(xml)?.[1] ?? "";
}

/** Returns a function that sends a signed request and returns the body. It throws on an error. */
export function clientOf({ port, credentials }: Endpoint, service = "s3") {
  const { accessKey: accessKeyId, secretKey: secretAccessKey, region } = credentials;
  const client = new AwsClient({ accessKeyId, secretAccessKey, region, service, retries: 0 });
  return async (
    method: string,
    path: string,
    body?: string | URLSearchParams,
    extraHeaders: Readonly<Record<string, string>> = {},
  ): Promise<string> => {
    const headers = body instanceof URLSearchParams
      ? { "content-type": "application/x-www-form-urlencoded", ...extraHeaders }
      : extraHeaders;
    const init = { method, headers, body: body?.toString() ?? null };
    const response = await client.fetch(`http://127.0.0.1:${port}${path}`, init);
    const text = await response.text();
    if (!response.ok) throw new Error(`${method} ${path}: ${text}`);
    return text;
  };
}
