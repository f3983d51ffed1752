/**
 * A client that gives every background job work. It writes each key once and deletes some later, so
 * no later write can hide an object that has vanished or returned.
 */

import { S3Error } from "../../src/base/errors.ts";
import { allVersions } from "../../src/store/all_versions.ts";
import type { ObjectStore } from "../../src/store/object_store.ts";
import type { SeededRandom } from "../support/seed.ts";
import type { Contents } from "./contents.ts";
import { GuaranteeViolation } from "./history.ts";
import { ConnectionLost } from "./node_connection.ts";
import { putContent } from "./object_steps.ts";
import type { SimCluster } from "./sim_cluster.ts";
import { ARCHIVE, type SimJobs, WEBHOOK_ARN } from "./sim_jobs.ts";

const CACHE_BYTES = 30_000;
const SETTINGS = {
  [ARCHIVE]: {
    notification: JSON.stringify([
      { id: "all", target: WEBHOOK_ARN, events: ["ObjectCreated:*"], prefix: "", suffix: "" },
    ]),
  },
  expiring: {
    lifecycle: JSON.stringify([
      { id: "all", isEnabled: true, filter: {}, expiration: { kind: "days", days: 1 } },
    ]),
  },
  cache: { quota: JSON.stringify({ bytes: CACHE_BYTES, whenFull: "evict" }) },
};

export class ArchiveClient {
  readonly #kept = new Set<string>();
  readonly #deleted = new Set<string>();
  #writes = 0;

  constructor(
    readonly cluster: SimCluster,
    readonly random: SeededRandom,
    readonly contents: Contents,
  ) {}

  /** The acknowledged keys that no deletion has named. */
  get kept(): ReadonlySet<string> {
    return this.#kept;
  }

  async prepare(): Promise<void> {
    for (const [name, settings] of Object.entries(SETTINGS)) {
      await this.cluster.doors()[0].request(async (store) => {
        await store.createBucket(name, { owner: "sim", acl: "private" });
        await store.updateBucket(name, { settings });
      });
    }
  }

  async run(isOver: () => boolean): Promise<void> {
    while (!isOver()) {
      await this.cluster.loop.sleep(this.random.below(6_000));
      if (this.random.oneIn(4)) await this.delete();
      else await this.write(this.random.pick(Object.keys(SETTINGS)));
    }
  }

  async write(bucket = ARCHIVE, make = () => this.contents.make()): Promise<boolean> {
    const target = { bucket, key: `key-${this.#writes++}` };
    const isStored = await this.#try((store) => putContent(store, target, make()));
    if (isStored && bucket === ARCHIVE) this.#kept.add(target.key);
    return isStored;
  }

  /** Deletes the oldest object, which every snapshot is likely to have. */
  async delete(): Promise<void> {
    const [key] = this.#kept;
    if (!this.#kept.delete(key)) return;
    if (await this.#try((store) => store.delete({ bucket: ARCHIVE, key }))) this.#deleted.add(key);
  }

  /** Checks the objects, and waits until every job has done its work. */
  async check(jobs: SimJobs): Promise<void> {
    for (const door of this.cluster.doors()) {
      const listed = new Set((await listObjects(door, ARCHIVE)).map(({ key }) => key));
      const lost = this.#kept.difference(listed);
      const back = this.#deleted.intersection(listed);
      if (lost.size > 0) throw new GuaranteeViolation(`${door.node} has lost ${[...lost]}`);
      if (back.size > 0) throw new GuaranteeViolation(`${[...back]} returned on ${door.node}`);
    }
    for (let round = 0;; round++) {
      const undone = await this.#findUndone(jobs);
      if (undone === undefined) return;
      if (round === 60) throw new GuaranteeViolation(undone);
      await this.cluster.loop.sleep(10_000);
    }
  }

  async #findUndone({ notified, copies }: SimJobs): Promise<string | undefined> {
    const [door] = this.cluster.doors();
    if (!this.#kept.isSubsetOf(notified)) return "events were lost";
    if (!this.#kept.isSubsetOf(copies)) return "the target lacks objects";
    if (!this.#deleted.isDisjointFrom(copies)) return "the target has deleted objects";
    if ((await listObjects(door, "expiring")).length > 0) return "objects do not expire";
    const bytes = (await listObjects(door, "cache")).reduce((sum, { size }) => sum + size, 0);
    return bytes > CACHE_BYTES ? "the cache exceeds its quota" : undefined;
  }

  /** Returns whether a ready node has acknowledged the request. */
  async #try(request: (store: ObjectStore) => Promise<unknown>): Promise<boolean> {
    const doors = this.cluster.doors().filter(({ node }) => this.cluster.isReady(node));
    return doors.length > 0 && await this.random.pick(doors).request(request).then(
      () => true,
      (error) => {
        if (error instanceof S3Error || error instanceof ConnectionLost) return false;
        throw error;
      },
    );
  }
}

export async function listObjects(door, bucket: string) {
  const pages = await door.request((store) => Array.fromAsync(allVersions(store, bucket)));
  return pages.flat().map(({ object }) => object);
}
