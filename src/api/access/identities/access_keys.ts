/** Creates IDs and access keys. An access key and its secret key may be generated or chosen. */

import type { Random } from "../../../base/async/clock.ts";
import { LIMITS } from "../../../base/limits.ts";
import { S3Error } from "../../../base/errors.ts";
import { type AccessKey, addKey, type Identities, type User } from "./identities.ts";
import { seal, unseal } from "./secret_box.ts";

/** The number of replaced secret keys that an access key with a password retains. */
const FORMER_SECRETS_MAX = 3;

/** A private copy of the identities, with the services that a change needs. */
export interface Draft {
  readonly identities: Identities;
  readonly dataKey: Uint8Array;
  readonly nowMs: number;
  readonly random: Random;
}

/** Returns whether any user or service account has this access key. */
export function isKeyTaken({ users, serviceAccounts = [] }: Identities, id: string): boolean {
  const isSame = (key: AccessKey) => key.id === id;
  return serviceAccounts.some(isSame) || users.some(({ keys }) => keys.some(isSame));
}

/** Returns the fields that every new user, group or policy has. */
export function newEntity(
  { random, nowMs }: Pick<Draft, "random" | "nowMs">,
  prefix: IdPrefix,
  name: string,
) {
  return { id: newId(prefix, random), name, path: "/", createdMs: nowMs, tags: {} };
}

/**
 * Gives the named user this access key and secret key, and creates the user if necessary. Changes
 * nothing if the user already has them. Throws EntityAlreadyExists and LimitExceeded.
 */
export function putUserKey(
  draft: Draft,
  name: string,
  id: string,
  secretKey: string,
): { readonly user: User; readonly key: AccessKey } {
  const { identities, dataKey, nowMs } = draft;
  let user = identities.users.find((each) => each.name === name);
  if (user === undefined) {
    user = { ...newEntity(draft, "AIDA", name), inline: [], attached: [], keys: [] };
    identities.users.push(user);
  }
  let key = user.keys.find((each) => each.id === id);
  if (key === undefined) {
    requireRoomForKey(user);
    if (isKeyTaken(identities, id)) throw keyTaken(id);
    key = { id, createdMs: nowMs, isActive: true, secret: "" };
    addKey(identities, user, key);
  }
  if (unseal(dataKey, key.secret, id) === secretKey) return { user, key };
  if (key.isPassword) putPassword(user, key, secretKey, dataKey);
  else key.secret = seal(dataKey, secretKey, id);
  return { user, key };
}

/** Makes `password` the secret key of `key`, and ends the user's sessions in the console. */
export function putPassword(
  user: User,
  key: AccessKey,
  password: string,
  dataKey: Uint8Array,
): void {
  key.formerSecrets = [key.secret, ...key.formerSecrets ?? []]
    .filter((secret) => secret !== "").slice(0, FORMER_SECRETS_MAX);
  key.secret = seal(dataKey, password, key.id);
  key.isPassword = true;
  endSignIns(user);
}

/** Ends the user's sessions in the console and their links, whichever access key began them. */
export function endSignIns(user: User): void {
  user.signInEpoch = (user.signInEpoch ?? 0) + 1;
  user.signOuts = undefined;
}

/** Decrypts the secret keys that passwords have replaced, without those whose data key is lost. */
export function formerSecretsOf(key: AccessKey, dataKey: Uint8Array): string[] {
  return (key.formerSecrets ?? []).flatMap((secret) => unseal(dataKey, secret, key.id) ?? []);
}

/** Throws LimitExceeded unless the user can be given another access key. */
export function requireRoomForKey(user: User): void {
  if (user.keys.length >= LIMITS.userKeysMax) {
    throw new S3Error("LimitExceeded", {
      message: `Cannot exceed quota for AccessKeysPerUser: ${LIMITS.userKeysMax}`,
    });
  }
}

export function keyTaken(id: string): S3Error {
  return new S3Error("EntityAlreadyExists", { message: `The access key ${id} is already in use.` });
}

/**
 * The alphabet and the lengths of AWS's IDs and secret keys:
 * https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_identifiers.html#identifiers-unique-ids
 */
const LETTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
const ID_CHARS = 16;
const SECRET_BYTES = 30;

export type IdPrefix = "AIDA" | "AGPA" | "AROA" | "ANPA" | "AKIA" | "ASIA";

export function newId(prefix: IdPrefix, random: Random): string {
  return prefix + Array.from(random.bytes(ID_CHARS), (byte) => LETTERS[byte % 32]).join("");
}

/**
 * Returns 40 random letters and digits. A leading dash would be mistaken for a command-line flag.
 */
export function newSecret(random: Random): string {
  return random.bytes(SECRET_BYTES).toBase64({ alphabet: "base64url" })
    .replaceAll("-", "x").replaceAll("_", "y");
}
