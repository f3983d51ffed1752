/** `POST /_zs3/share` signs a link to a folder or an object, for `zs3 share` and the console. */

import { accessDenied, ignoreCodes, invalidArgument, S3Error } from "../../base/errors.ts";
import { type IncomingRequest, openIncomingRequest } from "../../base/http/incoming_request.ts";
import { LIMITS } from "../../base/limits.ts";
import { checkKey, isOperatorBucketName } from "../../store/names.ts";
import { newId, newSecret } from "../access/identities/access_keys.ts";
import { type AdminRequest, readCommandBody } from "../admin/admin_request.ts";
import { type Authentication, findToken, requireCredentials } from "../auth/authenticate.ts";
import type { SignedCaller } from "../auth/keyring.ts";
import { type CreatedLink, isFolderPath, SHARE_PREFIX } from "../auth/shared_link.ts";
import { openSession, sealSession } from "../iam/session_token.ts";
import type { Fields } from "../protocol/json_fields.ts";
import { authorizeRead } from "../s3/authorize.ts";
import type { Services } from "../s3/call.ts";
import { findFirstExpiry } from "./first_expiry.ts";
import { type LinkSigner, signLink } from "./link_token.ts";
import {
  asPlainRead,
  findIndex,
  INDEX_NAME,
  type LinkCall,
  listSharedFolder,
  readSharedObject,
} from "./read_shared.ts";

interface Wanted {
  readonly bucket: string;
  readonly path: string;
  readonly seconds: number;
}

/** The number of a folder's files among which one must be readable. */
const PROBED_FILES_MAX = 10;

/** Throws the error that a visitor would get, unless the link works now. */
export async function createLink(
  admin: AdminRequest,
  authentication: Authentication,
): Promise<CreatedLink> {
  const { raw, requestId, progress, services } = admin;
  const { caller } = authentication;
  if (caller.kind === "anonymous") throw new S3Error("AccessDenied");
  const { bucket, path, seconds } = parseWanted(await readCommandBody(admin, authentication));
  const sent = openIncomingRequest(raw, requestId, progress.sender);
  const issuedMs = services.clock.now();
  const wanted = { bucket, path, issuedMs, expiresMs: issuedMs + seconds * 1000 };
  const request = asPlainRead({ ...sent, method: "HEAD" });
  const call = { caller: { ...caller, link: wanted }, request, services };
  const start = await findStart(call);

  const dataKey = await services.identities.store.requireDataKey();
  const signer = chooseSigner(caller, sent, { services, dataKey, expiresMs: wanted.expiresMs });
  const expiresMs = Math.min(wanted.expiresMs, signer.expiresMs ?? Infinity);
  const token = signLink({ ...wanted, expiresMs }, signer, dataKey);
  const firstExpiryMs = await findFirstExpiry(call, expiresMs);
  return {
    path: `${SHARE_PREFIX}${token}/${encodeURIComponent(start)}`,
    expires: new Date(expiresMs).toISOString(),
    isShortened: expiresMs < wanted.expiresMs,
    ...(firstExpiryMs !== undefined && { filesExpire: new Date(firstExpiryMs).toISOString() }),
  };
}

function parseWanted(fields: Fields): Wanted {
  const bucket = fields.string("bucket");
  const path = fields.string("path");
  const seconds = fields.integer("seconds", 1, LIMITS.sharedLinkSecondsMax);
  fields.refuseOthers();
  if (bucket === undefined || path === undefined || seconds === undefined) {
    throw invalidArgument("A link needs the fields bucket, path and seconds.");
  }
  if (!isOperatorBucketName(bucket)) throw new S3Error("InvalidBucketName");
  if (path !== "") checkKey(path);
  if (path.split("/").at(-1) === ".") {
    throw invalidArgument('An object with the name "." has no link that a browser can open.');
  }
  return { bucket, path, seconds };
}

/** Reads what the link will open, and returns its name, or "" for the list of a folder. */
async function findStart(call: LinkCall): Promise<string> {
  const { bucket, path } = call.caller.link;
  const key = isFolderPath(path) ? await findIndex(call, path) : path;
  if (key !== undefined) {
    await readSharedObject(call, key);
    return key === path ? key.slice(key.lastIndexOf("/") + 1) : INDEX_NAME;
  }
  const { entries } = await listSharedFolder(call, path);
  const keys = entries.flatMap((entry) => entry.kind === "object" ? entry.object.key : []);
  for (const key of keys.slice(0, PROBED_FILES_MAX)) {
    const reading = authorizeRead(call, { bucket, key }).then(() => true);
    if (await reading.catch(ignoreCodes("AccessDenied"))) return "";
  }
  if (keys.length === 0) return "";
  throw accessDenied("These credentials may list the folder, but not read its files.");
}

/** Returns the credentials that the link reads with, and their end if they have one. */
function chooseSigner(
  { accessKeyId, identity }: SignedCaller,
  request: IncomingRequest,
  { services, dataKey, expiresMs }: { services: Services; dataKey: Uint8Array; expiresMs: number },
): LinkSigner & { readonly expiresMs?: number | undefined } {
  const { keyring, identities, random } = services;
  if (identity?.issuedMs === undefined) {
    const { secretKey } = requireCredentials(keyring, accessKeyId, undefined);
    const { serviceAccounts = [] } = identities.store.known.identities;
    const account = serviceAccounts.find(({ id }) => id === accessKeyId);
    return { accessKeyId, secretKey, expiresMs: account?.expiresMs };
  }
  const sessionToken = findToken(request) ?? "";
  const session = openSession(sessionToken, dataKey);
  if (session === undefined) throw new S3Error("InvalidToken");
  const { origin } = session;
  if (origin.kind !== "user" || origin.signIn?.id === undefined) {
    return { ...session, sessionToken };
  }
  // The console's link gets a session of its own, which outlasts signing out. Its secret key is
  // new and never leaves the server, so its token is useless outside the link.
  const own = {
    ...session,
    accessKeyId: newId("ASIA", random),
    secretKey: newSecret(random),
    origin: { ...origin, signIn: { epoch: origin.signIn.epoch } },
    expiresMs,
  };
  return { ...own, sessionToken: sealSession(own, dataKey) };
}
