/** Authenticates a token: `ACCESS_KEY:SECRET_KEY`, sent as Basic or Bearer credentials. */

import { accessDenied, S3Error, unlessThrown } from "../../base/errors.ts";
import { isSameString } from "../../base/hashes/constant_time.ts";
import { fromHeaderText } from "../../base/http/header_text.ts";
import { type Authentication, callerOf } from "./authenticate.ts";
import type { Keyring } from "./keyring.ts";

/**
 * Verifies the token in an Authorization header. Throws InvalidToken, InvalidAccessKeyId,
 * SignatureDoesNotMatch, or AccessDenied for an administrator or a password. No error quotes the
 * token.
 */
export function authenticateToken(authorization: string, keyring: Keyring): Authentication {
  const { accessKeyId, secretKey } = parseToken(authorization);
  const credentials = keyring.find(accessKeyId);
  if (credentials === undefined) {
    throw new S3Error("InvalidAccessKeyId", { message: "The token's access key does not exist." });
  }
  // The secret key is not compared, so that tokens cannot be used to guess it.
  if (credentials.role === "admin" || credentials.isPassword) {
    const subject = credentials.isPassword ? "Passwords" : "The administrator's credentials";
    throw accessDenied(
      `${subject} are not accepted as a token. Use a token that \`zs3 cache create\` prints.`,
    );
  }
  if (!isSameString(credentials.secretKey, secretKey)) {
    throw new S3Error("SignatureDoesNotMatch", {
      message: "The token's secret key is wrong.",
      details: { AWSAccessKeyId: accessKeyId },
    });
  }
  const caller = { ...callerOf(credentials), usesToken: true };
  return { caller, signing: undefined, contentSha256: undefined };
}

/** Returns the access key in a Basic or Bearer token, without verifying it. */
export function findTokenKey(authorization: string): string | undefined {
  if (!/^(?:basic|bearer) /i.test(authorization)) return undefined;
  return unlessThrown(S3Error, () => parseToken(authorization))?.accessKeyId;
}

/** Splits the token at its first colon, as RFC 7617 does. */
function parseToken(authorization: string): { accessKeyId: string; secretKey: string } {
  const sent = authorization.slice(authorization.indexOf(" ") + 1).trimStart();
  const isBasic = /^basic/i.test(authorization);
  const token = fromHeaderText(isBasic ? unlessThrown(Error, () => atob(sent)) ?? "" : sent);
  const colon = token.indexOf(":");
  if (colon > 0) return { accessKeyId: token.slice(0, colon), secretKey: token.slice(colon + 1) };
  throw new S3Error("InvalidToken", { message: "A token has the form ACCESS_KEY:SECRET_KEY." });
}
