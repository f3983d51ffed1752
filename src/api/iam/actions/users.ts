/** Operations on users and their access keys. */

import { S3Error } from "../../../base/errors.ts";
import {
  isKeyTaken,
  keyTaken,
  newEntity,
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
import { arnOf, callerArn, removeUser, type User } from "../../access/identities/identities.ts";
import {
  type ActionCall,
  type Actions,
  change,
  read,
  type ResourceOf,
  type Result,
} from "./action.ts";
import { boundaryActions, describeBoundary, findBoundary } from "./boundaries.ts";
import {
  absent,
  conflict,
  describeEntity,
  describeTags,
  namedResource,
  page,
  requireNamed,
  requireNew,
  underPath,
  updatedResource,
} from "./entities.ts";
import { type Input, invalid, pathOf, requireName, requireString, tagsOf } from "./input.ts";

/** Returns the ARN of the user in `UserName`, which defaults to the caller. */
export const userResource: ResourceOf = (call) =>
  namedResource("User", call.caller.identity?.name ?? call.caller.accessKeyId)(call);

const allUsersResource: ResourceOf = () => arnOf("user", { path: "/", name: "" });

export const USER_ACTIONS: Actions = {
  CreateUser: change(userResource, createUser),
  GetUser: read(userResource, getUser),
  ListUsers: read(allUsersResource, listUsers),
  UpdateUser: { ...change(userResource, updateUser), nextResourceOf: updatedResource("User") },
  DeleteUser: change(userResource, deleteUser),
  ...boundaryActions("User", userResource),
  CreateAccessKey: change(userResource, createAccessKey),
  ListAccessKeys: read(userResource, listAccessKeys),
  UpdateAccessKey: change(userResource, updateAccessKey),
  DeleteAccessKey: change(userResource, deleteAccessKey),
};

export function describeUser(user: User): Result {
  return {
    ...describeEntity("User", user),
    PermissionsBoundary: describeBoundary(user),
    Tags: describeTags(user.tags),
  };
}

function createUser(call: ActionCall): Result {
  const { input, identities, nowMs, random, isConfigured } = call;
  const name = requireName(input, "UserName");
  requireNew(identities.users, name);
  if (isConfigured(name)) {
    throw new S3Error("EntityAlreadyExists", {
      message: `${name} is an access key of the server's configuration.`,
    });
  }
  const user: User = {
    ...newEntity({ random, nowMs }, "AIDA", name),
    path: pathOf(input),
    tags: tagsOf(input),
    inline: [],
    attached: [],
    boundary: findBoundary(call),
    keys: [],
  };
  identities.users.push(user);
  return { User: describeUser(user) };
}

/**
 * Describes the user in `UserName`, which defaults to the caller. This also works with configured
 * credentials, because people run `aws iam get-user` to check their identity.
 */
function getUser(call: ActionCall): Result {
  const { input, caller: { identity, accessKeyId } } = call;
  if (input.has("UserName") || identity?.kind === "user") {
    return { User: describeUser(findUser(call)) };
  }
  const name = identity?.name ?? accessKeyId;
  const Arn = identity?.kind === "role"
    ? arnOf("user", { path: "/", name })
    : callerArn(call.caller);
  return { User: { Path: "/", UserName: name, UserId: name, Arn, CreateDate: new Date(0) } };
}

function listUsers({ input, identities }: ActionCall): Result {
  return page(input, "Users", underPath(input, identities.users).map(describeUser));
}

function updateUser({ input, identities, isConfigured }: ActionCall): void {
  const user = requireNamed(identities.users, input, "UserName");
  if (input.has("NewUserName")) {
    const name = requireName(input, "NewUserName");
    requireNew(identities.users.filter((other) => other !== user), name);
    if (isConfigured(name)) throw invalid(`${name} is an access key of the configuration.`);
    user.name = name;
  }
  if (input.has("NewPath")) user.path = pathOf(input, "NewPath");
}

function deleteUser({ input, identities }: ActionCall): void {
  const user = requireNamed(identities.users, input, "UserName");
  if (user.keys.length > 0) throw conflict("Cannot delete entity, must delete access keys first.");
  requireWithoutPolicies(user);
  if (identities.groups.some(({ members }) => members.includes(user.id))) {
    throw conflict("Cannot delete entity, must remove users from group first.");
  }
  removeUser(identities, user);
}

/** Throws DeleteConflict if the entity still has attached or inline policies. */
export function requireWithoutPolicies({ attached, inline }: Pick<User, "attached" | "inline">) {
  if (attached.length > 0) throw conflict("Cannot delete entity, must detach all policies first.");
  if (inline.length > 0) throw conflict("Cannot delete entity, must delete policies first.");
}

/**
 * Creates an access key. No other response ever contains the secret key. The parameters
 * `AccessKeyId` and `SecretAccessKey` are extensions that let the caller choose the credentials.
 */
function createAccessKey(call: ActionCall): Result {
  const { input, identities, random, nowMs, sealSecret, isConfigured } = call;
  const user = findUser(call);
  const id = input.get("AccessKeyId") ?? newId("AKIA", random);
  const secretKey = input.get("SecretAccessKey") ?? newSecret(random);
  if (!isAccessKey(id)) throw invalid(`The access key must ${ACCESS_KEY_RULE}.`);
  if (!isSecretKey(secretKey)) throw invalid(`The secret key must ${SECRET_KEY_RULE}.`);
  if (isConfigured(id)) throw keyTaken(id);
  requireRoomForKey(user);
  // A generated access key has 80 random bits, so it need not be compared with those of all users.
  if (input.has("AccessKeyId") && isKeyTaken(identities, id)) throw keyTaken(id);
  user.keys.push({ id, createdMs: nowMs, isActive: true, secret: sealSecret(secretKey, id) });
  return {
    AccessKey: {
      UserName: user.name,
      AccessKeyId: id,
      Status: "Active",
      SecretAccessKey: secretKey,
      CreateDate: new Date(nowMs),
    },
  };
}

function listAccessKeys(call: ActionCall): Result {
  const { name, keys } = findUser(call);
  const described = keys.map(({ id, isActive, createdMs }) => ({
    UserName: name,
    AccessKeyId: id,
    Status: isActive ? "Active" : "Inactive",
    CreateDate: new Date(createdMs),
  }));
  return page(call.input, "AccessKeyMetadata", described);
}

function updateAccessKey(call: ActionCall): void {
  const status = requireString(call.input, "Status");
  if (status !== "Active" && status !== "Inactive") {
    throw invalid("Status must be Active or Inactive.");
  }
  const key = findKey(findUser(call), call.input);
  key.isActive = status === "Active";
  key.isSuspended = undefined;
}

function deleteAccessKey(call: ActionCall): void {
  const user = findUser(call);
  const key = findKey(user, call.input);
  user.keys = user.keys.filter((other) => other !== key);
}

function findKey({ keys }: User, input: Input): User["keys"][number] {
  const wanted = requireString(input, "AccessKeyId");
  return keys.find(({ id }) => id === wanted) ?? absent(`The access key ${wanted}`);
}

/** Returns the user in `UserName`, which defaults to the caller. Throws NoSuchEntity. */
function findUser({ input, identities, caller }: ActionCall): User {
  const { identity } = caller;
  if (input.has("UserName") || identity?.kind !== "user") {
    return requireNamed(identities.users, input, "UserName");
  }
  return identities.users.find(({ id }) => id === identity.id) ?? absent(identity.name);
}

/**
 * List operations for AWS features that zs3 lacks. They return empty lists, because Terraform calls
 * them before it deletes a user.
 */
const EMPTY_LISTS = {
  ListMFADevices: "MFADevices",
  ListVirtualMFADevices: "VirtualMFADevices",
  ListSSHPublicKeys: "SSHPublicKeys",
  ListSigningCertificates: "Certificates",
  ListServiceSpecificCredentials: "ServiceSpecificCredentials",
  ListAccountAliases: "AccountAliases",
};

export const STUB_ACTIONS: Actions = {
  ...Object.fromEntries(
    Object.entries(EMPTY_LISTS)
      .map(([name, list]) => [name, read(userResource, emptyList(list))]),
  ),
  GetLoginProfile: read(userResource, () => absent("A login profile")),
  DeleteLoginProfile: read(userResource, () => absent("A login profile")),
};

/** Defines an operation that returns an empty list, whichever filters it is given. */
export function emptyList(name: string): (call: ActionCall) => Result {
  return ({ input }) => {
    input.ignore("UserName", "RoleName", "AllUsers", "AssignmentStatus", "ServiceName");
    return page(input, name, []);
  };
}
