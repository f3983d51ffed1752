/** Operations on users and their access keys. */

import { IAM_ACTION_NAMES } from "../../access/actions/intended_action.ts";
import {
  isKeyTaken,
  keyTaken,
  newId,
  newSecret,
  requireRoomForKey,
} from "../../access/identities/access_keys.ts";
import {
  ACCESS_KEY_RULE,
  isAccessKey,
  isSecretKey,
  SECRET_KEY_RULE,
} from "../../access/identities/names.ts";
import {
  type AccessKey,
  addKey,
  arnOf,
  callerArn,
  isDisabled,
  keysOf,
  removeKeys,
  removeUser,
  type ServiceAccount,
  type User,
} from "../../access/identities/identities.ts";
import {
  type ActionCall,
  actionsAt,
  actionsOn,
  type Result,
  type Subject,
  type Target,
} from "./action.ts";
import {
  boundaryActions,
  describeHolder,
  findBoundary,
  named,
  newHolder,
  requireWithoutPolicies,
  updateAction,
} from "./entities.ts";
import {
  absent,
  alreadyExists,
  conflict,
  page,
  requireNamed,
  requireNew,
  underPath,
} from "./results.ts";
import { type Input, invalid } from "./input.ts";

type KeyOrAccount = AccessKey & Pick<ServiceAccount, "expiresMs">;

/** The user in `UserName`. For the authorization, that parameter defaults to the caller. */
export const USER: Subject<User> = {
  ...named("User"),
  resourceOf: (call) =>
    named("User", call.caller.identity?.name ?? call.caller.accessKeyId).resourceOf(call),
};

/** The owner of the access key in `AccessKeyId`. */
const KEY_OWNER: Target = {
  resourceOf: (call) => arnOf("user", findOwned(call)?.user ?? { path: "/", name: "" }),
};

/** Matches the operations of STS. */
const STS_OPERATION = /^(?:AssumeRole|Get(?:\w+Token|CallerIdentity|AccessKeyInfo)$)/;

