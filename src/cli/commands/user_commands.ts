/**
 * `zs3 user`, `zs3 key` and `zs3 policy`: manage the users of a running server through its IAM API.
 */

import { promptSecret } from "@std/cli/prompt-secret";
import { eachLimited } from "../../base/async/concurrency.ts";
import { quoteForShell, shell } from "../../base/shell.ts";
import type { Config } from "../../server/config/config.ts";
import { LIST_ADVICE } from "../../server/config/member_folders.ts";
import { parseXml, type XmlElement } from "../../api/protocol/xml_reader.ts";
import { alignColumns, oneLine } from "../../base/one_line.ts";
import { StartError, systemReason } from "../../base/start_error.ts";
import { CANNED_POLICIES, fromMinio } from "../../api/access/named_policies.ts";
import {
  addMember,
  ALL_KEYS,
  findMemberFolders,
  MEMBER_POLICY,
  type MemberFolder,
  memberPolicy,
  pathOfFolder,
} from "../../api/access/member_users.ts";
import {
  describeTypos,
  findMisspelledRestriction,
} from "../../api/access/actions/unknown_actions.ts";
import { canonicalQueryText } from "../../api/auth/uri_encoding.ts";
import { callAdminEndpoint, callIamAction, readFromS3 } from "./admin_client.ts";
import { listMemberCaveats } from "./member_caveats.ts";
import { dropLineEnd, readTextFile } from "../../base/text.ts";
import { JsonError, parseJsonText } from "../../base/json_syntax.ts";
import type { Print, Transfer } from "../print.ts";

/** The rows of a command's result, printed in a table or as JSON. All rows have the same fields. */
type Rows = readonly Readonly<Record<string, string>>[];
type Ask = (action: string, parameters?: Record<string, string>) => Promise<XmlElement>;
type Command = (ask: Ask, ...operands: string[]) => Promise<Rows | string>;

const LIST_CONCURRENCY = 8; // the users whose access keys are requested concurrently
const CANNED_DESCRIPTION = "Canned policy of MinIO";

const COMMANDS = {
  user: {
    list: listUsers,
    add: addUser,
    password: setPassword,
    renew: renewMember,
    remove: removeUser,
  },
  key: {
    list: (ask, user = "") => user === "" ? listAllKeys(ask) : listKeys(ask, user),
    add: addKey,
    disable: setKeyStatus("Inactive"),
    enable: setKeyStatus("Active"),
    remove: removeKey,
  },
  policy: {
    list: listPolicies,
    show: showPolicy,
    put: putPolicy,
    remove: removePolicy,
    attach: attachPolicy,
    detach: detachPolicy,
  },
} as const satisfies Record<string, Readonly<Record<string, Command>>>;

/** Runs the action that `config.operands` names. Throws StartError if the action fails. */
export async function runUserCommand(
  noun: keyof typeof COMMANDS,
  { config, log, print }: Transfer,
): Promise<void> {
  const [action = "", first = "", second = "", third = ""] = config.operands;
  const commands: Readonly<Record<string, Command>> = COMMANDS[noun];
  const ask: Ask = async (name, parameters = {}) => {
    const text = await callIamAction(config, name, parameters);
    for (const warning of describeTypos(parameters["PolicyDocument"] ?? "")) {
      log.notice(oneLine(warning));
    }
    return parseXml(new TextEncoder().encode(text), `${name}Response`);
  };
  if (config.memberFolders.length > 0) return await createMember(ask, first, config, print);
  const answer = await commands[action]?.(ask, first, second, third) ?? [];
  if (typeof answer === "string") print(answer);
  else if (config.check.isJson) print(JSON.stringify(answer));
  else if (answer.length === 0) print(`there is no ${noun}`);
  else {
    const names = Object.keys(answer[0] ?? {});
    const rows = answer.map((row) => Object.values(row).map(oneLine));
    for (const line of alignColumns([names, ...rows])) print(line);
  }
}

