/**
 * Reads MinIO's users, groups, policies and service accounts. The files are defined in MinIO's
 * cmd/iam-object-store.go.
 */

import { isName } from "../../../api/access/identities/names.ts";
import type { PolicyText, ServiceAccount } from "../../../api/access/identities/identities.ts";
import { CANNED_POLICIES, fromMinio } from "../../../api/access/named_policies.ts";
import { messageOf, S3Error } from "../../../base/errors.ts";
import { decodeUtf8 } from "../../../base/text.ts";
import type { Account } from "../../../jobs/account.ts";
import { MissingKey } from "../../../copies/minio_drives/kms.ts";
import type { Layout } from "../../../copies/minio_drives/layout.ts";
import { findSystemJson, type Secrets } from "../../../copies/minio_drives/system_json.ts";
import { asList, type Fields, isFields } from "../../../copies/minio_drives/xl_meta.ts";

export interface MinioKey {
  readonly id: string;
  readonly secret: string;
  readonly isActive: boolean;
}

export interface MinioHolder {
  readonly name: string;
  /** The names of the attached policies. */
  readonly policies: readonly string[];
}

interface MinioUser extends MinioHolder {
  readonly key: MinioKey;
  /** Whether the import disables the user, in which case the user is in the account already. */
  readonly isLockedOut?: true;
}

interface MinioGroup extends MinioHolder {
  readonly members: readonly string[];
  readonly isDisabled: boolean;
}

interface MinioAccount
  extends MinioKey, Pick<ServiceAccount, "policy" | "name" | "description" | "expiresMs"> {
  /** The name of a user, or the access key of an administrator. */
  readonly parent: string;
}

export interface MinioUsers {
  /** The names of the entries that could not be read. */
  readonly skipped: ReadonlySet<string>;
  readonly users: readonly MinioUser[];
  readonly groups: readonly MinioGroup[];
  readonly accounts: readonly MinioAccount[];
  readonly policies: ReadonlyMap<string, PolicyText>;
  /** The number of temporary credentials, which are not imported. */
  readonly sessionCount: number;
}

const IAM = "config/iam";

/** Reads MinIO's IAM data, and enters each item that cannot be imported in the account. */
export async function readUsers(
  layout: Layout,
  secrets: Secrets,
  account: Pick<Account, "add">,
): Promise<MinioUsers> {
  return await new UserReader(layout, secrets, account).read();
}

class UserReader {
  readonly #layout: Layout;
  readonly #secrets: Secrets;
  readonly #account: Pick<Account, "add">;
  /** The paths of the files that have not been read yet, relative to the IAM directory. */
  readonly #unread = new Set<string>();
  readonly #skipped = new Set<string>();
  readonly #policies = new Map<string, PolicyText>();
  /** The policies that are stored but cannot be imported. Some may replace a canned policy. */
  readonly #lostPolicies = new Set<string>();
  /** The reason why it is unknown which policies any user has. */
  #doubt: string | undefined;

  constructor(layout: Layout, secrets: Secrets, account: Pick<Account, "add">) {
    this.#layout = layout;
    this.#secrets = secrets;
    this.#account = account;
  }

