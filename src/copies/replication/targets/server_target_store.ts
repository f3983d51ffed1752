/** Changes the list of server-wide targets. */

import { isDeepStrictEqual } from "node:util";
import { invalidArgument, S3Error } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import type { ObjectStore } from "../../../store/object_store.ts";
import { targetsOf } from "../../../store/rules/replication_targets.ts";
import {
  type CredentialCipher,
  credentialsText,
  declaredError,
  findStoredKey,
  idOfName,
  normalizeUrl,
  type TargetSpec,
} from "./target_store.ts";
import {
  type BucketChoice,
  bucketUrlOf,
  FORMER_TARGETS_KEY,
  listFormerTargets,
  listServerTargets,
  SERVER_TARGETS_KEY,
  type ServerTarget,
  targetIdOf,
} from "./server_target.ts";
import { changeSystemRecord, findRebuildable } from "../../../jobs/system_record.ts";
import { findRemoval } from "./removed_targets.ts";
import { chooseKeepMs, chooseKeepSettings, findLongestKeep } from "../past/retention.ts";
import type { KeepSettings } from "../../../store/rules/replication_targets.ts";

/** A server-wide target as an administrator describes it. Its one rule has no prefix. */
export type ServerTargetSpec = TargetSpec & Partial<BucketChoice>;

export interface EncryptedCopy {
  readonly server: ServerTarget;
  /** The recovery key, or undefined if no configured secret decrypts it. */
  readonly key: string | undefined;
  /** Whether the server no longer writes to the copy with this key. */
  readonly isFormer: boolean;
}

type Targets = readonly ServerTarget[];

const KEY_LOST = "The copy is encrypted. Add its target again with ZS3_RECOVERY_KEY.";

export class ServerTargetStore {
  readonly #store: ObjectStore;
  readonly #cipher: CredentialCipher;

  constructor(store: ObjectStore, cipher: CredentialCipher) {
    this.#store = store;
    this.#cipher = cipher;
  }

  list(): Promise<Targets> {
    return listServerTargets(this.#store);
  }

  /** Returns the present encrypted copies, and then the former ones, newest first. */
  async listEncrypted(): Promise<EncryptedCopy[]> {
    const present = (await this.list()).filter(({ isEncrypted }) => isEncrypted);
    const copies: EncryptedCopy[] = [];
    for (const server of [...present, ...await listFormerTargets(this.#store)]) {
      const key = await findStoredKey(this.#cipher, server);
      if (copies.some((it) => it.server.id === server.id && it.key === (key ?? it.key))) continue;
      copies.push({ server, key, isFormer: !present.includes(server) });
    }
    return copies;
  }

  /**
   * Adds a target or replaces the one with the same URL, and returns its id. A command keeps the
   * earlier exclusions, so that the target never receives an excluded bucket by accident.
   */
  async add(spec: ServerTargetSpec, isDeclared = false): Promise<string> {
    const url = normalizeUrl(spec.url);
    const id = targetIdOf(url);
    const { recoveryKey } = await this.#withStoredKey(spec);
    await this.#retainKeys(({ server, key }) => server.id === id && key !== recoveryKey);
    const sealed = await this.#cipher.encrypt(credentialsText({ ...spec, recoveryKey }));
    const longest = await this.#findLongestKeep(url);
    await this.#change((targets) => {
      const old = targets.find((target) => target.id === id);
      if (old?.isDeclared && !isDeclared) throw declaredError(old);
      if (old?.isEncrypted && lacksKey({ ...spec, recoveryKey })) throw invalidArgument(KEY_LOST);
      const others = targets.filter((target) => target !== old);
      requireRoom(others, url);
      const options = optionsOf(spec, isDeclared ? undefined : old);
      const keep = chooseKeepSettings(spec, old ?? longest);
      const addedMs = Math.max(Date.now(), (old?.addedMs ?? 0) + 1);
      const target = { id, url, sealed, isDeclared, addedMs, ...keep, ...options };
      return [...others, recoveryKey === undefined ? target : { ...target, isEncrypted: true }];
    });
    return id;
  }

  /** Removes the target with this id or URL, or all targets. Returns the URLs that it removed. */
  async remove(name: string | undefined): Promise<string[]> {
    await this.#retainKeys(({ server: { id } }) => id === idOfName(name ?? id));
    let removed: Targets = [];
    await this.#change((targets) => {
      removed = targets.filter(({ id }) => name === undefined || id === idOfName(name));
      if (removed.length === 0) {
        const message = `The server has no ${name === undefined ? "" : "such "}target for --all.`;
        throw new S3Error("ReplicationConfigurationNotFoundError", { message });
      }
      const declared = removed.find(({ isDeclared }) => isDeclared);
      if (declared !== undefined) throw declaredError(declared);
      return targets.filter((target) => !removed.includes(target));
    });
    return removed.map(({ url }) => url);
  }

