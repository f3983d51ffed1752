/**
 * A keyring of configured, user and session credentials. The access key and policies of a user are
 * checked again for each request.
 */

import { LRUCache } from "lru-cache";
import type { Clock } from "../../base/async/clock.ts";
import {
  type Credentials,
  type Identity,
  type IdentityPolicies,
  type Keyring,
  type PasswordClient,
  type PrincipalIds,
  REREAD_MS,
} from "../auth/keyring.ts";
import { S3Error } from "../../base/errors.ts";
import { mergeTags } from "./actions/input.ts";
import {
  type AccessKey,
  allKeys,
  boundaryOf,
  documentsOf,
  findPolicyTitle,
  type Holder,
  type Identities,
  idsOf,
  isDisabled,
  policiesOf,
  type ServiceAccount,
  type User,
} from "../access/identities/identities.ts";
import type { IdentityStore, Snapshot } from "../access/identities/identity_store.ts";
import type { OpenIdConfig } from "./openid_config.ts";
import { formerSecretsOf } from "../access/identities/access_keys.ts";
import { unseal } from "../access/identities/secret_box.ts";
import { networkOf, PasswordThrottle } from "../auth/password_throttle.ts";
import { isSameString } from "../../base/hashes/constant_time.ts";
import { needMainThread } from "../../base/main_thread_needed.ts";
import { deviceTokenOf, isOriginValid, openSession, type Session } from "./session_token.ts";
import { unknownKey } from "../auth/authenticate.ts";
import { reuseBriefly } from "../../base/async/reuse_briefly.ts";

const SESSIONS_CACHED_MAX = 1000;

export class IdentityKeyring implements Keyring {
  readonly #configured: Keyring;
  readonly #identities: IdentityStore;
  readonly #clock: Clock;
  readonly #openId: OpenIdConfig | undefined;
  /** A cache of decrypted sessions, by session token. */
  readonly #sessions = new LRUCache<string, OpenedSession>({ max: SESSIONS_CACHED_MAX });
  /** The access keys that have been used since the snapshot was read, by access key ID. */
  #keys: { readonly of: Snapshot; readonly found: Map<string, UsableKey> } | undefined;
  /** A cache of each holder's policy list, by snapshot, because snapshots share their holders. */
  readonly #policies = new WeakMap<Identities, Map<Holder, readonly string[]>>();
  /** The count of wrong passwords. A worker has none, and leaves passwords to the main thread. */
  readonly #passwords: PasswordThrottle | undefined;

  constructor(
    configured: Keyring,
    identities: IdentityStore,
    clock: Clock,
    openId?: OpenIdConfig,
    isWorker = false,
  ) {
    this.#passwords = isWorker ? undefined : new PasswordThrottle();
    this.#configured = configured;
    this.#identities = identities;
    this.#clock = clock;
    this.#openId = openId;
  }