async function listUsers(ask: Ask): Promise<Rows> {
  const details = await ask("GetAccountAuthorizationDetails", { "Filter.member.1": "User" });
  return itemsOf(details, "UserDetailList").map((user) => ({
    user: textOf(user, "UserName"),
    created: textOf(user, "CreateDate"),
    groups: itemsOf(user, "GroupList").map(({ text }) => quoteForShell(text)).join(" "),
    policies: [
      ...itemsOf(user, "UserPolicyList"),
      ...itemsOf(user, "AttachedManagedPolicies"),
    ].map((policy) => quoteForShell(textOf(policy, "PolicyName"))).join(" "),
  }));
}

async function addUser(ask: Ask, UserName: string): Promise<string> {
  await ask("CreateUser", { UserName });
  return `created user ${UserName} without any access. ` +
    shell`\`zs3 key add ${UserName}\` creates an access ` +
    shell`key, and \`zs3 policy attach POLICY ${UserName}\` grants permissions. To create a user with ` +
    "both for some folders, use `zs3 user add NAME --can-write=BUCKET/FOLDER`";
}

/** Creates a user with an access key and a policy for the folders of the flags. */
async function createMember(ask: Ask, user: string, config: Config, print: Print): Promise<void> {
  const rows: string[][] = [];
  for (const folder of config.memberFolders) {
    const isNew = await isEmpty(config, folder);
    await checkFolder(config, folder, isNew);
    const note = isNew ? " (empty or not created yet)" : "";
    rows.push([folder.isWritable ? "can write" : "can read", oneLine(pathOfFolder(folder)) + note]);
  }
  const result = await addMember(ask, user, config.memberFolders).catch(async (cause) => {
    // An access key that belongs to another user gets the same status.
    const isConflict = cause instanceof StartError && cause.cause === 409;
    const existing = isConflict && await ask("GetUser", { UserName: user }).catch(() => undefined);
    if (!existing) throw cause;
    const advice = "To change the user's folders, open Users in the console. To start over with " +
      shell`new credentials, run \`zs3 user remove ${user}\` first`;
    throw new StartError(`the user ${user} already exists, and was not changed. ${advice}`, {
      cause,
    });
  });
  const key = textOf(result, "AccessKeyId");
  const secret = textOf(result, "SecretAccessKey");
  if (config.check.isJson) return print(JSON.stringify([{ user, key, secret }]));
  print(`created user ${user}. Save the secret key now, because it is not shown again`);
  for (const line of alignColumns([["access key", key], ["secret key", secret], ...rows])) {
    print(line);
  }
  for (const line of await listMemberCaveats(config)) print(line);
  print(shell`to choose a password instead, run \`zs3 user password ${user}\``);
}

/** Rewrites a member's policy with the permissions that a new member gets in the same folders. */
async function renewMember(ask: Ask, UserName: string): Promise<string> {
  const folders = findMemberFolders(await readInlinePolicy(ask, MEMBER_POLICY, UserName));
  if (folders === undefined) {
    throw new StartError(`the policy of ${UserName} was edited, so change it in the console`);
  }
  const PolicyDocument = memberPolicy(folders);
  await ask("PutUserPolicy", { UserName, PolicyName: MEMBER_POLICY, PolicyDocument });
  return `renewed the policy of ${UserName} for ${oneLine(folders.map(pathOfFolder).join(", "))}`;
}

/** Throws StartError if the member would not get the access that the flag seems to ask for. */
async function checkFolder(config: Config, folder: MemberFolder, isNew: boolean): Promise<void> {
  const { bucket, prefix, isWritable } = folder;
  if (isNew && /,\s/.test(prefix)) {
    const path = JSON.stringify(pathOfFolder(folder));
    throw new StartError(`the folder ${path} is empty or does not exist. ${LIST_ADVICE}`);
  }
  if (!isWritable) return;
  const path = `/_zs3/permissions?bucket=${bucket}`;
  if ((await callAdminEndpoint(config, "GET", path)).isReadOnly) {
    throw new StartError(`the bucket ${bucket} is served read-only: name it in --can-read`);
  }
}

