/** Holds the site of each target URL. Only this file chooses between the kinds of target. */

import { storeBackground } from "../../base/async/background.ts";
import type { Problem } from "../../base/problem.ts";
import type { BucketInfo } from "../../store/object_store.ts";
import {
  findLocalPath,
  holdsVersions,
  isDirectory,
  type ReplicationTarget,
} from "../../store/rules/replication_targets.ts";
import { BucketSite } from "./bucket/bucket_site.ts";
import { HostProbes } from "./bucket/host_probes.ts";
import type { Finding } from "../../jobs/finding.ts";
import type { BucketTarget, Destination } from "./targets/destination.ts";
import { type Mirroring, MirrorSite } from "./mirror/mirror_site.ts";
import { UNSUPPORTED_MIRROR } from "./mirror/unsupported_mirror.ts";
import { HistorySite } from "./server/history_site.ts";
import { type ServerTarget, serverUrlOf } from "./targets/server_target.ts";
import type { ServerSite, Site, SiteContext } from "./targets/site.ts";
import { type DeclaredTarget, idOfName } from "./targets/target_store.ts";
import type { CheckKind } from "./targets/check.ts";
import { clearStateFault, listPlaces, recordCheck } from "./targets/proof.ts";

export interface SitesOptions extends Omit<SiteContext, "background"> {
  readonly declared: readonly DeclaredTarget[];
  /** The services of a standalone server that mirrors need. Absent in a cluster. */
  readonly mirroring?: Mirroring;
}

export class Sites implements AsyncDisposable {
  readonly #context: SitesOptions & SiteContext;
  /** The sites by URL. An unused one stays, because its destinations may still be open. */
  readonly #serverSites = new Map<string, ServerSite>();
  readonly #bucketSites = new Map<string, Site>();
  /** The probes of the bucket sites, by origin. */
  readonly #hosts = new Map<string, HostProbes>();
  #used: ReadonlySet<Site> = new Set();

  constructor(options: SitesOptions) {
    this.#context = { ...options, background: storeBackground(options.timers, options.log) };
  }

  /** The paths of the mirrors that are in use. */
  get directories(): string[] {
    return [...this.#serverSites].flatMap(([url, site]) =>
      this.#used.has(site) ? findLocalPath({ url }) ?? [] : []
    );
  }

  /** Returns the problems of the disks of those mirrors. */
  listDiskProblems(): Problem[] {
    return this.directories.flatMap((url) => this.findMirror({ url })?.findDiskProblem() ?? []);
  }

  /** Returns the site of a bucket's target. */
  of(target: Pick<ReplicationTarget, "url" | "serverTargetId">): Site {
    const { url } = target;
    if (holdsVersions(target)) return this.ofServer({ url: serverUrlOf(target) });
    return this.#bucketSites.getOrInsertComputed(url, () => {
      const create = () => new HostProbes(this.#context.timers);
      const host = this.#hosts.getOrInsertComputed(new URL(url).origin, create);
      return new BucketSite(url, this.#context, host);
    });
  }

  /** Returns the site of a server-wide target. */
  ofServer({ url }: Pick<ServerTarget, "url">): ServerSite {
    const { declared, mirroring } = this.#context;
    return this.#serverSites.getOrInsertComputed(url, () => {
      if (!isDirectory({ url })) return new HistorySite(url, this.#context);
      if (mirroring === undefined) return UNSUPPORTED_MIRROR;
      const isConfigured = declared.some((target) => target.url === url);
      return new MirrorSite(url, { ...this.#context, ...mirroring, isConfigured });
    });
  }

  /** Returns the site of a target that is a mirror, which only a single server can have. */
  findMirror(target: Pick<ReplicationTarget, "url" | "serverTargetId">): MirrorSite | undefined {
    const site = isDirectory(target) ? this.of(target) : undefined;
    return site instanceof MirrorSite ? site : undefined;
  }

  open(place: BucketTarget, signal?: AbortSignal): Promise<Destination> {
    return this.of(place.target).open(place, signal);
  }

  /** Passes each site its targets. Call it before the queues of deleted buckets are discarded. */
  async update(
    active: readonly BucketTarget[],
    servers: readonly ServerTarget[],
    buckets: readonly BucketInfo[],
  ): Promise<void> {
    const placesOf = Map.groupBy(active, ({ target }) => this.of(target));
    const serverOf = new Map<Site, ServerTarget>(servers.map((it) => [this.ofServer(it), it]));
    const earlier = this.#used;
    this.#used = new Set([...placesOf.keys(), ...serverOf.keys()]);
    for (const site of this.#used.union(earlier)) {
      await site.update({ server: serverOf.get(site), places: placesOf.get(site) ?? [], buckets });
    }
    for (const host of this.#hosts.values()) {
      this.#context.background.run("replication probes", () => host.runIfDue());
    }
  }

  /** Reads the users and settings back from all server-wide targets, or from the named target. */
  async verifyStates(
    name: string | undefined,
    kind: CheckKind,
  ): Promise<{ url: string; problem?: string }[]> {
    const { store, serverTargets } = this.#context;
    const servers = (await serverTargets.list()).map(({ url }) => url);
    // The mirror of a single bucket has the users too.
    const urls = name === undefined
      ? servers
      : [...servers, ...this.directories].filter((url) => idOfName(url) === idOfName(name));
    const states = [];
    for (const url of new Set(urls)) {
      const found = await this.ofServer({ url }).verifyState();
      const places = await this.listPlaces(url);
      if (found.kind === "verified") {
        states.push({ url });
        await clearStateFault(store, places);
        continue;
      }
      states.push({ url, problem: found.reason });
      const result = found.kind === "unverified" ? "unreachable" : "failed";
      await recordCheck(store, places, kind, { result, reason: found.reason }, {
        hasStateFault: true,
      });
    }
    return states;
  }

  /** Returns the buckets' targets that a mirror or a server-wide target receives. */
  listPlaces(url: string): Promise<BucketTarget[]> {
    const isOwn = ({ target }: BucketTarget) =>
      holdsVersions(target) && serverUrlOf(target) === url;
    return listPlaces(this.#context.store, isOwn);
  }

  /** Reads the users and settings back from a target that has them, unless a change is waiting. */
  async proveState(target: ReplicationTarget): Promise<Finding | undefined> {
    const { serverTargetId } = target;
    if (serverTargetId === undefined) {
      return isDirectory(target) ? await this.ofServer(target).verifyState() : undefined;
    }
    const { store, serverTargets } = this.#context;
    const server = (await serverTargets.list()).find(({ id }) => id === serverTargetId);
    if (server === undefined) return undefined;
    const site = this.ofServer(server);
    const { mayWrite, outage, isSaved } = await site.findHealth(server, await store.listBuckets());
    return mayWrite && isSaved && outage === undefined ? await site.verifyState() : undefined;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#context.background[Symbol.asyncDispose]();
    for (const site of this.#serverSites.values()) await site[Symbol.asyncDispose]();
  }
}
