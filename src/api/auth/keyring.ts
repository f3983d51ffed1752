/** Defines credentials, roles and callers, and the keyring. */

import { S3Error } from "../../base/errors.ts";

/**
 * The role of configured credentials.
 *
 * - `admin` may do everything.
 * - `writer` may read and write any object.
 * - `reader` may read any object.
 * - `user` may create buckets, has full control of its own, and has public access to the others.
 */
export type Role = "admin" | "writer" | "reader" | "user";

/** Credentials from the server's configuration. */
export interface KeyPair {
  readonly accessKeyId: string;
  readonly secretKey: string;
  readonly role: Role;
}

/** Any credentials that can sign a request, whether configured or issued by IAM or STS. */
export interface Credentials {
  readonly accessKeyId: string;
  readonly secretKey: string;
  /**
   * The built-in role, which grants permissions without a policy. It is undefined for IAM users and
   * roles, which have only their policies.
   */
  readonly role: Role | undefined;
  /** The IAM identity, or undefined for configured credentials. */
  readonly identity?: Identity;
  /** Whether a person chose the secret key, so that it could be guessed. */
  readonly isPassword?: boolean;
}

export type Caller = { readonly kind: "anonymous" } | SignedCaller;

export interface SignedCaller extends Omit<Credentials, "secretKey" | "isPassword"> {
  readonly kind: "signed";
  /** Whether the caller sent a token instead of a signature, which only caches accept. */
  readonly usesToken?: boolean;
}

/**
 * How long a request may reuse the caller's policies before it reloads them. One request can
 * authorize a thousand objects, and can run for hours.
 */
export const REREAD_MS = 20;

/** The id of the only account, as it appears in ARNs. */
export const ACCOUNT = "000000000000";

/** The claims of an identity provider's token, under the names that policies use. */
export type Claims = Readonly<Record<string, readonly string[]>>;

/**
 * The ids of users and roles by name, such as "user/ann" or "role/job". A configured access key
 * counts as a user whose name is that access key.
 */
export type PrincipalIds = Readonly<Record<string, string>>;

/**
 * The principal behind IAM or STS credentials: a user, a role, or a session of configured
 * credentials. The name, path and tags can change, and `findPolicies` refreshes them.
 */
export interface Identity {
  readonly kind: "user" | "role" | "key";
  readonly name: string;
  /** The IAM path, such as "/" or "/division/". */
  readonly path: string;
  /** A unique id that, unlike a name, is never reused. For a role it includes the session name. */
  readonly id: string;
  readonly tags: Readonly<Record<string, string>>;
  /** The time at which the session was issued, if the identity is a session. */
  readonly issuedMs?: number | undefined;
  /** Whether the credentials are a service account of the user or the configured access key. */
  readonly isServiceAccount?: boolean;
  readonly claims?: Claims | undefined;
  /** The session tags that pass on to the roles that this session assumes. */
  readonly transitiveTags?: Readonly<Record<string, string>>;
  /** The principal from which a session derives its permissions. See iam/session_token.ts. */
  readonly origin?: unknown;
  /**
   * Returns the current policies, including changes made on other nodes. Throws InvalidAccessKeyId
   * if the access key was revoked.
   */
  readonly findPolicies: () => Promise<IdentityPolicies>;
}

/** The policy documents that apply to an identity. */
export interface IdentityPolicies {
  readonly own: readonly string[];
  /**
   * The session policies, if any. They only restrict: an action that they do not allow is denied.
   */
  readonly session: readonly string[] | undefined;
  /** The permissions boundary of the user or role; undefined if it has none. */
  readonly boundary: readonly string[] | undefined;
  /** Names the stored policy that has one of these documents, as in "the policy readonly". */
  readonly findTitle?: (document: string) => string | undefined;
  /** The document in `own` that makes the user a member, if the times of its grants are known. */
  readonly member?: { readonly document: string; readonly grantedMs?: FolderGrants } | undefined;
}

/** The times at which a member got each folder, by `BUCKET/PREFIX`. */
export type FolderGrants = Readonly<Record<string, number>>;

/** The sender of a request that is signed with a password. */
export interface PasswordClient {
  readonly clientAddress: string;
  readonly headers: Pick<ReadonlyMap<string, string>, "get">;
  /** The token that proves an earlier sign-in. It is empty in a new browser, and absent in apps. */
  readonly device?: string | undefined;
}

