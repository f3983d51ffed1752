/**
 * Keeps a node from encrypting with a master key that another node lacks. A key is agreed once all
 * members have confirmed it, and then stays agreed, so that an unreachable node stops no writes.
 * New objects get the first agreed key.
 *
 * A member may have been unreachable since the first key was set. While no key is agreed, a node
 * therefore uses the first key that no node is known to lack.
 */

import { systemTimers } from "../../base/async/timers.ts";
import { S3Error } from "../../base/errors.ts";
import { advise, type Problem } from "../../base/problem.ts";
import type { MasterKey } from "../../store/encryption/master_keys.ts";
import type { Store } from "../../store/store.ts";
import { idOf, type KeysAnswer, nameOf, type NodeKeys, type PeerKeys } from "./peer_keys.ts";

export interface KeyAgreementOptions {
  readonly store: Store<unknown>;
  readonly peers: Pick<PeerKeys, "own" | "ask">;
  /** The keys that were agreed before this start. */
  readonly agreed?: readonly MasterKey[];
  /** Stores the agreed keys. Must not throw. */
  readonly save?: (agreed: readonly MasterKey[]) => Promise<void>;
  /** Receives the ids of the reachable members' keys after each comparison. Must not throw. */
  readonly onCompared?: (ids: readonly string[]) => Promise<void>;
  /** Returns this node's `NodeKeys.absent`. */
  readonly listAbsent?: () => readonly string[];
}

/** The age at which a write that cannot have its key repeats the comparison in the background. */
const COMPARISON_MS_MAX = 5_000;

export class KeyAgreement {
  readonly #options: KeyAgreementOptions;
  /** This node's keys by their ids, newest first. */
  readonly #keys: ReadonlyMap<string, MasterKey>;
  readonly #agreed: Set<MasterKey>;
  #answers: readonly KeysAnswer[] | undefined;
  #comparedAtMs = -Infinity;
  #comparing: Promise<unknown> | undefined;

  constructor(options: KeyAgreementOptions) {
    this.#options = options;
    this.#keys = new Map(options.store.masterKeys.all.map((key) => [idOf(key), key]));
    this.#agreed = new Set(options.agreed);
  }

  /** Starts to answer other nodes, and to approve the key of every encrypted write. */
  enforce(): void {
    const { peers, store, listAbsent } = this.#options;
    peers.own = async ({ agreed }) => {
      await this.#agree(agreed);
      return { ...this.#own, absent: listAbsent?.() ?? [] };
    };
    store.masterKeys.approve = (wanted, isNamed) =>
      this.#agreed.has(wanted) ? wanted : this.#approve(wanted, isNamed);
  }

  /** Asks all members for their keys, and notifies them of any key that is agreed as a result. */
  async compare(): Promise<readonly KeysAnswer[]> {
    const { peers, onCompared } = this.#options;
    this.#comparedAtMs = systemTimers.elapsed();
    const answers = this.#answers = await peers.ask(this.#own);
    const common = this.#own.ids.filter((id) =>
      answers.every(({ keys }) => keys?.ids.includes(id))
    );
    const adopted = answers.flatMap(({ keys }) => keys?.agreed ?? []);
    if (await this.#agree([...common, ...adopted])) await peers.ask(this.#own);
    await onCompared?.(answers.flatMap(({ keys }) => keys?.ids ?? []));
    return answers;
  }

  /**
   * Reports each key that only some nodes have. That is expected unless new objects get the key.
   */
  async listProblems(ownAddress: string): Promise<Problem[]> {
    const nodes = [...await this.compare(), { address: ownAddress, keys: this.#own }]
      .flatMap(({ address, keys }) => keys ? [{ address, ...keys }] : []);
    const inUse = nodes.map(({ ids, agreed }) => ids.find((id) => agreed.includes(id)));
    const all = Map.groupBy(new Set(nodes.flatMap(({ ids }) => ids)), nameOf);
    return [...all].flatMap(([name, ids]) => {
      // If two keys have the same name, prefer the key that encrypts new objects.
      const id = ids.find((it) => inUse.includes(it)) ?? ids.toSorted()[0] ?? "";
      const lacking = nodes.filter((node) => !node.ids.includes(id)).map((node) => node.address);
      if (lacking.length === 0) return [];
      const effect = inUse.includes(id) ? ", which cannot read newly encrypted objects" : "";
      return {
        kind: "master-keys-differ",
        subject: name,
        message: `the master key ${name} is missing or different on ${lacking.join(", ")}${effect}`,
        actions: advise("Give all nodes the same ZS3_ENCRYPTION_KEYS, and restart them one by one"),
        ...(effect === "" && { isExpected: true as const }),
      };
    });
  }

  /**
   * Throws InvalidRequest unless all nodes have the newest key. Returns the nodes that may go on
   * encrypting with the old key, each with the reason.
   */
  async checkBeforeRekey(oldName: string): Promise<Map<string, string>> {
    const answers = await this.compare();
    const newest = await this.#options.store.masterKeys.newest();
    if (!this.#agreed.has(newest) || this.#listLacking(newest).length > 0) {
      const message = `${this.#explain(newest)}. Nothing was changed`;
      throw new S3Error("InvalidRequest", { message });
    }
    return new Map(answers.flatMap(({ address, keys }): [string, string][] => {
      if (keys === undefined) return [[address, "this node is unreachable"]];
      const first = keys.ids.find((id) => keys.agreed.includes(id)) ?? "";
      return nameOf(first) === oldName ? [[address, `put ${newest.name} first on this node`]] : [];
    }));
  }

  get #own(): NodeKeys {
    return { ids: [...this.#keys.keys()], agreed: [...this.#agreed].map(idOf) };
  }

  /** Returns whether any of the keys is newly agreed. */
  async #agree(ids: readonly string[]): Promise<boolean> {
    const { size } = this.#agreed;
    for (const [id, key] of this.#keys) if (ids.includes(id)) this.#agreed.add(key);
    if (this.#agreed.size === size) return false;
    await this.#options.save?.([...this.#agreed]);
    return true;
  }

  async #approve(wanted: MasterKey, isNamed: boolean): Promise<MasterKey> {
    const listUsable = () =>
      (isNamed ? [wanted] : [...this.#keys.values()]).filter((key) =>
        this.#agreed.size > 0 ? this.#agreed.has(key) : this.#listLacking(key).length === 0
      );
    const compare = () =>
      this.#comparing ??= this.compare().finally(() => this.#comparing = undefined);
    if (this.#answers === undefined || listUsable().length === 0) await compare();
    else if (systemTimers.elapsed() - this.#comparedAtMs > COMPARISON_MS_MAX) {
      compare().catch(() => {}); // Status repeats the comparison, and reports its failure.
    }
    const [first] = listUsable();
    if (first !== undefined) return first;
    throw new S3Error("ServiceUnavailable", { message: `${this.#explain(wanted)}.` });
  }

  #listLacking(key: MasterKey): string[] {
    return (this.#answers ?? []).filter(({ keys }) => keys?.ids.includes(idOf(key)) === false)
      .map(({ address }) => address);
  }

  #explain(key: MasterKey): string {
    const reasons = [
      ...this.#listLacking(key).map((address) => `${address} lacks it`),
      ...(this.#answers ?? []).flatMap((it) => it.keys ? [] : `${it.address} is unreachable`),
    ];
    return `All nodes must have the master key ${key.name} before it is used: ${
      reasons.join("; ")
    }`;
  }
}
