/** Creates the links that the user gives to other people. */

import type { CreatedLink } from "../../../api/auth/shared_link.ts";
import { client } from "./client.ts";
import { readHeaders } from "./object_details.ts";
import { SERVER } from "./server.ts";
import { shareObject } from "./sign_in.ts";

export interface Link {
  readonly url: string;
  readonly end: Date;
  /** The time at which a lifecycle rule expires the first file, if that precedes `end`. */
  readonly filesExpire: Date | undefined;
}

/** The longest lifetime of a presigned URL. */
const PRESIGNED_SECONDS_MAX = 604_800;

/** Returns a link to an object, or to a folder if `path` is "" or ends in a slash. */
export async function share(bucket: string, path: string, seconds: number): Promise<Link> {
  const isFolder = path === "" || path.endsWith("/");
  const { sessionToken, signIn, signOn } = client.session;
  // Only the server knows when typed temporary credentials end, and the link with them.
  const hasUnknownEnd = sessionToken !== undefined && (signIn ?? signOn) === undefined;
  if (isFolder || hasUnknownEnd || seconds > PRESIGNED_SECONDS_MAX) {
    const response = await client.command("share", { bucket, path, seconds });
    const created: CreatedLink = await response.json();
    const filesExpire = created.filesExpire ? new Date(created.filesExpire) : undefined;
    return { url: SERVER.url + created.path, end: new Date(created.expires), filesExpire };
  }
  const end = new Date(Math.min(Date.now() + 1000 * seconds, signOn?.expiresMs ?? Infinity));
  const [url, expiry] = await Promise.all([
    shareObject(bucket, path, seconds),
    findExpiry(bucket, path),
  ]);
  return { url, end, filesExpire: expiry && expiry < end ? expiry : undefined };
}

/** Returns the time at which a lifecycle rule expires an object, if one does and it is readable. */
async function findExpiry(bucket: string, key: string): Promise<Date | undefined> {
  const headers = await readHeaders(bucket, { key }).catch(() => undefined);
  const [, date] = /expiry-date="([^"]+)"/.exec(headers?.get("x-amz-expiration") ?? "") ?? [];
  return date === undefined ? undefined : new Date(date);
}