/** The credentials that are currently valid. */
export interface Keyring {
  /**
   * The credentials that every request gets, whatever its signature and age. Policies and ACLs are
   * then only stored. Only `zs3 localstack` sets them, because its clients make up their keys.
   */
  readonly forAllRequests?: Credentials;
  /**
   * Returns the secret key of a presigned URL. If the method is present, such URLs are verified in
   * spite of `forAllRequests`.
   */
  findPresigningSecret?(accessKeyId: string, token: string | undefined): string;
  /**
   * Looks up an access key. `token` is the session token of temporary credentials. Throws
   * InvalidToken or ExpiredToken.
   */
  find(accessKeyId: string, token?: string): Credentials | undefined;
  /**
   * Runs `verify`, which compares a password, once the client's earlier failures permit that. The
   * method is absent if the keyring has no passwords.
   */
  throttle?<T>(
    accessKeyId: string,
    client: PasswordClient,
    verify: (keyring: Keyring) => T,
  ): Promise<T>;
  /** The access key whose password may be compared. Only `throttle` sets it. */
  readonly turnOf?: string;
  /** Loads credentials created on other nodes. The method is absent if there can be none. */
  refresh?(): Promise<void>;
  /**
   * Tells the log why an access key that the server knows cannot be used. Returns undefined for an
   * unknown or usable one. Clients must not get the reason, because they have proved nothing.
   */
  explainRefusal?(accessKeyId: string): string | undefined;
  /** Explains why stored credentials cannot be used, and what the operator should do. */
  findProblem?(): string | undefined;
  /**
   * Returns the ids of those named users and roles that exist. The method is absent if the keyring
   * has only configured credentials.
   */
  findIds?(names: readonly string[]): Promise<PrincipalIds>;
}

/**
 * A keyring whose credentials can be replaced at run time. Requests that are already authenticated
 * keep their identity.
 */
export interface ReplaceableKeyring extends Keyring {
  /**
   * Replaces all credentials. Throws a RangeError, and changes nothing, if an access key is
   * repeated.
   */
  replace(pairs: readonly KeyPair[]): void;
  /** Registers a listener that receives the new credentials after each replacement. */
  onReplace(listener: (pairs: readonly KeyPair[]) => void): void;
}

/** Creates a keyring. Throws a RangeError if an access key is repeated. */
export function createKeyring(pairs: readonly KeyPair[]): ReplaceableKeyring {
  let current = byId(pairs);
  const listeners: ((pairs: readonly KeyPair[]) => void)[] = [];
  return {
    find(accessKeyId, token) {
      const pair = current.get(accessKeyId);
      if (pair !== undefined && token !== undefined) throw new S3Error("InvalidToken");
      return pair;
    },
    replace(next) {
      current = byId(next);
      for (const listener of listeners) listener(next);
    },
    onReplace: (listener) => void listeners.push(listener),
  };
}

function byId(pairs: readonly KeyPair[]): ReadonlyMap<string, KeyPair> {
  const found = new Map<string, KeyPair>();
  for (const pair of pairs) {
    const { accessKeyId } = pair;
    if (found.has(accessKeyId)) {
      throw new RangeError(`The access key id ${accessKeyId} is given twice.`);
    }
    found.set(accessKeyId, pair);
  }
  return found;
}

/**
 * Returns the id that is recorded as owner of what the caller creates, or undefined if anonymous.
 */
export function accessKeyIdOf(caller: Caller): string | undefined {
  return caller.kind === "signed" ? caller.identity?.id ?? caller.accessKeyId : undefined;
}

/**
 * MinIO's well-known credentials, which local S3 tutorials use. They apply only if no credentials
 * are configured.
 */
export const DEFAULT_KEY_PAIR: KeyPair = {
  accessKeyId: "minioadmin",
  secretKey: "minioadmin",
  role: "admin",
};

/** The keyring of `zs3 localstack`, which treats every request as the administrator's. */
export const OPEN_KEYRING: Keyring = {
  forAllRequests: DEFAULT_KEY_PAIR,
  find: () => DEFAULT_KEY_PAIR,
};

/** Returns whether the credentials equal the defaults, even if they were set explicitly. */
export function isWellKnown({ accessKeyId, secretKey }: KeyPair): boolean {
  return accessKeyId === DEFAULT_KEY_PAIR.accessKeyId && secretKey === DEFAULT_KEY_PAIR.secretKey;
}
