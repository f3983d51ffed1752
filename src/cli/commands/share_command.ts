/** `zs3 share BUCKET/KEY`: prints a presigned URL with which anyone can download an object. */

import { AwsV4Signer } from "aws4fetch";
import type { PublicAddress } from "../../api/admin/public_address.ts";
import { StartError } from "../../base/start_error.ts";
import { type Config, DEFAULT_REGION } from "../../server/config/config.ts";
import { UsageError } from "../../server/config/usage_error.ts";
import { parseObjectName } from "../../server/config/arguments.ts";
import type { Print } from "../print.ts";
import { callAdminEndpoint, sendToServer } from "./admin_client.ts";

/** The shortest lifetime of the probe, which must not expire on its way to the server. */
const PROBE_SECONDS_MIN = 60;

/** Throws StartError unless a link with these credentials can read the object now. */
export async function share(config: Config, print: Print, warn: Print): Promise<void> {
  const [operand = ""] = config.operands;
  const path = pathOf(operand);
  const pair = config.keyPairs.find(({ role }) => role === "admin");
  if (pair === undefined) {
    throw new UsageError("set the credentials for the link in ZS3_ACCESS_KEY and ZS3_SECRET_KEY");
  }
  const address = await callAdminEndpoint<PublicAddress>(config, "GET", "/_zs3/address");
  const presign = async (method: string, target: string, seconds: number): Promise<URL> => {
    const { url } = await new AwsV4Signer({
      accessKeyId: pair.accessKeyId,
      secretAccessKey: pair.secretKey,
      region: config.region ?? DEFAULT_REGION,
      service: "s3",
      method,
      url: `${target}?X-Amz-Expires=${seconds}`,
      signQuery: true,
    }).sign();
    return url;
  };
  const seconds = Math.floor(config.linkLifetimeMs / 1000);
  // The probe is presigned too, because a policy can refuse links and admit signed headers.
  const { status } = await sendToServer(config, path, async ({ href }) => {
    const url = await presign("HEAD", href, Math.max(seconds, PROBE_SECONDS_MIN));
    return { url, method: "HEAD", headers: {} };
  });
  if (status !== 200) throw new StartError(describeRefusal(status, operand));
  const url = await presign("GET", (config.serverUrl ?? address.url) + path, seconds);
  const expires = new Date(Date.now() + seconds * 1000).toISOString();
  print(config.check.isJson ? JSON.stringify({ url: url.href, expires }) : url.href);
  if (config.serverUrl === undefined) address.warnings.forEach(warn);
}

/** Converts `BUCKET/KEY` or `s3://BUCKET/KEY` to the path of a URL. */
function pathOf(operand: string): string {
  const { bucket, key } = parseObjectName(operand);
  const parts = key.split("/");
  if (parts.includes(".")) {
    throw new UsageError('a key with the path component "." has no link that a browser can open');
  }
  return `/${bucket}/${parts.map(encodeURIComponent).join("/")}`;
}

function describeRefusal(status: number, operand: string): string {
  if (status === 404) return `there is no object ${operand}`;
  if (status === 403) {
    return `a link with these credentials may not read ${operand}, or it does not exist`;
  }
  return `a link cannot download ${operand}: the server answers with status ${status}`;
}
