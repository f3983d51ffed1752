/** Reads and changes the replication targets in the settings of buckets. */

import { isAbsolute } from "node:path";
import { type Bandwidth, bandwidthOf } from "../../../base/bandwidth.ts";
import { resolveAbsolute } from "../../../base/disk/system_paths.ts";
import { invalidArgument, invalidRequest, S3Error } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import { compose, markCommand } from "../../../base/marks.ts";
import type { BucketInfo } from "../../../store/object_store.ts";
import { updateBucket } from "../../../store/rules/changes.ts";
import {
  holdsVersions,
  ownTargets,
  type ReplicationRule,
  type ReplicationTarget,
  ruleTargets,
  targetsOf,
} from "../../../store/rules/replication_targets.ts";
import type { Store } from "../../../store/store.ts";
import type { RemoteTarget } from "../../remote/remote_bucket.ts";
import { parseTargetUrl } from "../../remote/target_url.ts";
import { RemoteError } from "../../remote/remote_error.ts";
import { deleteProgress, findProgress, listProgress, type StoredTarget } from "./progress.ts";
import {
  type BucketChoice,
  type ServerTarget,
  targetIdOf,
  withServerTargets,
} from "./server_target.ts";
import { findRemoval, recordRemoval } from "./removed_targets.ts";
import { type AddedRule, byPriority, findOverridden, withRules } from "./rule_changes.ts";
import { chooseKeepMs, chooseKeepSettings, type KeepRequest } from "../past/retention.ts";
import type { KeepSettings } from "../../../store/rules/replication_targets.ts";
import { requireBucket } from "../../../store/find_object.ts";

/** Encrypts the credentials of targets with a secret from the server's configuration. */
export interface CredentialCipher {
  encrypt(text: string): Promise<string>;
  /**
   * Returns undefined if no configured secret fits. `isOutdated` means that the secret that fits is
   * not the one that `encrypt` uses.
   */
  decrypt(sealed: string): Promise<{ text: string; isOutdated: boolean } | undefined>;
}

/** A target as an administrator describes it. */
export interface TargetSpec
  extends RemoteTarget, Bandwidth, Pick<KeepRequest, "keepMs" | "restored"> {
  /**
   * A declared target's `;encrypt`. It is "undecided" if the settings have a recovery key, but do
   * not say whether this target uses it.
   */
  readonly encryption?: "on" | "off" | "undecided" | undefined;
  /** The rules to add. Each replaces any rule of the target that has the same prefix. */
  readonly rules: readonly AddedRule[];
}

/** A target from the server's configuration. */
export interface DeclaredTarget extends TargetSpec, Partial<BucketChoice> {
  /** The bucket's name, or ALL_BUCKETS. */
  readonly bucket: string;
}

export interface LostTarget extends StoredTarget {
  readonly url: string;
}

type Targets = readonly ReplicationTarget[];

export class TargetStore {
  readonly #store: Store<unknown>;
  readonly #cipher: CredentialCipher;

  constructor(store: Store<unknown>, cipher: CredentialCipher) {
    this.#store = store;
    this.#cipher = cipher;
  }