  async read(): Promise<MinioUsers> {
    const paths = await Array.fromAsync(this.#layout.keys(`.minio.sys/${IAM}`, (path, reason) => {
      this.#account.add("leftOut", `${IAM}/${path}`, reason);
      this.#doubt = `${IAM}/${path} cannot be read`;
    }));
    for (const path of paths.sort()) this.#unread.add(path);
    for await (const [name, file] of this.#entries("policies", "policy.json", "policy")) {
      const policy = file &&
        this.#translate(`policy ${name}`, () => JSON.stringify(file["Policy"] ?? file));
      if (policy) this.#policies.set(name, policy);
      else this.#lostPolicies.add(name);
    }
    const groups: MinioGroup[] = [];
    for await (const [name, file] of this.#entries("groups", "members.json", "group")) {
      const policies = await this.#attached("groups", name);
      if (file === undefined) this.#doubt = `the group ${name} is not imported`;
      else {
        const members = asList(file["members"]).map(String);
        groups.push({ name, members, isDisabled: file["status"] === "disabled", policies });
      }
    }
    const users: MinioUser[] = [];
    for await (const [name, file] of this.#entries("users", "identity.json", "user")) {
      const policies = await this.#attached("users", name);
      if (file !== undefined) users.push({ name, key: keyOf(file), policies });
    }
    const accounts: MinioAccount[] = [];
    const accountFiles = this.#entries("service-accounts", "identity.json", "access key");
    for await (const [id, file] of accountFiles) {
      if (file !== undefined) accounts.push(...this.#readAccount(`access key ${id}`, file, users));
    }
    const safe = users.map((user) => this.#withSafeKey(user, groups));
    const sessionCount = await this.#reportUnread();
    const policies = this.#policies;
    const skipped = this.#skipped;
    return { users: safe, groups, accounts, policies, skipped, sessionCount };
  }

  /**
   * Yields the name and the parsed file of each entry, in name order. The file is undefined if the
   * entry cannot be imported. A name may contain slashes, so it can span several directories.
   */
  async *#entries(
    folder: string,
    file: string,
    what: string,
  ): AsyncGenerator<[string, Fields | undefined]> {
    for (const path of this.#unread) {
      if (!path.startsWith(`${folder}/`) || !path.endsWith(`/${file}`)) continue;
      const name = path.slice(folder.length + 1, -file.length - 1);
      const fields = await this.#readJson(path, `${what} ${name}`);
      if (fields === undefined) continue;
      if (fields === "unreadable") this.#skipped.add(name);
      else if (!isName(name)) this.#leaveOut(`${what} ${name}`, "its name is invalid in zs3");
      yield [name, fields === "unreadable" || !isName(name) ? undefined : fields];
    }
  }

  async #readJson(path: string, subject: string): Promise<Fields | undefined | "unreadable"> {
    this.#unread.delete(path);
    try {
      return await findSystemJson(this.#layout, `${IAM}/${path}`, this.#secrets);
    } catch (error) {
      const outcome = error instanceof MissingKey ? "leftOut" : "failed";
      this.#account.add(outcome, `${subject} is not imported`, messageOf(error));
      return "unreadable";
    }
  }

  #leaveOut(subject: string, reason: string): void {
    this.#account.add("leftOut", `${subject} is not imported`, reason);
  }

  /**
   * Reports the remaining files, such as the policy lists of an identity provider's groups. Returns
   * the number of temporary credentials, whose policy lists are in `sts-users`.
   */
  async #reportUnread(): Promise<number> {
    const sessionCount = [...this.#unread].filter((path) => path.startsWith("sts/")).length;
    for (const path of this.#unread) {
      if (/^(?:format\.json$|sts\/|policydb\/sts-users\/)|\/$/.test(path)) continue;
      // A drive that was offline may still have a file that MinIO has deleted.
      if (typeof await this.#readJson(path, `${IAM}/${path}`) !== "object") continue;
      this.#leaveOut(`${IAM}/${path}`, "it belongs to none of MinIO's own users and groups");
    }
    return sessionCount;
  }

  async #attached(kind: "users" | "groups", name: string): Promise<readonly string[]> {
    const subject = `the policy list of ${name}`;
    const file = await this.#readJson(`policydb/${kind}/${name}.json`, subject);
    // The placeholder is not a valid name, so the affected users are disabled.
    if (file === "unreadable") return [" (unknown)"];
    return String(file?.["policy"] ?? "").split(",").filter((policy) => policy.trim() !== "");
  }

  /** Returns undefined if there is no policy, and null if it cannot be imported. */
  #translate(subject: string, find: () => string | undefined): PolicyText | undefined | null {
    try {
      const source = find();
      return source === undefined ? undefined : fromMinio(source);
    } catch (error) {
      // The message of another error could quote a token.
      this.#leaveOut(subject, error instanceof S3Error ? error.message : "its policy is damaged");
      return null;
    }
  }

  /** Returns the service account, or nothing if it cannot be imported. */
  #readAccount(subject: string, file: Fields, users: readonly MinioUser[]): MinioAccount[] {
    const { parentUser, sessionToken, expiration, name, comment, ...others } = credentialsOf(file);
    const description = others["description"] || comment;
    const parent = String(parentUser);
    const isKnown = users.some((user) => user.name === parent) ||
      this.#secrets.keyPairs.some((pair) => pair.role === "admin" && pair.accessKeyId === parent);
    if (!isKnown) {
      this.#leaveOut(
        subject,
        `it belongs to ${parent}. If that is the administrator, import with MINIO_ROOT_USER and MINIO_ROOT_PASSWORD`,
      );
      return [];
    }
    const policy = this.#translate(subject, () => findEmbeddedPolicy(String(sessionToken)));
    if (policy === null) return [];
    const expiresMs = Date.parse(String(expiration));
    return [{
      ...keyOf(file),
      parent,
      policy,
      name: name ? String(name) : undefined,
      description: description ? String(description) : undefined,
      expiresMs: expiresMs > 0 ? expiresMs : undefined,
    }];
  }

  /** Disables the user if one of its policies may be missing, because it might contain a Deny. */
  #withSafeKey(user: MinioUser, groups: readonly MinioGroup[]): MinioUser {
    const own = groups.filter(({ members }) => members.includes(user.name));
    const missing = [user, ...own].flatMap(({ policies }) => policies).find((name) =>
      this.#lostPolicies.has(name) || !(this.#policies.has(name) || CANNED_POLICIES.has(name))
    );
    if (missing === undefined && this.#doubt === undefined) return user;
    const subject = missing === undefined
      ? `user ${user.name} may lack a policy, because ${this.#doubt}`
      : `user ${user.name} has the policy ${missing.trim()}, which is missing`;
    this.#account.add("leftOut", subject, "its access keys are disabled");
    return { ...user, isLockedOut: true, key: { ...user.key, isActive: false } };
  }
}

function credentialsOf(file: Fields): Fields {
  return isFields(file["credentials"]) ? file["credentials"] : {};
}

function keyOf(file: Fields): MinioKey {
  const { accessKey, secretKey, status } = credentialsOf(file);
  return { id: String(accessKey), secret: String(secretKey), isActive: status !== "off" };
}

/**
 * Returns the policy in a service account's JSON Web Token, or undefined if the account inherits
 * all permissions. The signature is not verified, because the token comes from MinIO's own files.
 */
function findEmbeddedPolicy(token: string): string | undefined {
  const [, payload = ""] = token.split(".");
  const bytes = Uint8Array.fromBase64(payload, { alphabet: "base64url" });
  const { sessionPolicy } = bytes.length === 0 ? {} as Fields : JSON.parse(decodeUtf8(bytes));
  if (typeof sessionPolicy !== "string") return undefined;
  const source = decodeUtf8(Uint8Array.fromBase64(sessionPolicy));
  // MinIO stores a blank document after a policy has been removed from an account.
  const { Version, Statement } = JSON.parse(source) ?? {};
  return Version || Statement ? source : undefined;
}
