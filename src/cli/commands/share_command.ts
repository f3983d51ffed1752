/** `zs3 share`: prints a link with which anyone can read an object or a folder. */

import { AwsV4Signer } from "aws4fetch";
import type { PublicAddress } from "../../api/admin/public_address.ts";
import type { KeyPair } from "../../api/auth/keyring.ts";
import { type CreatedLink, isFolderPath } from "../../api/auth/shared_link.ts";
import { encodePath } from "../../api/s3/buckets/location.ts";
import { LIMITS } from "../../base/limits.ts";
import { StartError } from "../../base/start_error.ts";
import { type Config, DEFAULT_REGION } from "../../server/config/config.ts";
import { UsageError } from "../../server/config/usage_error.ts";
import { parseObjectName } from "../../server/config/arguments.ts";
import type { KeyAddress } from "../../store/object_store.ts";
import type { Print } from "../print.ts";
import { callAdminEndpoint, postCommand, sendToServer } from "./admin_client.ts";

interface Wanted extends KeyAddress {
  /** The origin of the link. */
  readonly origin: string;
  readonly seconds: number;
}

interface Link extends Pick<CreatedLink, "expires" | "filesExpire"> {
  readonly url: string;
}

/** The shortest lifetime of the probe, which must not expire on its way to the server. */
const PROBE_SECONDS_MIN = 60;

/** Throws StartError unless the link works now. */
export async function share(config: Config, print: Print, warn: Print): Promise<void> {
  const target = parseTarget(config);
  const pair = config.keyPairs.find(({ role }) => role === "admin");
  if (pair === undefined) {
    throw new UsageError("set the credentials for the link in ZS3_ACCESS_KEY and ZS3_SECRET_KEY");
  }
  const address = await callAdminEndpoint<PublicAddress>(config, "GET", "/_zs3/address");
  const seconds = Math.floor(config.linkLifetimeMs / 1000);
  const wanted = { ...target, seconds, origin: config.serverUrl ?? address.url };
  // Only the server knows when temporary credentials end.
  const isPresigned = !isFolderPath(target.key) && config.sessionToken === undefined &&
    seconds <= LIMITS.presignedExpiresSecondsMax;
  const link = isPresigned
    ? await presignLink(config, pair, wanted)
    : await requestLink(config, wanted, warn);
  print(config.check.isJson ? JSON.stringify(link) : link.url);
  if (link.filesExpire !== undefined) warn(describeExpiry(target, link.filesExpire));
  if (config.serverUrl === undefined) address.warnings.forEach(warn);
}

/** Parses `BUCKET/KEY`, `BUCKET/FOLDER/` or `BUCKET/`, each with an optional `s3://`. */
function parseTarget({ operands: [operand = ""], isForced }: Config): KeyAddress {
  const [, bucket] = /^(?:s3:\/\/)?([^/]+)\/$/.exec(operand) ?? [];
  if (bucket !== undefined) {
    if (isForced) return { bucket, key: "" };
    // A script gets here with `zs3 share BUCKET/$FILE` if the variable is empty.
    throw new UsageError(`${operand} is a whole bucket. To share all of its objects, add --force`);
  }
  const target = parseObjectName(operand);
  if (target.key.split("/").includes(".")) {
    throw new UsageError('a key with the path component "." has no link that a browser can open');
  }
  return target;
}

/** Asks the server to sign the link. */
async function requestLink(config: Config, wanted: Wanted, warn: Print): Promise<Link> {
  const { bucket, key, seconds, origin } = wanted;
  const creating = postCommand<CreatedLink>(config, "share", { bucket, path: key, seconds });
  const { path, expires, isShortened, filesExpire } = await creating.catch((error) => {
    const status = error instanceof StartError ? error.cause : undefined;
    // A 404 can also come from a server that has no such endpoint.
    if (status !== 403 && !(status === 404 && /does not exist/.test(error.message))) throw error;
    throw new StartError(describeRefusal(status, wanted));
  });
  if (isShortened) warn(`the link expires at ${expires}, when its credentials do`);
  return { url: origin + path, expires, ...(filesExpire && { filesExpire }) };
}

async function presignLink(config: Config, pair: KeyPair, wanted: Wanted): Promise<Link> {
  const { bucket, key, seconds, origin } = wanted;
  const path = `/${bucket}/${encodePath(key)}`;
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
  // The probe is presigned too, because a policy can refuse links and admit signed headers.
  const { status, headers } = await sendToServer(config, path, async ({ href }) => {
    const url = await presign("HEAD", href, Math.max(seconds, PROBE_SECONDS_MIN));
    return { url, method: "HEAD", headers: {} };
  });
  if (status !== 200) throw new StartError(describeRefusal(status, wanted));
  const url = await presign("GET", origin + path, seconds);
  const end = new Date(Date.now() + seconds * 1000);
  const [, date = ""] = /expiry-date="([^"]+)"/.exec(`${headers?.["x-amz-expiration"]}`) ?? [];
  const expiry = new Date(date);
  return {
    url: url.href,
    expires: end.toISOString(),
    ...(expiry < end && { filesExpire: expiry.toISOString() }),
  };
}

function describeExpiry({ bucket, key }: KeyAddress, time: string): string {
  const name = `${bucket}/${key}`;
  const loss = isFolderPath(key) ? `files in ${name} from ${time} on` : `${name} at ${time}`;
  return `a lifecycle rule deletes ${loss}, before the link expires`;
}

function describeRefusal(status: number, { bucket, key }: KeyAddress): string {
  const name = `${bucket}/${key}`;
  if (status === 404) {
    return isFolderPath(key)
      ? `there are no objects in ${name}`
      : `there is no object ${name}. To share a folder, end its name with a slash`;
  }
  if (status === 403) {
    return `a link with these credentials may not read ${name}, or it does not exist`;
  }
  return `a link cannot download ${name}: the server answers with status ${status}`;
}
