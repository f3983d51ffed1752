/**
 * Runs tests against real zs3 processes on a private network, and attaches their logs to failures.
 */

import { assertEquals } from "@std/assert";
import type { ObjectStore } from "../../src/store/object_store.ts";
import { S3Connection } from "../contract/http_store/connection.ts";
import { HttpStore } from "../contract/http_store.ts";
import { WHOLE_LIST } from "../contract/object_store/support.ts";
import type { HostProgram } from "./host_program.ts";
import { canMakeNetworks, type Network } from "./namespaces.ts";
import { NODE_PORT } from "./cluster_program.ts";
import { RealCluster, type StartOptions } from "./real_cluster.ts";

export const CREDENTIALS = {
  accessKey: "minioadmin",
  secretKey: "minioadmin",
  region: "eu-central-1",
};

/**
 * The time within which a cluster must continue without one of its nodes. The simulator enforces
 * the promised 2 s. This limit allows for a busy machine, but still catches a request that waits
 * for a hung or dead node until the client times out.
 */
export const FAILOVER_MS_MAX = 20_000;
/** A timeout far above the duration of anything that a test waits for. */
const WAIT_MS_MAX = 120_000;
/** The pause between probes is a tenth of the time waited so far, within these bounds. */
const PAUSE_MS_MIN = 50;
const PAUSE_MS_MAX = 200;

export interface ClusterTestOptions {
  /** The number of nodes. */
  readonly nodes?: number;
  /** The flags for every node, in addition to the defaults below. */
  readonly flags?: readonly string[];
  /** Whether the test starts the nodes itself. */
  readonly isUnstarted?: boolean;
  /** Whether to skip the test. The caller is responsible for printing the reason. */
  readonly ignore?: boolean;
}

const canRun = await canMakeNetworks();

/** Registers a test. It is skipped, with a notice, where network namespaces are unavailable. */
export function clusterTest(
  name: string,
  options: ClusterTestOptions,
  run: (cluster: TestCluster) => Promise<void>,
): void {
  const { ignore = false } = options;
  Deno.test({ name, ignore: ignore || !canRun }, async () => {
    await using cluster = await TestCluster.make(options);
    try {
      if (options.isUnstarted !== true) await cluster.startAll();
      await run(cluster);
    } catch (cause) {
      const text = cause instanceof Error ? cause.stack ?? cause.message : String(cause);
      throw new Error(`${text}\n${cluster.real.logs()}`, { cause });
    }
  });
}

/** The part of `/_zs3/status` that tests inspect. */
export interface Status {
  readonly isReady: boolean;
  readonly underReplicatedBlocks: number;
  readonly recordsBehind: number;
  readonly garbageWaitingBlocks: number;
  readonly dedupSavedBytes: number;
  readonly members: readonly { readonly member: string; readonly state: string }[];
  readonly counters: Readonly<Record<string, number>>;
}

/** Nodes that share a secret and join with --bootstrap, together with a client for each. */
export class TestCluster implements AsyncDisposable {
  readonly real: RealCluster;
  readonly secret = crypto.randomUUID();
  readonly #flags: readonly string[];
  readonly #stores = new Map<number, HttpStore>();
  readonly #connections = new Map<number, S3Connection>();

  static async make({ nodes = 3, flags = [] }: ClusterTestOptions): Promise<TestCluster> {
    return new TestCluster(await RealCluster.make(nodes), flags);
  }

  private constructor(real: RealCluster, flags: readonly string[]) {
    this.real = real;
    this.#flags = flags;
  }

  get network(): Network {
    return this.real.network;
  }

  get numbers(): number[] {
    return this.real.nodes.map(({ number }) => number);
  }

  /** Starts the first node, and then the others concurrently. */
  async startAll(): Promise<void> {
    const [first = 1, ...others] = this.numbers;
    await this.start(first);
    const bootstrap = [this.bootstrap(first)];
    await all(others.map((number) => this.start(number, { flags: bootstrap })));
  }

  /** Returns the --bootstrap flag for these nodes. */
  bootstrap(...numbers: readonly number[]): string {
    const addresses = numbers.map((number) => `${this.real.node(number).address}:${NODE_PORT}`);
    return `--bootstrap=${addresses.join(",")}`;
  }

  /** Starts a node and waits until it has joined. It gets no --bootstrap unless `flags` has one. */
  start(number: number, { flags = [], environment, ...rest }: StartOptions = {}) {
    return this.real.start(number, {
      ...rest,
      flags: withoutRepeated([
        "--gossip-interval-ms=500",
        "--discovery=off",
        `--region=${CREDENTIALS.region}`,
        ...this.#flags,
        ...flags,
      ]),
      environment: { ZS3_CLUSTER_SECRET: this.secret, ...environment },
    });
  }

