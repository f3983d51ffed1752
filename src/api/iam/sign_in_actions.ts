/**
 * zs3's own operations for passwords and for the console's sessions. They use the protocol of IAM.
 *
 * A password is the secret key of an ordinary access key. Anyone who holds a signature can guess
 * its secret key offline, so the console signs only `SignIn` and `SetPassword` with a password.
 */

import { accessDenied } from "../../base/errors.ts";
import { findPasswordFault, MEMBER_POLICY } from "../access/member_users.ts";
import {
  endSignIns,
  isKeyTaken,
  newId,
  putPassword,
  requireRoomForKey,
} from "../access/identities/access_keys.ts";
import {
  type AccessKey,
  addKey,
  arnOf,
  type Identities,
  isDisabled,
  keysOf,
  type User,
} from "../access/identities/identities.ts";
import { isAccessKey } from "../access/identities/names.ts";
import { S3_ARN } from "../access/policy/policy.ts";
import type { SignedCaller } from "../auth/keyring.ts";
import type { Result, ServiceCall } from "./actions/action.ts";
import { invalid } from "./actions/input.ts";
import { absent, requireNamed } from "./actions/results.ts";
import { authorizeAction, evaluateCaller } from "./authorize_action.ts";
import { HOUR, issue } from "./issue_credentials.ts";
import { refuseSession } from "./run_action.ts";
import { deviceTokenOf, findSignIn, originOf } from "./session_token.ts";

const TAB_SECONDS = 36 * HOUR;
const STAY_SECONDS = 30 * 24 * HOUR;
const LINK_SECONDS_MAX = 7 * 24 * HOUR;
/** The number of unexpired sign-outs that a user's record holds. One more ends all sessions. */
export const SIGN_OUTS_MAX = 100;

type SignInAction = (call: ServiceCall, caller: SignedCaller) => Promise<Result | void>;

export const SIGN_IN_ACTIONS: Readonly<Record<string, SignInAction>> = {
  SignIn: signIn,
  SignOut: signOut,
  SetPassword: setPassword,
  GetLinkCredentials: getLinkCredentials,
};

/**
 * Exchanges a user's access key for a session, if the user has a password or `Stay` is true.
 * For other credentials it only confirms that they are valid. It stores nothing, so that a member
 * can sign in while the disk is full.
 */
async function signIn(call: ServiceCall, caller: SignedCaller): Promise<Result> {
  const { input, store, random } = call;
  const stays = input.get("Stay") === "true";
  input.ignore("Device"); // The authentication has read it.
  input.requireAllRead("SignIn");
  await caller.identity?.findPolicies(); // Throws if the access key was revoked.
  const { identities } = store.known;
  const own = findOwnKey(identities, caller);
  if (own === undefined) return {};
  const { user, key } = own;
  const MaySetPassword = await maySetOwnPassword(call, caller, own);
  if (!stays && findPasswordKey(user) === undefined) return { MaySetPassword };
  const origin = {
    ...await originOf(caller, call),
    signIn: { id: random.bytes(12).toHex(), epoch: user.signInEpoch ?? 0 },
  };
  return {
    MaySetPassword,
    Device: deviceTokenOf(key.id, await store.requireDataKey()),
    Credentials: await issue(call, { origin, seconds: stays ? STAY_SECONDS : TAB_SECONDS }),
  };
}

/** Ends the caller's session on all nodes. */
async function signOut({ input, store, nowMs }: ServiceCall, caller: SignedCaller): Promise<void> {
  input.requireAllRead("SignOut");
  const { identity } = caller;
  const sessionId = findSignIn(caller);
  if (identity === undefined || sessionId === undefined) {
    throw invalid("SignOut needs the temporary credentials that SignIn has returned.");
  }
  await identity.findPolicies(); // A session that has ended must not fill the list.
  await store.change(({ users }) => {
    const user = users.find(({ id }) => id === identity.id) ?? absent(identity.name);
    const others = (user.signOuts ?? [])
      .filter(({ id, untilMs }) => id !== sessionId && untilMs > nowMs);
    if (others.length >= SIGN_OUTS_MAX) return endSignIns(user);
    user.signOuts = [...others, { id: sessionId, untilMs: nowMs + STAY_SECONDS * 1000 }];
  });
}

/**
 * Sets the password of the user in `UserName`, which needs `iam:SetPassword`. Without that
 * parameter, it replaces the secret key that signed the request.
 */