  /** Looks up credentials. Throws InvalidToken or ExpiredToken for a bad session token. */
  find(accessKeyId: string, token?: string): Credentials | undefined {
    const pair = this.#configured.find(accessKeyId, token);
    if (pair !== undefined) return pair;
    if (token !== undefined) return this.#findSession(accessKeyId, token);
    const found = this.#findKey(accessKeyId);
    if (found === undefined) return undefined;
    const { parent, user, account, secretKey, isPassword = false } = found;
    const attributesOf = (user: User | undefined) =>
      user ?? { name: parent.id, path: "/", tags: {} };
    const fixed = { ...parent, isServiceAccount: account !== undefined };
    const identity = this.#identityOf(fixed, accessKeyId, attributesOf(user), ({ identities }) => {
      // The access key may have been given another secret key or another owner in the meantime.
      const now = this.#findKey(accessKeyId);
      if (now?.secretKey !== secretKey || now.parent.id !== parent.id) return undefined;
      return {
        attributes: attributesOf(now.user),
        own: now.user === undefined ? [] : this.#policiesOf(identities, now.user),
        session: now.account?.policy && [now.account.policy.document],
        boundary: now.user && boundaryOf(identities, now.user),
        findTitle: (document) => findPolicyTitle(identities, now.user, document),
        member: now.user?.inline.find(({ grantedMs }) => grantedMs),
      };
    });
    const role = user === undefined ? this.#configured.find(parent.id)?.role : undefined;
    return { accessKeyId, secretKey, role, identity, isPassword };
  }

  /** Apps, new browsers and known browsers are counted apart, so that none keeps out the others. */
  async throttle<T>(
    accessKeyId: string,
    { clientAddress, headers, device }: PasswordClient,
    verify: (keyring: Keyring) => T,
  ): Promise<T> {
    if (this.#passwords === undefined) return needMainThread();
    // Another node may have changed the password, and the check is not repeated.
    const { dataKey } = await this.#identities.current();
    const isKnown = dataKey !== undefined && device !== undefined &&
      isSameString(deviceTokenOf(accessKeyId, dataKey), device);
    const kind = device === undefined ? "app" : isKnown ? "known" : "new";
    return await this.#passwords.run(`${kind} ${networkOf(clientAddress)} ${accessKeyId}`, {
      agent: headers.get("user-agent"),
      check: () => verify({ find: this.find.bind(this), turnOf: accessKeyId }),
      isOutdated: () => this.#isOutdated(accessKeyId, verify),
    });
  }

  /** Returns whether `verify` would succeed with a secret key that a password has replaced. */
  #isOutdated(accessKeyId: string, verify: (keyring: Keyring) => unknown): boolean {
    const { dataKey } = this.#identities.known;
    const key = this.#findKey(accessKeyId)?.user?.keys.find(({ id }) => id === accessKeyId);
    if (key === undefined || dataKey === undefined) return false;
    return formerSecretsOf(key, dataKey).some((secretKey) => {
      try {
        verify({ find: () => ({ accessKeyId, secretKey, role: undefined }) });
        return true;
      } catch (error) {
        if (error instanceof S3Error) return false;
        throw error;
      }
    });
  }

  async refresh(): Promise<void> {
    await this.#identities.refresh();
  }

  explainRefusal(accessKeyId: string): string | undefined {
    if (this.find(accessKeyId) !== undefined) return undefined;
    const { identities } = this.#identities.known;
    const key = allKeys(identities).find(({ id }) => id === accessKeyId);
    if (key === undefined) {
      const isUser = identities.users.some(({ name }) => name === accessKeyId);
      return isUser ? "the user of this name has no such access key" : undefined;
    }
    if (key.isSuspended) return "the access key's user is disabled";
    if (!key.isActive) return "the access key is disabled";
    const account = identities.serviceAccounts?.find((account) => account === key);
    if (this.#clock.now() >= (account?.expiresMs ?? Infinity)) return "the access key has expired";
    return account === undefined || this.findProblem() !== undefined
      ? "the secret key cannot be decrypted"
      : "the access key's user is disabled or was removed";
  }

  findProblem(): string | undefined {
    return this.#identities.findProblem();
  }

  async findIds(names: readonly string[]): Promise<PrincipalIds> {
    const { identities } = await this.#identities.current();
    return idsOf(identities, names, (id) => this.#configured.find(id) !== undefined);
  }

  /**
   * Finds a usable access key of a user or service account in the cached snapshot. Only declared
   * access keys are usable if no configured secret can decrypt the data key.
   */
  #findKey(accessKeyId: string): UsableKey | undefined {
    const { known, declaredSecrets } = this.#identities;
    if (this.#keys?.of !== known) this.#keys = { of: known, found: new Map() };
    const key = this.#keys.found.get(accessKeyId) ??
      findActiveKey(known, accessKeyId, declaredSecrets.get(accessKeyId));
    if (key === undefined) return undefined;
    this.#keys.found.set(accessKeyId, key);
    const { account, parent } = key;
    if (account === undefined) return key;
    if (account.expiresMs !== undefined && this.#clock.now() >= account.expiresMs) return undefined;
    return parent.kind === "user" || this.#configured.find(parent.id) ? key : undefined;
  }

  #findSession(accessKeyId: string, token: string): Credentials {
    const { dataKey } = this.#identities.known;
    const session = dataKey && this.#openSession(token, dataKey);
    if (session?.accessKeyId !== accessKeyId) throw new S3Error("InvalidToken");
    if (this.#clock.now() >= session.expiresMs) throw new S3Error("ExpiredToken");
    return this.#credentialsOf(session);
  }

  #openSession(token: string, dataKey: Uint8Array): Session | undefined {
    const known = this.#sessions.get(token);
    if (known?.dataKey === dataKey) return known.session;
    const session = openSession(token, dataKey);
    if (session !== undefined) this.#sessions.set(token, { dataKey, session });
    return session;
  }

  #credentialsOf(session: Session): Credentials {
    const { accessKeyId, secretKey, origin, issuedMs, claims, tags = {}, transitiveKeys = [] } =
      session;
    const { known: { identities } } = this.#identities;
    const holder = findHolder(session, identities);
    const webUser = origin.kind === "openid" ? origin : undefined;
    const unstoredName = origin.kind === "key" ? origin.keyId : webUser?.name;
    const attributes = unstoredName === undefined
      ? holder
      : { name: unstoredName, path: "/", tags: {} };
    if (origin.kind === "provider") throw new S3Error("InvalidToken");
    // A deleted user or role gets the same error whether or not the snapshot was up to date.
    if (attributes === undefined) throw unknownKey(accessKeyId);
    const id = holder?.id ?? webUser?.id ?? attributes.name;
    const tagged = ({ name, path, tags: own }: Attributes) => ({
      name,
      path,
      tags: mergeTags(own, tags),
    });
    const by = origin.kind === "role" ? origin.by : undefined;
    const identity = this.#identityOf(
      {
        kind: origin.kind === "openid" ? "role" : origin.kind,
        id: origin.kind === "role" ? `${id}:${origin.sessionName}` : id,
        issuedMs,
        claims: by?.kind === "provider" ? { ...claims, "aws:federatedprovider": [by.arn] } : claims,
        transitiveTags: Object.fromEntries(
          Object.entries(tags).filter(([key]) => transitiveKeys.includes(key)),
        ),
        origin,
      },
      accessKeyId,
      tagged(attributes),
      ({ identities, dataKey }) => {
        const isValid = dataKey !== undefined &&
          isOriginValid(origin, identities, this.#configured, dataKey, this.#openId);
        if (!isValid) return undefined;
        const holder = findHolder(session, identities);
        return {
          attributes: tagged(holder ?? attributes),
          own: holder === undefined
            ? documentsOf(identities, webUser?.attached ?? [])
            : this.#policiesOf(identities, holder),
          session: session.policies,
          boundary: holder && boundaryOf(identities, holder),
          findTitle: (document) => findPolicyTitle(identities, holder, document),
          member: holder?.inline.find(({ grantedMs }) => grantedMs),
        };
      },
    );
    const role = origin.kind === "key" ? this.#configured.find(origin.keyId)?.role : undefined;
    return { accessKeyId, secretKey, role, identity };
  }

  #identityOf(
    fixed: FixedFields,
    accessKeyId: string,
    known: Attributes,
    find: (now: Snapshot) => CurrentPolicies | undefined,
  ): Identity {
    return new RequestIdentity(fixed, known, async () => {
      const policies = find(await this.#identities.current());
      if (policies === undefined) throw unknownKey(accessKeyId);
      return policies;
    });
  }

  #policiesOf(identities: Identities, holder: Holder): readonly string[] {
    return this.#policies.getOrInsertComputed(identities, () => new Map())
      .getOrInsertComputed(holder, () => policiesOf(identities, holder));
  }
}