/** Returns whether a folder has no objects. Throws StartError if its bucket does not exist. */
async function isEmpty(config: Config, { bucket, prefix }: MemberFolder): Promise<boolean> {
  const query = `list-type=2&max-keys=1&prefix=${canonicalQueryText(encodeURIComponent(prefix))}`;
  const listing = await readFromS3(config, `/${bucket}?encoding-type=url&${query}`).catch(
    (cause) => {
      const isMissing = cause instanceof StartError && cause.cause === 404;
      throw isMissing ? new StartError(`there is no bucket ${bucket}`, { cause }) : cause;
    },
  );
  return !listing.includes("<Contents>");
}

async function setPassword(ask: Ask, UserName: string): Promise<string> {
  await ask("GetUser", { UserName }); // Fails before the password is typed.
  const Password = Deno.stdin.isTerminal() ? promptPassword() : await readSecretKey();
  const result = await ask("SetPassword", { UserName, Password });
  const key = textOf(result, "AccessKeyId");
  const condition = textOf(result, "Status") === "Active"
    ? ""
    : shell` after \`zs3 key enable ${UserName} ${key}\``;
  const others = itemsOf(result, "OtherAccessKeys").map(({ text }) => quoteForShell(text))
    .join(", ");
  const remaining = others && `\nthese access keys of ${UserName} remain: ${others}. ` +
      shell`If you do not know one, run \`zs3 key remove ${UserName} KEY\``;
  return `set the password of ${UserName}, who can sign in as ${key}${condition}. The user's ` +
    `sessions have ended, and apps that use this access key need the new password${remaining}`;
}

function promptPassword(): string {
  const password = promptSecret("New password:");
  if (password && password === promptSecret("Repeat it:")) return password;
  throw new StartError("the two passwords are empty or differ, so nothing was changed");
}

/** Removes a user along with its access keys, policies and group memberships. */
async function removeUser(ask: Ask, UserName: string): Promise<string> {
  const own = { UserName, ...ALL_KEYS };
  const each = async (list: string, name: string, action: string, field: string) => {
    for (const item of itemsOf(await ask(list, own), name)) {
      await ask(action, { ...own, [field]: textOf(item, field) });
    }
  };
  await each("ListAccessKeys", "AccessKeyMetadata", "DeleteAccessKey", "AccessKeyId");
  await each("ListAttachedUserPolicies", "AttachedPolicies", "DetachUserPolicy", "PolicyArn");
  await each("ListGroupsForUser", "Groups", "RemoveUserFromGroup", "GroupName");
  for (const { text } of itemsOf(await ask("ListUserPolicies", own), "PolicyNames")) {
    await ask("DeleteUserPolicy", { ...own, PolicyName: text });
  }
  await ask("DeleteUser", own);
  return `removed user ${UserName} and its access keys`;
}

async function listKeys(ask: Ask, UserName: string): Promise<Rows> {
  const keys = await ask("ListAccessKeys", { UserName, ...ALL_KEYS });
  return itemsOf(keys, "AccessKeyMetadata").map((key) => ({
    key: textOf(key, "AccessKeyId"),
    status: textOf(key, "Status"),
    created: textOf(key, "CreateDate"),
    lastUse: textOf(key, "LastUsedDate") || "unknown",
    lastWrite: textOf(key, "LastWriteDate") || "unknown",
  }));
}

/** Lists the access keys of all users by their last write, beginning with the unknown ones. */
async function listAllKeys(ask: Ask): Promise<Rows> {
  const users = await listUsers(ask);
  const keys = new Map<string, Rows>();
  await eachLimited(users, LIST_CONCURRENCY, async ({ user = "" }) => {
    const rows = await listKeys(ask, user).catch((error) => {
      if (error instanceof StartError && error.cause === 404) return []; // The user was removed.
      throw error;
    });
    keys.set(user, rows.map((row) => ({ user, ...row })));
  });
  const timeOf = ({ lastWrite = "" }: Rows[number]): number => Date.parse(lastWrite) || 0;
  return users.flatMap(({ user = "" }) => keys.get(user) ?? []).sort((a, b) =>
    timeOf(a) - timeOf(b)
  );
}

