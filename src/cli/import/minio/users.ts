/**
 * Reads MinIO's users, groups, policies and service accounts. The files are defined in MinIO's
 * cmd/iam-object-store.go.
 */

import { isName } from "../../../api/access/identities/names.ts";
import type { PolicyText, ServiceAccount } from "../../../api/access/identities/identities.ts";
import { CANNED_POLICIES, fromMinio } from "../../../api/access/named_policies.ts";
import { S3Error } from "../../../base/errors.ts";
import { decodeUtf8 } from "../../../base/text.ts";
import type { Layout } from "../../../jobs/minio_drives/layout.ts";
import { findSystemJson, type Secrets } from "./system_json.ts";
import { asList, type Fields, isFields } from "../../../jobs/minio_drives/xl_meta.ts";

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
}

const IAM = "config/iam";

/** Reads MinIO's IAM data. `onNote` is called for each item that cannot be imported. */
export async function readUsers(
  layout: Layout,
  secrets: Secrets,
  onNote: (note: string) => void,
): Promise<MinioUsers> {
  return await new UserReader(layout, secrets, onNote).read();
}

class UserReader {
  readonly #layout: Layout;
  readonly #secrets: Secrets;
  readonly #onNote: (note: string) => void;
  readonly #skipped = new Set<string>();
  readonly #policies = new Map<string, PolicyText>();
  /** The policies that are stored but cannot be imported. Some may replace a canned policy. */
  readonly #lostPolicies = new Set<string>();

  constructor(layout: Layout, secrets: Secrets, onNote: (note: string) => void) {
    this.#layout = layout;
    this.#secrets = secrets;
    this.#onNote = onNote;
  }

  async read(): Promise<MinioUsers> {
    for await (const [name, file] of this.#files("policies", "policy.json", "policy")) {
      const policy = this.#translate(`policy ${name}`, JSON.stringify(file["Policy"] ?? file));
      if (policy === undefined) this.#skipped.add(name);
      else this.#policies.set(name, policy);
    }
    for (const name of this.#skipped) this.#lostPolicies.add(name);
    const groups: MinioGroup[] = [];
    for await (const [name, file] of this.#files("groups", "members.json", "group")) {
      const members = asList(file["members"]).map(String);
      const isDisabled = file["status"] === "disabled";
      groups.push({ name, members, isDisabled, policies: await this.#attached("groups", name) });
    }
    const users: MinioUser[] = [];
    for await (const [name, file] of this.#files("users", "identity.json", "user")) {
      users.push({ name, key: keyOf(file), policies: await this.#attached("users", name) });
    }
    const accounts: MinioAccount[] = [];
    for await (const [id, file] of this.#files("service-accounts", "identity.json", "access key")) {
      accounts.push(...this.#readAccount(`access key ${id}`, file, users));
    }
    const safe = users.map((user) => this.#withSafeKey(user, groups));
    return { users: safe, groups, accounts, policies: this.#policies, skipped: this.#skipped };
  }

  /** Yields the name and the parsed file of each readable entry, in name order. */
  async *#files(folder: string, file: string, what: string): AsyncGenerator<[string, Fields]> {
    for (const name of await this.#layout.listSystem(`${IAM}/${folder}`)) {
      const fields = await this.#readJson(`${folder}/${name}/${file}`, `${what} ${name}`);
      if (fields === "unreadable") this.#skipped.add(name);
      else if (fields === undefined) continue;
      else if (isName(name) || folder === "service-accounts") yield [name, fields];
      else this.#onNote(`${what} ${name} is not imported: its name is invalid in zs3`);
    }
  }

  async #readJson(path: string, subject: string): Promise<Fields | undefined | "unreadable"> {
    try {
      return await findSystemJson(this.#layout, `${IAM}/${path}`, this.#secrets);
    } catch (error) {
      this.#onNote(`${subject} is not imported: ${(error as Error).message}`);
      return "unreadable";
    }
  }

  async #attached(kind: "users" | "groups", name: string): Promise<readonly string[]> {
    const subject = `the policy list of ${name}`;
    const file = await this.#readJson(`policydb/${kind}/${name}.json`, subject);
    // The placeholder is not a policy name, so the affected users are disabled.
    if (file === "unreadable") return ["(unknown)"];
    return String(file?.["policy"] ?? "").split(",").filter((policy) => policy !== "");
  }

  #translate(subject: string, source: string): PolicyText | undefined {
    try {
      return fromMinio(source);
    } catch (error) {
      if (!(error instanceof S3Error)) throw error;
      this.#onNote(`${subject} is not imported: ${error.message}`);
      return undefined;
    }
  }

  /** Returns the service account, or nothing if it cannot be imported. */
  #readAccount(subject: string, file: Fields, users: readonly MinioUser[]): MinioAccount[] {
    const { parentUser, sessionToken, expiration, name, description } = credentialsOf(file);
    const parent = String(parentUser);
    const isKnown = users.some((user) => user.name === parent) ||
      this.#secrets.keyPairs.some((pair) => pair.role === "admin" && pair.accessKeyId === parent);
    if (!isKnown) {
      this.#onNote(
        `${subject} is not imported: it belongs to ${parent}. If that is the administrator, import with MINIO_ROOT_USER and MINIO_ROOT_PASSWORD`,
      );
      return [];
    }
    const source = findEmbeddedPolicy(String(sessionToken));
    const policy = source === undefined ? undefined : this.#translate(subject, source);
    if (source !== undefined && policy === undefined) return [];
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

  /** Disables the user if one of its policies is missing, because it might contain a Deny. */
  #withSafeKey(user: MinioUser, groups: readonly MinioGroup[]): MinioUser {
    const own = groups.filter(({ members }) => members.includes(user.name));
    const missing = [user, ...own].flatMap(({ policies }) => policies).find((name) =>
      this.#lostPolicies.has(name) || !(this.#policies.has(name) || CANNED_POLICIES.has(name))
    );
    if (missing === undefined) return user;
    this.#onNote(
      `user ${user.name} has the policy ${missing}, which is missing: its access keys are disabled`,
    );
    return { ...user, key: { ...user.key, isActive: false } };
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