export const USER_ACTIONS = {
  ...actionsAt(KEY_OWNER, {
    // As on AWS, an access key without a known use has no date, and "N/A" in the other members.
    GetAccessKeyLastUsed(call) {
      const { user, key } = findOwned(call) ?? absent("The access key");
      const use = call.findKeyUse?.(key);
      const AccessKeyLastUsed = {
        ...describeUse(key, call),
        ServiceName: use === undefined ? "N/A" : serviceOf(use.operation),
        Region: use === undefined ? "N/A" : call.region,
      };
      return { UserName: user.name, AccessKeyLastUsed };
    },
  }),
  ...actionsAt({ resourceOf: () => arnOf("user", { path: "/", name: "" }) }, {
    // `WithDisabled` is an extension that the console sends.
    ListUsers({ input, identities }) {
      const describe = input.has("WithDisabled") ? describeWithState : describeUser;
      return page(input, "Users", underPath(input, identities.users).map(describe));
    },
  }),
  ...actionsAt(USER, {
    CreateUser(call) {
      const { input, identities, isConfigured } = call;
      const name = input.requireName("UserName");
      requireNew(identities.users, name);
      if (isConfigured(name)) {
        throw alreadyExists(`${name} is an access key of the server's configuration.`);
      }
      const holder = newHolder("User", name, call);
      const user = { ...holder, tags: input.tags(), boundary: findBoundary(call), keys: [] };
      identities.users.push(user);
      return { User: describeUser(user) };
    },
    // Also describes configured credentials, because people run this to check their identity.
    GetUser(call) {
      const { input, caller: { identity, accessKeyId } } = call;
      if (input.has("UserName") || identity?.kind === "user") {
        return { User: describeUser(findUser(call)) };
      }
      const name = identity?.name ?? accessKeyId;
      const Arn = identity?.kind === "role"
        ? arnOf("user", { path: "/", name })
        : callerArn(call.caller);
      return { User: { Path: "/", UserName: name, UserId: name, Arn, CreateDate: new Date(0) } };
    },
    UpdateAccessKey(call) {
      const status = call.input.requireString("Status");
      if (status !== "Active" && status !== "Inactive") {
        throw invalid("Status must be Active or Inactive.");
      }
      const key = findKey(findUser(call), call);
      if (status === "Active" && call.nowMs >= (key.expiresMs ?? Infinity)) {
        const advice = "Extend it with mc admin accesskey edit.";
        throw invalid(`The service account ${key.id} has expired. ${advice}`);
      }
      key.isActive = status === "Active";
      key.isSuspended = undefined;
    },
  }),
  ...actionsOn(USER, {
    DeleteUser(user, { identities }) {
      if (user.keys.length > 0) {
        throw conflict("Cannot delete entity, must delete access keys first.");
      }
      requireWithoutPolicies(user);
      if (identities.groups.some(({ members }) => members.includes(user.id))) {
        throw conflict("Cannot delete entity, must remove users from group first.");
      }
      removeUser(identities, user);
    },
  }),
  ...updateAction("User", USER),
  ...boundaryActions("User", USER),
  ...actionsOn({ ...USER, require: findUser }, {
    // No other response ever contains the secret key. The parameters `AccessKeyId` and
    // `SecretAccessKey` are extensions that let the caller choose the credentials.
    CreateAccessKey(user, { input, identities, random, nowMs, sealSecret, isConfigured }) {
      const id = input.get("AccessKeyId") ?? newId("AKIA", random);
      const secretKey = input.get("SecretAccessKey") ?? newSecret(random);
      if (!isAccessKey(id)) throw invalid(`The access key must ${ACCESS_KEY_RULE}.`);
      if (!isSecretKey(secretKey)) throw invalid(`The secret key must ${SECRET_KEY_RULE}.`);
      if (isConfigured(id)) throw keyTaken(id);
      requireRoomForKey(user);
      // A generated access key has 80 random bits, so it need not be compared with all the others.
      if (input.has("AccessKeyId") && isKeyTaken(identities, id)) throw keyTaken(id);
      const key = { id, createdMs: nowMs, isActive: true, secret: sealSecret(secretKey, id) };
      addKey(identities, user, key);
      return { AccessKey: describeKey(user, key, nowMs, secretKey) };
    },
    ListAccessKeys: (user, call) =>
      page(
        call.input,
        "AccessKeyMetadata",
        listKeys(user, call).map((key) => ({
          ...describeKey(user, key, call.nowMs),
          ...describeUse(key, call),
          ...!user.keys.includes(key) && describeAccount(user, key, call.nowMs),
        })),
      ),
    DeleteAccessKey(user, call) {
      const { identities } = call;
      const key = findKey(user, call);
      identities.serviceAccounts &&= identities.serviceAccounts.filter((other) => other !== key);
      removeKeys(identities, user, (other) => other === key);
    },
  }),
};

export function describeUser(user: User): Result {
  return describeHolder("User", user);
}

function describeWithState(user: User): Result {
  return { ...describeUser(user), IsDisabled: isDisabled(user) };
}

/** Returns whether the result has the times of use. AWS's own list of access keys has none. */
export function showsKeyUses(name: string, input: Input): boolean {
  return name === "GetAccessKeyLastUsed" ||
    (name === "ListAccessKeys" && input.has("WithServiceAccounts"));
}

/** Omits an unknown time. `LastWriteDate` is an extension. */
function describeUse(key: AccessKey, { findKeyUse }: ActionCall): Result {
  const { usedMs, wroteMs } = findKeyUse?.(key) ?? {};
  const dateOf = (ms: number | undefined) => ms === undefined ? undefined : new Date(ms);
  return { LastUsedDate: dateOf(usedMs), LastWriteDate: dateOf(wroteMs) };
}