async function setPassword(call: ServiceCall, caller: SignedCaller): Promise<Result> {
  const { input, store } = call;
  const password = input.get("Password") ?? "";
  const name = input.get("UserName");
  input.ignore("Device"); // The authentication has read it.
  input.requireAllRead("SetPassword");
  const authorize = async (identities: Identities): Promise<void> => {
    if (name === undefined) {
      const own = requireOwnKey(identities, caller);
      if (await maySetOwnPassword(call, caller, own)) return;
      throw accessDenied(
        "You may not change your password with this access key. Ask an administrator.",
      );
    }
    if (findSignIn(caller) === undefined) refuseSession(caller);
    const user = identities.users.find((each) => each.name === name) ?? { path: "/", name };
    await authorizeAction(caller, "SetPassword", arnOf("user", user), { ...call, identities });
  };
  return await store.change((identities, dataKey) => {
    const { user, key } = name === undefined
      ? requireOwnKey(identities, caller)
      : providePasswordKey(identities, call);
    const fault = findPasswordFault(password, user.name);
    if (fault !== undefined) throw invalid(fault);
    if (key.isDeclared) {
      throw invalid(`The secret key of ${key.id} is set in the server's configuration.`);
    }
    putPassword(user, key, password, dataKey);
    // Anyone who knew the old password may have created these.
    const OtherAccessKeys = keysOf(identities, user).filter((other) =>
      other !== key && other.isActive
    ).map(({ id }) => id);
    return { AccessKeyId: key.id, Status: key.isActive ? "Active" : "Inactive", OtherAccessKeys };
  }, authorize);
}

/**
 * Issues credentials that can only read the object `Path`, as `BUCKET/KEY`. A link that they sign
 * outlasts the session, and ends with the password.
 */
async function getLinkCredentials(call: ServiceCall, caller: SignedCaller): Promise<Result> {
  const { input } = call;
  const path = input.requireString("Path").replace(/[*?$]/g, (sign) => `\${${sign}}`);
  const seconds = input.seconds("DurationSeconds", HOUR, [1, LINK_SECONDS_MAX]);
  input.requireAllRead("GetLinkCredentials");
  await caller.identity?.findPolicies();
  const origin = await originOf(caller, call);
  if (origin.kind !== "user" || origin.signIn?.id === undefined) {
    throw invalid("GetLinkCredentials needs the temporary credentials that SignIn has returned.");
  }
  const Statement = { Effect: "Allow", Action: "s3:GetObject", Resource: S3_ARN + path };
  const policies = [JSON.stringify({ Version: "2012-10-17", Statement })];
  const scope = {
    origin: { ...origin, signIn: { epoch: origin.signIn.epoch } },
    seconds,
    policies,
  };
  return { Credentials: await issue(call, scope) };
}

interface UserKey {
  readonly user: User;
  readonly key: AccessKey;
}

/** Returns the user's access key that signed the request. A session or service account has none. */
function findOwnKey(
  { users }: Identities,
  { identity, accessKeyId }: SignedCaller,
): UserKey | undefined {
  const user = users.find(({ id }) => identity?.kind === "user" && id === identity.id);
  const key = user?.keys.find(({ id }) => id === accessKeyId);
  return user && key && { user, key };
}

function findPasswordKey({ keys }: User): AccessKey | undefined {
  return keys.find(({ isPassword }) => isPassword);
}

function requireOwnKey(identities: Identities, caller: SignedCaller): UserKey {
  const own = findOwnKey(identities, caller);
  if (own !== undefined) return own;
  throw accessDenied("To change your password, sign the request with your current one.");
}

/**
 * Members and users with a password need no Allow. Others do, because the holder of a shared access
 * key, such as a cache's token, could lock out its other holders. A user has one password, so
 * another access key cannot get a second, which would leave the first valid.
 */
async function maySetOwnPassword(
  call: ServiceCall,
  caller: SignedCaller,
  { user, key }: UserKey,
): Promise<boolean> {
  if (!key.isPassword && findPasswordKey(user) !== undefined) return false;
  const right = { action: "iam:ChangePassword", resource: arnOf("user", user) };
  const verdict = await evaluateCaller(caller, right, call);
  if (key.isDeclared || verdict === "deny") return false;
  return verdict === "allow" || key.isPassword === true ||
    user.inline.some(({ name }) => name === MEMBER_POLICY);
}

/** Returns the access key that has a password or the user's name, and creates it if necessary. */
function providePasswordKey(
  identities: Identities,
  { input, configured, random, nowMs }: ServiceCall,
): UserKey {
  const user = requireNamed(identities.users, input, "UserName");
  const { name, keys } = user;
  const found = findPasswordKey(user) ?? keys.find(({ id }) => id === name);
  if (found !== undefined) return { user, key: found };
  requireRoomForKey(user);
  const isFree = isAccessKey(name) && !isKeyTaken(identities, name) && !configured.find(name);
  const id = isFree ? name : newId("AKIA", random);
  const key = { id, createdMs: nowMs, isActive: !isDisabled(user), secret: "" };
  addKey(identities, user, key);
  return { user, key };
}