  program(number: number): HostProgram {
    return this.real.program(number);
  }

  /** Returns an ObjectStore client for the node. */
  store(number: number): ObjectStore {
    const store = this.#stores.get(number) ?? new HttpStore(this.real.url(number), CREDENTIALS);
    this.#stores.set(number, store);
    return store;
  }

  /** Returns a raw S3 connection to the node. */
  connection(number: number): S3Connection {
    const connection = this.#connections.get(number) ??
      new S3Connection(this.real.url(number), CREDENTIALS);
    this.#connections.set(number, connection);
    return connection;
  }

  async status(number: number): Promise<Status> {
    return await this.page(number, "status") as Status;
  }

  /** Requests the admin endpoint `/_zs3/<page>` as the administrator. */
  async page(number: number, page: string): Promise<unknown> {
    const request = { method: "GET", bucket: "_zs3", key: page } as const;
    const reply = await this.connection(number).send(request);
    return JSON.parse(await reply.text());
  }

  /**
   * Waits until the running nodes have exactly these members, have caught up, and lack no replicas.
   */
  async whole(numbers: readonly number[] = this.real.running): Promise<void> {
    await eventually("the cluster is whole", async () => {
      for (const number of numbers) {
        const { isReady, underReplicatedBlocks, recordsBehind, members } = await this.status(
          number,
        );
        const states = members.map(({ state }) => state).filter((state) => state !== "gone");
        assertEquals(
          { number, isReady, underReplicatedBlocks, recordsBehind, states },
          {
            number,
            isReady: true,
            underReplicatedBlocks: 0,
            recordsBehind: 0,
            states: numbers.map(() => "settled"),
          },
        );
      }
    });
  }

  /** Lists the keys and ETags of a bucket through the node. */
  async list(number: number, bucket: string): Promise<string[]> {
    const { entries } = await this.store(number).list(bucket, WHOLE_LIST);
    return entries.map((entry) =>
      entry.kind === "object" ? `${entry.object.key} ${entry.object.etag}` : entry.prefix
    );
  }

  /** Returns the sorted hashes of the blocks on the node's disk. */
  async blocks(number: number): Promise<string[]> {
    const root = `${this.real.dataDir(number)}/.cas`;
    const hashes: string[] = [];
    for await (const folder of Deno.readDir(root)) {
      for await (const { name } of Deno.readDir(`${root}/${folder.name}`)) {
        hashes.push(name.replace(/\.blob$/, ""));
      }
    }
    return hashes.toSorted();
  }

  blockPath(number: number, hash: string): string {
    return `${this.real.dataDir(number)}/.cas/${hash.slice(0, 2)}/${hash}.blob`;
  }

  /** Discards the node's clients, so that later requests use new connections. */
  forget(number: number): void {
    void this.#stores.get(number)?.[Symbol.asyncDispose]();
    this.#connections.get(number)?.[Symbol.dispose]();
    this.#stores.delete(number);
    this.#connections.delete(number);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const number of this.numbers) this.forget(number);
    await this.real[Symbol.asyncDispose]();
  }
}

/** Retries the probe until it succeeds. On timeout, throws its last error. */
export async function eventually(
  what: string,
  probe: () => Promise<void>,
): Promise<void> {
  const startMs = performance.now();
  const endMs = startMs + WAIT_MS_MAX;
  for (;;) {
    // The last probe starts after the deadline, in case the machine was suspended until then.
    const isLast = performance.now() > endMs;
    try {
      return await probe();
    } catch (cause) {
      if (isLast) throw new Error(`it never came about that ${what}`, { cause });
      const pauseMs = Math.max(PAUSE_MS_MIN, (performance.now() - startMs) / 10);
      await new Promise((resolve) => setTimeout(resolve, Math.min(pauseMs, PAUSE_MS_MAX)));
    }
  }
}

/**
 * Works like `Promise.all`, but waits for all promises to settle so that no work outlives a
 * failure.
 */
export async function all<T>(works: readonly Promise<T>[]): Promise<T[]> {
  await Promise.allSettled(works);
  return await Promise.all(works);
}

/** Keeps only the last occurrence of each flag. */
function withoutRepeated(flags: readonly string[]): string[] {
  return Array.from(new Map(flags.map((flag) => [flag.replace(/=.*/, ""), flag])).values());
}
