/**
 * Runs all clients of a simulation and checks their histories. It accesses the cluster only through
 * client connections.
 */

import { sleep, type Timers } from "../../src/base/async/timers.ts";
import { ask, type Patience, Tally } from "./client_request.ts";
import { BucketClient } from "./bucket_client.ts";
import { BUCKET_MODEL, type BucketAction, withoutBlind } from "./bucket_model.ts";
import { type ContentOptions, Contents } from "./contents.ts";
import type { NodeConnection, NodeConnections } from "./node_connection.ts";
import { assertLinearizable, GuaranteeViolation, History, Sequence } from "./history.ts";
import { KeyClient, type KeyStep, type KeyWorld, type ListedVersionEntry } from "./key_client.ts";
import { assertListing, type Listing } from "./listing_check.ts";
import { KEY_MODEL, type KeyAction, withoutUnseen } from "./object_model.ts";
import { allVersions } from "../../src/store/all_versions.ts";
import type { ObjectStore } from "../../src/store/object_store.ts";
import { readContent, versionOf } from "./object_steps.ts";
import { randomFor } from "./sim_random.ts";

export interface WorkloadOptions {
  readonly seed: number;
  readonly doors: NodeConnections;
  /** The clients' timers, which have no skew. */
  readonly timers: Timers;
  readonly clients: number;
  readonly stepsEach: number;
  readonly keys: readonly string[];
  readonly keySteps: readonly KeyStep[];
  readonly bodySizes: readonly number[];
  readonly bodyVariants?: ContentOptions["variants"];
  readonly thinkMsMax: number;
  /** Whether the bucket is versioned. */
  readonly isVersioned?: boolean;
  /** The bucket's event notification configuration. */
  readonly notification?: string;
  /** The clients' request timeout. */
  readonly requestMsMax: number;
}

const KiB = 1024;

export const USUAL_WORKLOAD = {
  clients: 4,
  stepsEach: 60,
  keys: ["a", "b", "dir/a", "dir/b"],
  keySteps: [
    ...["put", "put", "put", "get", "get", "get", "head", "range"],
    ...["delete", "tag", "copy", "list", "list", "upload"],
  ] as readonly KeyStep[],
  // The sizes cover inline, single-block and multi-block objects.
  bodySizes: [0, 10, 4 * KiB - 1, 4 * KiB, 20 * KiB, 20 * KiB, 1024 * KiB + 1],
  thinkMsMax: 400,
  requestMsMax: 10_000,
} as const satisfies Partial<WorkloadOptions>;

export const BUCKET = "main";

export class Workload {
  readonly tally = new Tally();
  readonly contents: Contents;
  readonly #options: WorkloadOptions;
  readonly #keys: History<KeyAction>;
  readonly #buckets: History<BucketAction>;
  readonly #sequence = new Sequence();
  readonly #listings: Listing[] = [];
  readonly #versions: ListedVersionEntry[] = [];

  constructor(options: WorkloadOptions) {
    const { seed, bodySizes, bodyVariants = 3, timers } = options;
    this.#options = options;
    const contentRandom = randomFor(seed, "contents");
    this.contents = new Contents({ sizes: bodySizes, variants: bodyVariants }, contentRandom);
    const startMs = timers.elapsed();
    const nowMs = () => timers.elapsed() - startMs;
    this.#keys = new History(this.#sequence, nowMs);
    this.#buckets = new History(this.#sequence, nowMs);
  }

  /** Creates the shared bucket, retrying until it exists. */
  async prepare(): Promise<void> {
    for (let attempt = 0; attempt < 100; attempt++) {
      const [door] = this.#options.doors();
      const answer = door &&
        await ask(
          door,
          this.#patience,
          (store) => this.#makeBucket(store),
        );
      if (answer?.kind === "ok") return;
      await sleep(this.#options.timers, 1000);
    }
    throw new GuaranteeViolation("the first bucket couldn't be made");
  }

  async #makeBucket(store: ObjectStore): Promise<void> {
    if (await store.findBucket(BUCKET) === undefined) {
      await store.createBucket(BUCKET, { owner: "sim", acl: "private" });
    }
    if (this.#options.isVersioned === true) {
      await store.updateBucket(BUCKET, { versioning: "Enabled" });
    }
    const { notification } = this.#options;
    if (notification !== undefined) {
      await store.updateBucket(BUCKET, { settings: { notification } });
    }
  }

  /** Runs all clients to completion. Each one repeats its steps while `isRepeated` holds. */
  async run(isRepeated = () => false): Promise<void> {
    const { seed, clients, stepsEach } = this.#options;
    const keyClients = Array.from({ length: clients }, (_, index) => {
      const name = `client-${index + 1}`;
      return new KeyClient(name, this.#keyWorld(), randomFor(seed, name));
    });
    const bucketClient = new BucketClient("buckets", {
      ...this.#patience,
      doors: this.#options.doors,
      contents: this.contents,
      history: this.#buckets,
      thinkMsMax: this.#options.thinkMsMax,
    }, randomFor(seed, "buckets"));
    await Promise.all([...keyClients, bucketClient].map(async (client) => {
      do await client.run(stepsEach); while (isRepeated());
    }));
  }

  /** Reads and lists everything through every node. Call it after the cluster has healed. */
  async readAll(): Promise<void> {
    for (const door of this.#options.doors()) {
      const world = { ...this.#keyWorld(), doors: () => [door] };
      const reader = new KeyClient(`reader of ${door.node}`, world, randomFor(0, door.node));
      await reader.readAll();
      await this.#readVersions(door);
    }
  }

  /**
   * Checks that every acknowledged version is readable and listed, and that no write created two
   * versions.
   */
  async #readVersions(door: NodeConnection): Promise<void> {
    if (this.#versions.length === 0) return;
    const entries = await door.request(async (store) =>
      (await Array.fromAsync(allVersions(store, BUCKET))).flat()
    );
    const objects = entries.flatMap((entry) => entry.kind === "object" ? [entry.object] : []);
    const listed = new Set(objects.map(({ versionId }) => versionId));
    const written = objects.map((object) => versionOf(object, this.contents).id);
    if (new Set(written).size < written.length) {
      throw new GuaranteeViolation(`${door.node} lists a write twice: ${written.toSorted()}`);
    }
    for (const version of this.#versions) {
      const { key, versionId, id } = version;
      const found = await door.request((store) => readContent(store, version, this.contents));
      if (found.id === id && listed.has(versionId)) continue;
      throw new GuaranteeViolation(
        `${door.node} gives ${found.id} as version ${versionId} of ${key}`,
      );
    }
  }

  /** Throws GuaranteeViolation if the recorded histories violate a guarantee. */
  check(): void {
    assertLinearizable(KEY_MODEL, this.#keys, withoutUnseen);
    assertLinearizable(BUCKET_MODEL, this.#buckets, withoutBlind);
    const entries = this.#keys.bySubject();
    for (const listing of this.#listings) assertListing(listing, entries);
  }

  get #patience(): Patience {
    const { timers, requestMsMax } = this.#options;
    return { timers, msMax: requestMsMax, tally: this.tally };
  }

  #keyWorld(): KeyWorld {
    const { keys, keySteps, doors, thinkMsMax } = this.#options;
    return {
      ...this.#patience,
      bucket: BUCKET,
      keys,
      steps: keySteps,
      doors,
      contents: this.contents,
      history: this.#keys,
      listings: this.#listings,
      versions: this.#versions,
      sequence: this.#sequence,
      thinkMsMax,
    };
  }
}