  /** Adds the configured targets that are new or have changed. */
  async applyDeclared(specs: readonly ServerTargetSpec[]): Promise<void> {
    for (const spec of specs) {
      const old = (await this.list()).find(({ url }) => url === normalizeUrl(spec.url));
      // The status names a target that is not added.
      if (old === undefined && spec.encryption === "undecided") continue;
      const wanted = await this.#withStoredKey(spec, old === undefined);
      // The target reports that its credentials are unreadable.
      if (old?.isEncrypted && lacksKey(wanted)) continue;
      const isSame = old?.isDeclared && chooseKeepMs(spec, old) === old.keepMs &&
        isDeepStrictEqual(old, JSON.parse(JSON.stringify({ ...old, ...optionsOf(spec) }))) &&
        (await this.#cipher.decrypt(old.sealed))?.text === credentialsText(wanted);
      if (!isSame) await this.add(wanted, true);
    }
  }

  /** Removes the declared targets that are not among `specs`, and returns their URLs. */
  async undeclare(specs: readonly ServerTargetSpec[]): Promise<string[]> {
    const isWanted = ({ isDeclared, url }: ServerTarget): boolean =>
      !isDeclared || specs.some((spec) => normalizeUrl(spec.url) === url);
    const removed = (await this.list()).filter((target) => !isWanted(target));
    if (removed.length === 0) return [];
    await this.#retainKeys(({ server }) => !isWanted(server));
    await this.#change((targets) => targets.filter(isWanted));
    return removed.map(({ url }) => url);
  }

  /** Has the effect of adding the target again, which compares all buckets with their copies. */
  async restart(id: string, settings?: KeepSettings): Promise<void> {
    const restarted = (target: ServerTarget): ServerTarget => ({
      ...target,
      ...settings,
      addedMs: Math.max(Date.now(), target.addedMs + 1),
    });
    await this.#change((all) => all.map((each) => each.id === id ? restarted(each) : each));
  }

  /** Adds a target of the server that this one replaces, unless it has one with that URL. */
  async inherit(target: ServerTarget): Promise<void> {
    if (await this.resume(target.url, target.keepMs)) return;
    await this.#change((all) => [...all, target]);
  }

  /**
   * Restarts the target with this URL, which then keeps the past for at least as long as its copy
   * has done. Returns false if there is no such target.
   */
  async resume(url: string, keepMs = 0): Promise<boolean> {
    const old = (await this.list()).find((target) => target.url === url);
    if (old === undefined) return false;
    await this.restart(old.id, (old.keepMs ?? 0) < keepMs ? { keepMs } : {});
    return true;
  }

  /** Encrypts the credentials again if the server's secret has changed. */
  async renewCredentials({ sealed: old }: ServerTarget, list = SERVER_TARGETS_KEY): Promise<void> {
    const opened = await this.#cipher.decrypt(old);
    if (!opened?.isOutdated) return;
    const sealed = await this.#cipher.encrypt(opened.text);
    const edit = (all: Targets = []) => all.map((it) => it.sealed === old ? { ...it, sealed } : it);
    await changeSystemRecord(this.#store, list, edit);
  }

  /** Keeps an encrypted copy encrypted when its target is added again. */
  async #withStoredKey(spec: ServerTargetSpec, usesFormer = false): Promise<ServerTargetSpec> {
    if (!lacksKey(spec)) return spec;
    const url = normalizeUrl(spec.url);
    const old = (await this.listEncrypted()).find(({ server }) => server.url === url);
    return old?.isFormer && !usesFormer ? spec : { ...spec, recoveryKey: old?.key };
  }

  /** Saves the recovery keys of the selected targets, before those are removed or replaced. */
  async #retainKeys(isSelected: (copy: EncryptedCopy) => boolean): Promise<void> {
    for (const { server, key, isFormer } of (await this.listEncrypted()).filter(isSelected)) {
      if (isFormer) continue;
      const text = credentialsText({ accessKeyId: "", secretKey: "", recoveryKey: key });
      // An earlier secret may still open credentials that are unreadable now.
      const sealed = key === undefined ? server.sealed : await this.#cipher.encrypt(text);
      const repeated = new Set<string>();
      for (const old of await listFormerTargets(this.#store)) {
        const isSame = old.id === server.id && key === await findStoredKey(this.#cipher, old);
        if (isSame && key !== undefined) repeated.add(old.sealed);
      }
      const edit = (all: Targets = []): Targets =>
        [{ ...server, sealed }].concat(all.filter((it) => !repeated.has(it.sealed)));
      await changeSystemRecord(this.#store, FORMER_TARGETS_KEY, edit, findRebuildable);
    }
  }

  /**
   * Finds the longest past that an earlier target has left at the URL, which must not expire early.
   */
  async #findLongestKeep(url: string): Promise<KeepSettings | undefined> {
    const all: KeepSettings[] = [];
    for (const { name, settings } of await this.#store.listBuckets()) {
      const id = targetIdOf(bucketUrlOf({ url }, name));
      const earlier = targetsOf(settings).find((target) => target.id === id) ??
        await findRemoval(this.#store, name, id);
      if (earlier !== undefined) all.push(earlier);
    }
    return findLongestKeep(all);
  }

  #change(edit: (targets: Targets) => Targets): Promise<void> {
    return changeSystemRecord<Targets>(this.#store, SERVER_TARGETS_KEY, (old) => edit(old ?? []));
  }
}

/** Returns whether the description neither has a recovery key nor asks for a plain copy. */
function lacksKey({ recoveryKey, encryption }: ServerTargetSpec): boolean {
  return recoveryKey === undefined && encryption !== "off";
}

function optionsOf(
  { region, bytesPerSecond, timetable, capabilities, rules, excluded = [], included = [] }:
    ServerTargetSpec,
  old?: BucketChoice,
): Omit<ServerTarget, "id" | "url" | "sealed" | "isDeclared" | "addedMs"> {
  const merge = (kept: readonly string[] = [], added = excluded, dropped = included): string[] =>
    [...new Set([...kept.filter((name) => !dropped.includes(name)), ...added])].sort();
  return {
    region,
    bytesPerSecond,
    timetable,
    ...(capabilities && { capabilities }),
    copiesDeletions: rules.some(({ copiesDeletions }) => copiesDeletions),
    excluded: merge(old?.excluded, excluded, included),
    included: merge(old?.included, included, excluded),
  };
}

function requireRoom(others: Targets, url: string): void {
  const outer = others.find((other) =>
    url.startsWith(`${other.url}/`) || other.url.startsWith(`${url}/`)
  );
  const max = LIMITS.replicationServerTargetsMax;
  if (outer === undefined && others.length < max) return;
  const message = outer === undefined
    ? `A server can have at most ${max} targets for --all.`
    : `The target overlaps with ${outer.url}. Use another bucket or prefix.`;
  throw invalidArgument(message);
}
