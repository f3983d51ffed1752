/** Writes the configured and the server-wide targets into the stored settings. */

import { eachLimited } from "../../../base/async/concurrency.ts";
import { ignoreThrown, S3Error } from "../../../base/errors.ts";
import { SYSTEM_BUCKET } from "../../../store/names.ts";
import type { BucketInfo } from "../../../store/object_store.ts";
import { ownTargets, targetsOf } from "../../../store/rules/replication_targets.ts";
import {
  ALL_BUCKETS,
  FORMER_TARGETS_KEY,
  isApplied,
  listFormerTargets,
  type ServerTarget,
} from "../targets/server_target.ts";
import type { SitesOptions } from "../sites.ts";

/** The buckets whose settings are changed concurrently, so that they share commits. */
const APPLY_CONCURRENCY = 16;

export const CHOOSE_ENCRYPTION = "The settings have a recovery key, so end the target's entry in " +
  "--replicate with ;encrypt or ;encrypt=off, and restart";
const NEVER_ENCRYPTED = "sends plaintext, because only a copy of all buckets can use the " +
  "recovery key: confirm that with ;encrypt=off in --replicate";

type TargetSettingsOptions = Pick<
  SitesOptions,
  "store" | "targets" | "serverTargets" | "declared" | "isOwn" | "log"
>;

export class TargetSettings {
  readonly #options: TargetSettingsOptions;
  /** The buckets whose declared targets have been applied, with their creation times. */
  readonly #declared = new Map<string, number>();
  #hasDeclaredAll = false;

  constructor(options: TargetSettingsOptions) {
    this.#options = options;
  }

  /** Applies the configuration to a bucket, and renews the encryption of its credentials. */
  async maintainBucket(bucket: BucketInfo): Promise<void> {
    const { targets, isOwn } = this.#options;
    await this.#applyDeclaredOnce(bucket);
    if (!isOwn(bucket.name)) return;
    for (const target of ownTargets(targetsOf(bucket.settings))) {
      await targets.renewCredentials(bucket.name, target);
    }
  }

  /**
   * Applies the configuration to the server-wide targets once, and renews the encryption of their
   * credentials. Returns those targets, including the former ones whose keys are retained.
   */
  async maintainServerTargets(): Promise<readonly ServerTarget[]> {
    const { store, serverTargets, declared, isOwn, log } = this.#options;
    if (!this.#hasDeclaredAll) {
      const specs = declared.filter(({ bucket }) => bucket === ALL_BUCKETS);
      for (const url of isOwn(SYSTEM_BUCKET) ? await serverTargets.undeclare(specs) : []) {
        log.notice(`replication of all buckets to ${url} is no longer configured`);
      }
      await serverTargets.applyDeclared(specs);
      this.#hasDeclaredAll = true;
      const started = new Set((await serverTargets.list()).map(({ url }) => url));
      for (const { bucket, url } of declared.filter((it) => it.encryption === "undecided")) {
        if (bucket !== ALL_BUCKETS) log.notice(`replication to ${url} ${NEVER_ENCRYPTED}`);
        else if (!started.has(url)) {
          log.notice(`replication to ${url} has not started. ${CHOOSE_ENCRYPTION}`);
        }
      }
    }
    const servers = await serverTargets.list();
    const former = await listFormerTargets(store);
    if (isOwn(SYSTEM_BUCKET)) {
      for (const server of servers) await serverTargets.renewCredentials(server);
      for (const server of former) await serverTargets.renewCredentials(server, FORMER_TARGETS_KEY);
    }
    return [...servers, ...former];
  }

  /** Gives this node's buckets the targets that the server-wide ones imply. */
  async applyServerTargets(): Promise<
    { buckets: readonly BucketInfo[]; servers: readonly ServerTarget[] }
  > {
    const { store, targets, serverTargets, isOwn } = this.#options;
    // In this order, a target that another node has just added never looks like a removed one.
    const buckets = await store.listBuckets();
    const servers = await serverTargets.list();
    const outdated = buckets.filter((bucket) => !isApplied(servers, bucket) && isOwn(bucket.name));
    await eachLimited(outdated, APPLY_CONCURRENCY, async ({ name }) => {
      // After a failure, the reports show the bucket as behind, and the next run tries again.
      await targets.applyServerTargets(name, servers).catch(ignoreThrown(S3Error));
    });
    return { servers, buckets: outdated.length === 0 ? buckets : await store.listBuckets() };
  }

  /**
   * Applies the configuration to a bucket once. Only the responsible node removes declared targets,
   * so that starting one node without the setting does not always end the replication.
   */
  async #applyDeclaredOnce({ name, createdMs, settings }: BucketInfo): Promise<void> {
    const specs = this.#options.declared.filter(({ bucket }) => bucket === name);
    const isAffected = specs.length > 0 ||
      (targetsOf(settings).some(({ isDeclared }) => isDeclared) && this.#options.isOwn(name));
    const isDone = this.#declared.get(name) === createdMs && settings?.replication !== undefined;
    if (!isAffected || isDone) return;
    for (const url of await this.#options.targets.applyDeclared(name, specs)) {
      this.#options.log.notice(`replication of ${name} to ${url} is no longer configured`);
    }
    this.#declared.set(name, createdMs);
  }
}
