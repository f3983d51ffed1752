/** Names the access key of a request that failed authentication, for the log. */

import { type S3Error, unlessThrown } from "../../base/errors.ts";
import type { Keyring } from "../auth/keyring.ts";
import { findTokenKey } from "../auth/token.ts";

export interface ClaimedKey {
  /** The access key, or its start if the server does not know it. */
  readonly id: string;
  /** The reason why a known access key cannot be used. */
  readonly refusal?: string;
}

const IN_HEADER = /(?:\bCredential=|^AWS )([^/:,\s]+)[/:]/;
const IN_QUERY = /[?&](?:X-Amz-Credential|AWSAccessKeyId)=([^&]+)/;
/** The syntax of a plausible access key. */
const KEY_ID = /^[\w.+=@-]{1,128}$/;
const SHOWN_CHARS = 4;

/**
 * Returns the access key that the request names. An unknown one is truncated, because users
 * sometimes configure their secret key as the access key by mistake. An unknown token is omitted.
 */
export function findClaimedKey(
  { headers, url }: Pick<Request, "headers" | "url">,
  keyring: Keyring,
  code?: S3Error["code"],
): ClaimedKey | undefined {
  const authorization = headers.get("authorization") ?? "";
  const signer = IN_HEADER.exec(authorization)?.[1] ?? findQueryKey(url);
  const id = signer ?? findTokenKey(authorization) ?? "";
  if (!KEY_ID.test(id)) return undefined;
  if (keyring.find(id) !== undefined) return { id };
  // This error follows the check that the session token belongs to the access key.
  if (code === "ExpiredToken" && id.startsWith("ASIA")) {
    return { id, refusal: "the temporary credentials have expired" };
  }
  const refusal = keyring.explainRefusal?.(id);
  if (refusal !== undefined) return { id, refusal };
  return signer === undefined ? undefined : { id: `${id.slice(0, SHOWN_CHARS)}…` };
}

function findQueryKey(url: string): string | undefined {
  const value = IN_QUERY.exec(url)?.[1];
  return value && unlessThrown(URIError, () => decodeURIComponent(value))?.split("/")[0];
}