/** Creates an access key. A chosen access key without a secret key takes that from stdin. */
async function addKey(ask: Ask, UserName: string, id: string, secret: string): Promise<Rows> {
  const chosen = id === ""
    ? {}
    : { AccessKeyId: id, SecretAccessKey: secret || await readSecretKey() };
  const key = await ask("CreateAccessKey", { UserName, ...chosen });
  return [{ key: textOf(key, "AccessKeyId"), secret: textOf(key, "SecretAccessKey") }];
}

async function readSecretKey(): Promise<string> {
  if (Deno.stdin.isTerminal()) {
    throw new StartError("give the secret key after the access key, or pipe it to standard input");
  }
  return dropLineEnd(await new Response(Deno.stdin.readable).text());
}

function setKeyStatus(Status: "Active" | "Inactive"): Command {
  return async (ask, UserName, AccessKeyId) => {
    await ask("UpdateAccessKey", { UserName, AccessKeyId, Status, ...ALL_KEYS });
    return `${AccessKeyId} is ${Status === "Active" ? "enabled" : "disabled"}`;
  };
}

async function removeKey(ask: Ask, UserName: string, AccessKeyId: string): Promise<string> {
  await ask("DeleteAccessKey", { UserName, AccessKeyId, ...ALL_KEYS });
  return `${AccessKeyId} is removed`;
}

/** Includes the canned policies, which IAM does not know until they are first attached. */
async function listPolicies(ask: Ask): Promise<Rows> {
  const stored = itemsOf(await ask("ListPolicies"), "Policies").map((policy) => ({
    policy: textOf(policy, "PolicyName"),
    users: textOf(policy, "AttachmentCount"),
    description: textOf(policy, "Description"),
  }));
  const canned = [...CANNED_POLICIES.keys()]
    .filter((name) => !stored.some(({ policy }) => policy === name))
    .map((policy) => ({ policy, users: "0", description: CANNED_DESCRIPTION }));
  return [...stored, ...canned];
}

/**
 * Finds a policy by name. The ARN cannot be derived, because AWS managed policies have a different
 * prefix.
 */
async function findPolicy(ask: Ask, name: string): Promise<XmlElement | undefined> {
  return itemsOf(await ask("ListPolicies"), "Policies")
    .find((policy) => textOf(policy, "PolicyName") === name);
}

async function arnOf(ask: Ask, name: string): Promise<string> {
  const policy = await findPolicy(ask, name);
  if (policy !== undefined) return textOf(policy, "Arn");
  if (CANNED_POLICIES.has(name)) throw new StartError(`the canned policy ${name} is not in use`);
  throw new StartError(`there is no policy ${name}: \`zs3 policy list\` shows all`);
}

/** Returns the document of a canned policy, unless a policy of that name is stored. */
async function findCannedDocument(ask: Ask, name: string): Promise<string | undefined> {
  const source = CANNED_POLICIES.get(name);
  return source && !await findPolicy(ask, name) ? fromMinio(source).document : undefined;
}

async function readInlinePolicy(ask: Ask, PolicyName: string, UserName: string): Promise<string> {
  const result = await ask("GetUserPolicy", { UserName, PolicyName });
  return JSON.stringify(JSON.parse(decodeURIComponent(textOf(result, "PolicyDocument"))), null, 2);
}

/** Throws StartError, with the command that shows it, if a user has this inline policy. */
async function refuseInlinePolicy(ask: Ask, name: string): Promise<void> {
  const details = await ask("GetAccountAuthorizationDetails", { "Filter.member.1": "User" });
  const owner = itemsOf(details, "UserDetailList").find((user) =>
    itemsOf(user, "UserPolicyList").some((policy) => textOf(policy, "PolicyName") === name)
  );
  if (owner === undefined) return;
  const command = shell`zs3 policy show ${name} ${textOf(owner, "UserName")}`;
  throw new StartError(`${name} is a user's own policy: name the user, as in \`${command}\``);
}