/** The mutable attributes of a user or role that are visible to policies. */
type Attributes = Pick<Identity, "name" | "path" | "tags">;
type OpenedSession = { readonly dataKey: Uint8Array; readonly session: Session };
type FixedFields = Omit<Identity, keyof Attributes | "findPolicies">;
type CurrentPolicies = IdentityPolicies & { readonly attributes: Attributes };

/**
 * The identity of one request's caller, whose attributes follow its most recent policies. This is a
 * class because V8 is slow to create and to collect object literals with getters.
 */
class RequestIdentity implements Identity {
  // The constructor also copies the optional fields of `FixedFields`.
  declare readonly kind: Identity["kind"];
  declare readonly id: string;
  readonly findPolicies: () => Promise<IdentityPolicies>;
  #attributes: Attributes;

  constructor(fixed: FixedFields, known: Attributes, read: () => Promise<CurrentPolicies>) {
    Object.assign(this, fixed);
    this.#attributes = known;
    this.findPolicies = reuseBriefly(async () => {
      const policies = await read();
      this.#attributes = policies.attributes;
      return policies;
    }, REREAD_MS);
  }

  get name(): string {
    return this.#attributes.name;
  }

  get path(): string {
    return this.#attributes.path;
  }

  get tags(): Identity["tags"] {
    return this.#attributes.tags;
  }
}

interface UsableKey {
  readonly parent: ServiceAccount["parent"];
  /** The parent, unless it is a configured access key. */
  readonly user: User | undefined;
  readonly account?: ServiceAccount;
  readonly secretKey: string;
  readonly isPassword?: boolean;
}

function findActiveKey(
  { identities, dataKey }: Snapshot,
  id: string,
  declaredSecret: string | undefined,
): UsableKey | undefined {
  const isWanted = (key: AccessKey) => key.id === id && key.isActive;
  const owner = identities.users.find(({ keys }) => keys.some(isWanted));
  const account = owner ? undefined : identities.serviceAccounts?.find(isWanted);
  const key = owner?.keys.find(isWanted) ?? account;
  const secretKey = (key && dataKey && unseal(dataKey, key.secret, id)) ??
    (key?.isDeclared && declaredSecret);
  if (secretKey === undefined) return undefined;
  if (account === undefined) {
    const isPassword = key?.isPassword === true;
    return owner && { parent: { kind: "user", id: owner.id }, user: owner, secretKey, isPassword };
  }
  const { parent } = account;
  if (parent.kind === "key") return { parent, user: undefined, account, secretKey };
  const user = identities.users.find((each) => each.id === parent.id);
  return user && !isDisabled(user) ? { parent, user, account, secretKey } : undefined;
}

/**
 * Returns the user or role whose policies apply to a session, or undefined if the session was
 * created with configured credentials or through single sign-on.
 */
function findHolder({ origin }: Session, { users, roles }: Identities): Holder | undefined {
  if (origin.kind === "user") return users.find(({ id }) => id === origin.userId);
  return origin.kind === "role" ? roles.find(({ id }) => id === origin.roleId) : undefined;
}