  /** Throws NoSuchBucket. */
  async list(bucket: string): Promise<Targets> {
    return targetsOf((await requireBucket(this.#store, bucket)).settings);
  }

  /** Adds a target or replaces the one with the same URL, and returns its id. */
  async add(bucket: string, spec: TargetSpec, isDeclared = false): Promise<string> {
    const { region, capabilities } = spec;
    const url = normalizeUrl(spec.url);
    const id = targetIdOf(url);
    const sealed = await this.#cipher.encrypt(credentialsText(spec));
    const removal = await findRemoval(this.#store, bucket, id);
    await this.change(bucket, (targets, nowMs) => {
      const old = targets.find((target) => target.id === id);
      if (old?.isDeclared && !isDeclared) throw declaredError(old);
      if (old?.serverTargetId !== undefined) throw serverWideError(old);
      const others = targets.filter((target) => target !== old);
      const kept = isDeclared ? [] : old?.rules ?? [];
      const rules = withRules(kept, spec.rules, id, others.flatMap(({ rules }) => rules));
      const addedMs = Math.max(nowMs, (old?.changedMs ?? 0) + 1);
      const times = { addedMs, changedMs: addedMs };
      const keep = holdsVersions({ url }) ? chooseKeepSettings(spec, old ?? removal) : {};
      const access = { url, region, ...bandwidthOf(spec), ...keep, sealed, capabilities };
      return [...others, { id, ...access, isDeclared, rules, ...times }];
    });
    return id;
  }

  /** Has the effect of adding the target again, but keeps its other settings. */
  restart(bucket: string, id: string, settings?: KeepSettings): Promise<void> {
    return this.change(bucket, (targets, nowMs) =>
      targets.map((target) => {
        const changed = markChanged(target, nowMs);
        return target.id === id ? { ...changed, ...settings, addedMs: changed.changedMs } : target;
      }));
  }

  /** Removes the target with this id or URL, or all targets. Returns the URLs that it removed. */
  async remove(bucket: string, name: string | undefined): Promise<string[]> {
    const lost = (await this.listLost(bucket))
      .filter(({ id }) => name === undefined || id === idOfName(name));
    let removed: Targets = [];
    await this.change(bucket, (targets) => {
      const own = ownTargets(targets);
      if (name === undefined) removed = own.length + lost.length > 0 ? own : targets;
      else if (lost.length === 0) removed = [requireTarget(targets, name)];
      const declared = removed.find(({ isDeclared }) => isDeclared);
      if (declared !== undefined) throw declaredError(declared);
      const derived = removed.find(({ serverTargetId }) => serverTargetId !== undefined);
      if (derived !== undefined) throw serverWideError(derived);
      return targets.filter((target) => !removed.includes(target));
    });
    for (const { id } of lost) await deleteProgress(this.#store, bucket, id);
    return [...removed, ...lost].map(({ url }) => url);
  }

  /** Returns the targets of existing buckets that have no settings, but were never removed. */
  async listLost(only?: string): Promise<LostTarget[]> {
    const lost: LostTarget[] = [];
    for (const stored of await listProgress(this.#store, only)) {
      if (only !== undefined && stored.bucket !== only) continue;
      const bucket = await this.#store.findBucket(stored.bucket);
      if (bucket === undefined || targetsOf(bucket.settings).some(({ id }) => id === stored.id)) {
        continue;
      }
      const progress = await findProgress(this.#store, stored);
      if (progress !== undefined) {
        lost.push({ bucket: stored.bucket, id: stored.id, url: progress.url });
      }
    }
    return lost;
  }

  /** Replaces the rules of the own targets. `assign` returns the rules by target id, or throws. */
  async setRules(
    bucket: string,
    assign: (targets: Targets) => ReadonlyMap<string, readonly ReplicationRule[]>,
  ): Promise<void> {
    await this.change(bucket, (targets, nowMs) => {
      const assigned = assign(ruleTargets(targets));
      return targets.map((target) => {
        if (ruleTargets([target]).length === 0) return target;
        const rules = byPriority(assigned.get(target.id) ?? []);
        if (rulesText(rules) === rulesText(target.rules)) return { ...target, rules };
        if (target.isDeclared) throw declaredError(target);
        return { ...markChanged(target, nowMs), rules };
      });
    });
  }

  /**
   * Makes the bucket's declared targets match `specs`, and returns the URLs that it removed. An
   * unchanged target keeps its progress.
   */
  async applyDeclared(bucket: string, specs: readonly TargetSpec[]): Promise<string[]> {
    const targets = await this.list(bucket);
    const ids = specs.map(({ url }) => targetIdOf(normalizeUrl(url)));
    const isWanted = ({ id, isDeclared }: ReplicationTarget) => !isDeclared || ids.includes(id);
    if (!targets.every(isWanted)) await this.change(bucket, (all) => all.filter(isWanted));
    for (const [index, spec] of specs.entries()) {
      const old = targets.find(({ id }) => id === ids[index]);
      if (old === undefined || !await this.#matches(old, spec)) {
        await this.add(bucket, spec, true);
      }
    }
    return targets.filter((target) => !isWanted(target)).map(({ url }) => url);
  }

  /** Makes the bucket's targets match the server-wide targets. */
  applyServerTargets(bucket: string, servers: readonly ServerTarget[]): Promise<void> {
    return this.change(bucket, (_, nowMs, info) => withServerTargets(servers, info, nowMs));
  }

  /** Atomically replaces the bucket's targets. `edit` may be called more than once. */
  async change(
    bucket: string,
    edit: (targets: Targets, nowMs: number, info: BucketInfo) => Targets,
  ): Promise<void> {
    let removed: Targets = [];
    await this.#store.index.changeBucket(bucket, (found, nowMs) => {
      if (found === undefined) throw new S3Error("NoSuchBucket");
      const targets = edit(targetsOf(found.settings), nowMs, found);
      requireWithinLimits(ownTargets(targets));
      removed = targetsOf(found.settings).filter((old) => !targets.some(({ id }) => id === old.id));
      const replication = targets.length === 0 ? null : JSON.stringify(targets);
      return updateBucket({ settings: { replication } })(found);
    });
    for (const target of removed) {
      await recordRemoval(this.#store, bucket, target);
      await deleteProgress(this.#store, bucket, target.id);
    }
  }

  /** Encrypts the credentials again if the server's secret has changed. */
  async renewCredentials(bucket: string, { sealed: old }: ReplicationTarget): Promise<void> {
    const opened = await this.#cipher.decrypt(old);
    if (!opened?.isOutdated) return;
    const sealed = await this.#cipher.encrypt(opened.text);
    const renew = (it: ReplicationTarget) => it.sealed === old ? { ...it, sealed } : it;
    await this.change(bucket, (targets) => targets.map(renew));
  }

  /** Returns whether the target's stored credentials are readable and equal to those of `other`. */
  async hasCredentials({ sealed }: ReplicationTarget, other: RemoteTarget): Promise<boolean> {
    return (await this.#cipher.decrypt(sealed))?.text === credentialsText(other);
  }

  async #matches(old: ReplicationTarget, spec: TargetSpec): Promise<boolean> {
    const textOf = ({ region, bytesPerSecond, timetable, rules }: ReplicationTarget | TargetSpec) =>
      JSON.stringify([
        region,
        bytesPerSecond,
        timetable,
        rules.map(({ prefix, copiesDeletions }) => `${copiesDeletions} ${prefix}`).sort(),
      ]);
    if (chooseKeepMs(spec, old) !== old.keepMs) return false;
    // Earlier releases have ranked the entries of the configuration by their order.
    if (findOverridden(old.rules).length > 0) return false;
    return old.isDeclared && textOf(old) === textOf(spec) && await this.hasCredentials(old, spec);
  }
}

/** Returns the target in a state that starts a comparison and queues all changes again. */
export function markChanged(target: ReplicationTarget, nowMs: number): ReplicationTarget {
  return { ...target, isOverflowed: false, changedMs: Math.max(nowMs, target.changedMs + 1) };
}

/** Returns the target with this id or URL, or without a name the only target. */
export function requireTarget(targets: Targets, name: string | undefined): ReplicationTarget {
  const id = name === undefined ? undefined : idOfName(name);
  const [target, other] = targets.filter((each) => id === undefined || each.id === id);
  if (other !== undefined) throw invalidArgument("The bucket has several targets. Name one.");
  if (target !== undefined) return target;
  const message = `The bucket has no ${name === undefined ? "" : "such "}replication target.`;
  throw new S3Error("ReplicationConfigurationNotFoundError", { message });
}

/** Returns the canonical form of a target's URL. Throws InvalidArgument. */
export function normalizeUrl(url: string): string {
  if (isAbsolute(url)) return resolveAbsolute(url);
  try {
    const { origin, bucket, prefix } = parseTargetUrl(url);
    const path = prefix.split("/").map(encodeURIComponent).join("/");
    return `${origin}/${bucket}/${path}`.replace(/\/$/, "");
  } catch (error) {
    if (!(error instanceof RemoteError)) throw error;
    throw invalidArgument(error.message);
  }
}

export function idOfName(idOrUrl: string): string {
  return /[/\\]/.test(idOrUrl) ? targetIdOf(normalizeUrl(idOrUrl)) : idOrUrl;
}

type StoredCredentials = Pick<
  RemoteTarget,
  "accessKeyId" | "secretKey" | "sessionToken" | "recoveryKey"
>;

/**
 * Returns a JSON array, or an object if there is a recovery key. Releases up to 0.8.0 cannot use
 * the object, so they send nothing to an encrypted copy.
 */
export function credentialsText(target: StoredCredentials): string {
  const { accessKeyId, secretKey, sessionToken, recoveryKey } = target;
  return JSON.stringify(
    recoveryKey === undefined
      ? [accessKeyId, secretKey, ...(sessionToken ? [sessionToken] : [])]
      : { accessKeyId, secretKey, sessionToken, recoveryKey },
  );
}

export function parseCredentials(text: string): StoredCredentials {
  const stored = JSON.parse(text);
  if (!Array.isArray(stored)) return stored;
  const [accessKeyId, secretKey, sessionToken] = stored;
  return { accessKeyId, secretKey, sessionToken };
}

/** Returns undefined if the target has no recovery key, or if no configured secret decrypts it. */
export async function findStoredKey(
  cipher: CredentialCipher,
  { sealed, isEncrypted }: ServerTarget,
): Promise<string | undefined> {
  const opened = isEncrypted && await cipher.decrypt(sealed);
  return opened && parseCredentials(opened.text).recoveryKey;
}

/** Serializes the fields that affect what is copied. */
function rulesText(rules: readonly ReplicationRule[]): string {
  return JSON.stringify(rules, ["id", "priority", "prefix", "copiesDeletions", "isEnabled"]);
}

function requireWithinLimits(targets: Targets): void {
  const { replicationTargetsMax: targetsMax, replicationRulesMax: rulesMax } = LIMITS;
  const rules = targets.flatMap(({ rules }) => rules);
  if (targets.length <= targetsMax && rules.length <= rulesMax) return;
  throw invalidArgument(
    `A bucket can have at most ${targetsMax} replication targets and ${rulesMax} rules.`,
  );
}

function serverWideError({ url }: ReplicationTarget): S3Error {
  const message = compose(
    `The target ${url} belongs to a target for all buckets. To stop copying this ` +
      "bucket, run ",
    markCommand("zs3 replication add --all"),
    " again with --exclude.",
  );
  return invalidRequest(message);
}

export function declaredError({ url }: Pick<ReplicationTarget, "url">): S3Error {
  return invalidRequest(`The target ${url} comes from the setting replicate. Change it there.`);
}