function serviceOf(operation = ""): "iam" | "sts" | "s3" {
  if (STS_OPERATION.test(operation)) return "sts";
  return IAM_ACTION_NAMES.includes(operation) ? "iam" : "s3";
}

/** Finds the access key or service account in `AccessKeyId`, with its user. */
function findOwned(
  { input, identities }: Pick<ActionCall, "input" | "identities">,
): { readonly user: User; readonly key: AccessKey } | undefined {
  const wanted = input.requireString("AccessKeyId");
  const isWanted = ({ id }: AccessKey): boolean => id === wanted;
  const account = identities.serviceAccounts?.find(isWanted);
  const user = identities.users.find(({ id, keys }) =>
    keys.some(isWanted) || (account?.parent.kind === "user" && account.parent.id === id)
  );
  const key = account ?? user?.keys.find(isWanted);
  return user && key && { user, key };
}

/** A service account also counts as inactive if it has expired, or while its user is disabled. */
function describeKey(
  user: User,
  key: KeyOrAccount,
  nowMs: number,
  secretKey?: string,
): Result {
  const isActive = key.isActive && nowMs < (key.expiresMs ?? Infinity) && !isDisabled(user);
  return {
    UserName: user.name,
    AccessKeyId: key.id,
    Status: isActive ? "Active" : "Inactive",
    SecretAccessKey: secretKey,
    CreateDate: new Date(key.createdMs),
  };
}

/** `IsSuspended` means that the account resumes as soon as its user has an active access key. */
function describeAccount(user: User, account: KeyOrAccount, nowMs: number): Result {
  const waits = account.isSuspended === true || (account.isActive && isDisabled(user));
  const { expiresMs } = account;
  const isExpired = nowMs >= (expiresMs ?? Infinity);
  return {
    IsServiceAccount: true,
    IsSuspended: waits && !isExpired,
    ...(expiresMs !== undefined && { Expiration: new Date(expiresMs), IsExpired: isExpired }),
  };
}

/**
 * Returns the access keys that a call applies to. Rotation scripts delete every listed access key,
 * so service accounts count only with an extension that `zs3 key` and the console send.
 */
function listKeys(user: User, { input, identities }: ActionCall): readonly KeyOrAccount[] {
  return input.has("WithServiceAccounts") ? keysOf(identities, user) : user.keys;
}

function findKey(user: User, call: ActionCall): KeyOrAccount {
  const wanted = call.input.requireString("AccessKeyId");
  return listKeys(user, call).find(({ id }) => id === wanted) ?? absent(`The access key ${wanted}`);
}

/** Returns the user in `UserName`, which defaults to the caller. Throws NoSuchEntity. */
function findUser({ input, identities, caller: { identity } }: ActionCall): User {
  if (input.has("UserName") || identity?.kind !== "user") {
    return requireNamed(identities.users, input, "UserName");
  }
  return identities.users.find(({ id }) => id === identity.id) ?? absent(identity.name);
}

/** Operations on AWS features that zs3 lacks. Terraform calls them before it deletes a user. */
export const STUB_ACTIONS = {
  ...actionsAt(USER, {
    ListMFADevices: emptyList("MFADevices"),
    ListVirtualMFADevices: emptyList("VirtualMFADevices"),
    ListSSHPublicKeys: emptyList("SSHPublicKeys"),
    ListSigningCertificates: emptyList("Certificates"),
    ListServiceSpecificCredentials: emptyList("ServiceSpecificCredentials"),
    ListAccountAliases: emptyList("AccountAliases"),
    GetLoginProfile: () => absent("A login profile"),
  }),
  DeleteLoginProfile: { ...USER, isChange: false, run: () => absent("A login profile") },
};

/** Defines an operation that returns an empty list, whichever filters it is given. */
export function emptyList(name: string): (call: ActionCall) => Result {
  return ({ input }) => {
    input.ignore("UserName", "RoleName", "AllUsers", "AssignmentStatus", "ServiceName");
    return page(input, name, []);
  };
}