async function showPolicy(ask: Ask, name: string, user: string): Promise<string> {
  if (user !== "") return await readInlinePolicy(ask, name, user);
  const canned = await findCannedDocument(ask, name);
  if (canned !== undefined) return JSON.stringify(JSON.parse(canned), null, 2);
  if (!await findPolicy(ask, name)) await refuseInlinePolicy(ask, name);
  const PolicyArn = await arnOf(ask, name);
  const policy = await ask("GetPolicy", { PolicyArn });
  const VersionId = textOf(policy, "DefaultVersionId");
  const version = await ask("GetPolicyVersion", { PolicyArn, VersionId });
  return JSON.stringify(JSON.parse(decodeURIComponent(textOf(version, "Document"))), null, 2);
}

/**
 * Creates a policy or a new default version. At the limit of five versions, the oldest non-default
 * version is deleted first.
 */
async function putPolicy(ask: Ask, name: string, file: string): Promise<string> {
  const PolicyDocument = readPolicy(file);
  const misspelled = findMisspelledRestriction(PolicyDocument);
  if (misspelled !== undefined) throw new StartError(oneLine(`${file}: ${misspelled}`));
  const policy = await findPolicy(ask, name);
  if (policy === undefined) {
    await ask("CreatePolicy", { PolicyName: name, PolicyDocument });
    const command = shell`zs3 policy attach ${name} USER`;
    return `created policy ${name}. \`${command}\` attaches it to a user`;
  }
  const PolicyArn = textOf(policy, "Arn");
  const versions = itemsOf(await ask("ListPolicyVersions", { PolicyArn }), "Versions");
  const oldest = versions.findLast((version) => textOf(version, "IsDefaultVersion") === "false");
  if (versions.length >= 5 && oldest !== undefined) {
    await ask("DeletePolicyVersion", { PolicyArn, VersionId: textOf(oldest, "VersionId") });
  }
  await ask("CreatePolicyVersion", { PolicyArn, PolicyDocument, SetAsDefault: "true" });
  return `updated policy ${name} for all users and groups that have it`;
}

/**
 * Reads a policy file and checks its JSON syntax locally, so that an error can name the file.
 * Throws StartError.
 */
function readPolicy(file: string): string {
  try {
    const text = readTextFile(file);
    parseJsonText(text);
    return text;
  } catch (cause) {
    const message = cause instanceof JsonError
      ? `${file}:${cause.line}: ${cause.message}`
      : `the policy ${systemReason(cause)}`;
    throw new StartError(message, { cause });
  }
}

async function removePolicy(ask: Ask, name: string): Promise<string> {
  const PolicyArn = await arnOf(ask, name);
  for (const version of itemsOf(await ask("ListPolicyVersions", { PolicyArn }), "Versions")) {
    if (textOf(version, "IsDefaultVersion") === "true") continue;
    await ask("DeletePolicyVersion", { PolicyArn, VersionId: textOf(version, "VersionId") });
  }
  await ask("DeletePolicy", { PolicyArn });
  return `policy ${name} is removed`;
}

async function attachPolicy(ask: Ask, name: string, UserName: string): Promise<string> {
  const PolicyDocument = await findCannedDocument(ask, name);
  if (PolicyDocument !== undefined) {
    await ask("GetUser", { UserName }); // A misspelled user must not leave a stored policy behind.
    await ask("CreatePolicy", {
      PolicyName: name,
      PolicyDocument,
      Description: CANNED_DESCRIPTION,
    });
  }
  await ask("AttachUserPolicy", { UserName, PolicyArn: await arnOf(ask, name) });
  return `user ${UserName} has policy ${name} now`;
}

async function detachPolicy(ask: Ask, name: string, UserName: string): Promise<string> {
  await ask("DetachUserPolicy", { UserName, PolicyArn: await arnOf(ask, name) });
  return `user ${UserName} no longer has policy ${name}`;
}

/** Returns the children of the first descendant that has the given name. */
function itemsOf(element: XmlElement, name: string): readonly XmlElement[] {
  return findElement(element, name)?.children ?? [];
}

/** Returns the text of the named descendant, or "" if there is none. */
function textOf(element: XmlElement, name: string): string {
  return element.findText(name) ?? findElement(element, name)?.text ?? "";
}

function findElement(element: XmlElement, name: string): XmlElement | undefined {
  for (const child of element.children) {
    const found = child.name === name ? child : findElement(child, name);
    if (found !== undefined) return found;
  }
  return undefined;
}
