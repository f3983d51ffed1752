/**
 * A server under test, consisting of one process or a cluster. Subjects that are not being measured
 * are paused.
 */

import { LocalPostgres } from "../../scripts/local_postgres.ts";
import { printLine } from "../../src/cli/print.ts";
import type { Credentials } from "../../tests/contract/http_store/signer.ts";
import { makeCertificate, writeCertificate } from "../../tests/support/services/certificate.ts";
import { CREDENTIALS } from "../../tests/support/clients/raw_request.ts";
import { Child } from "./child.ts";
import { Connection } from "./connection.ts";
import { delay } from "./delay.ts";
import type { Endpoint } from "./requests.ts";
import { cpuMsOf } from "./usage.ts";

export const BUCKET = "bench";

const CLUSTER_NODES = 3;
const BUCKET_MS_MAX = 20_000;
/** The length of a rest. It exceeds the two seconds for which zs3 may defer syncing new files. */
const REST_MS = 2250;
/** The share of a core that an idle process may use. The timers of four threads take 2%. */
const IDLE_CPU_SHARE = 0.03;
/** The lowest allowance for a rest, because CPU time is counted in steps of 10 ms. */
const IDLE_CPU_MS_MIN = 20;
const REST_POLL_MS = 50;
const REST_MS_MAX = 60_000;

export class Subject implements Endpoint, AsyncDisposable {
  caCertificate: string | undefined;
  readonly #children: readonly Child[];
  readonly #database: AsyncDisposable | undefined;

  constructor(
    readonly name: string,
    readonly port: number,
    readonly credentials: Credentials,
    children: readonly Child[],
    database?: AsyncDisposable,
    /** The ports of a cluster's other nodes, over which a benchmark may spread its load. */
    readonly otherPorts: readonly number[] = [],
  ) {
    this.#children = children;
    this.#database = database;
  }

  get url(): string {
    return `${this.caCertificate === undefined ? "http" : "https"}://127.0.0.1:${this.port}`;
  }

  /** The id of the first process. */
  get pid(): number {
    return this.#children[0]?.pid ?? NaN;
  }

  get pids(): number[] {
    return this.#children.map(({ pid }) => pid);
  }

  /**
   * Pauses a single server. Cluster nodes keep running, because they would consider each other
   * unreachable.
   */
  pause(): void {
    if (this.#children.length === 1) this.#children[0]?.signal("SIGSTOP");
  }

  resume(): void {
    for (const child of this.#children) child.signal("SIGCONT");
  }

  /**
   * Waits until the server stops using CPU time, so that deferred work does not affect the next
   * measurement.
   */
  async rest(restMs = REST_MS, limitMs = REST_MS_MAX): Promise<void> {
    const end = performance.now() + limitMs;
    const idleCpuMs = Math.max(IDLE_CPU_MS_MIN, restMs * IDLE_CPU_SHARE * this.#children.length);
    let quiet = { sinceMs: performance.now(), cpuMs: this.cpuMs() };
    while (performance.now() < quiet.sinceMs + restMs) {
      if (performance.now() > end) {
        return printLine(
          Deno.stderr,
          `warning: ${this.name} is still busy after ${limitMs} ms`,
        );
      }
      await delay(REST_POLL_MS);
      const cpuMs = this.cpuMs();
      if (cpuMs > quiet.cpuMs + idleCpuMs) quiet = { sinceMs: performance.now(), cpuMs };
    }
  }

  /** Returns the total CPU time of all processes, in steps of 10 ms. */
  cpuMs(): number {
    return this.#children.reduce((sum, child) => sum + cpuMsOf(child), 0);
  }

  async stop(): Promise<void> {
    await Promise.all(this.#children.map((child) => child.stop()));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const child of this.#children) await child[Symbol.asyncDispose]();
    await this.#database?.[Symbol.asyncDispose]();
  }

  /** Creates the bucket with retries, because some servers listen before they are ready. */
  async makeBucket(): Promise<void> {
    const end = performance.now() + BUCKET_MS_MAX;
    for (;;) {
      try {
        using connection = await Connection.open(this);
        await connection.ask({ method: "PUT", path: `/${BUCKET}` });
        return;
      } catch (error) {
        if (performance.now() > end) throw error;
      }
      await delay(100);
    }
  }
}

/** Starts zs3 with the command in `words` and the data directory `${dir}/data`. */
export async function startZs3(
  name: string,
  words: readonly string[],
  dir: string,
): Promise<Subject> {
  return await ready(name, zs3Child(words, dir, []));
}

export async function startTls(
  words: readonly string[],
  dir: string,
  name = "tls",
): Promise<Subject> {
  const certificate = makeCertificate();
  const subject = await ready(
    name,
    zs3Child(words, dir, await writeCertificate(dir, certificate)),
  );
  subject.caCertificate = certificate.authority;
  return subject;
}

/** Starts a cluster and resolves when all nodes have joined. */
export async function startCluster(
  words: readonly string[],
  dir: string,
  size = CLUSTER_NODES,
  name = "cluster",
): Promise<Subject> {
  await using started = new AsyncDisposableStack();
  const environment = { ZS3_CLUSTER_SECRET: crypto.randomUUID() };
  const nodes: { readonly child: Child; readonly port: number }[] = [];
  for (let number = 1; number <= size; number++) {
    const nodeDir = `${dir}/${number}`;
    await Deno.mkdir(nodeDir);
    const bootstrap = nodes.slice(0, 1).map(({ port }) => `--bootstrap=127.0.0.1:${port}`);
    const flags = ["--distributed", "--discovery=off", ...bootstrap];
    const child = started.use(zs3Child(words, nodeDir, flags, environment));
    nodes.push({ child, port: await child.waitFor(() => child.findReadyPort()) });
  }
  started.move();
  const children = nodes.map(({ child }) => child);
  const [port = NaN, ...otherPorts] = nodes.map((node) => node.port);
  return new Subject(name, port, CREDENTIALS, children, undefined, otherPorts);
}

/**
 * Starts servers with a local PostgreSQL. The database is never paused, because it is idle between
 * loads.
 */
export async function startScale(
  name: string,
  servers: number,
  words: readonly string[],
  dir: string,
): Promise<Subject> {
  await using started = new AsyncDisposableStack();
  const postgres = started.use(await LocalPostgres.startTemporary(true));
  const environment = { ZS3_INDEX: postgres.url(), ZS3_CLUSTER_SECRET: crypto.randomUUID() };
  const children: Child[] = [];
  const ports: number[] = [];
  for (let number = 1; number <= servers; number++) {
    const serverDir = `${dir}/${number}`;
    await Deno.mkdir(serverDir);
    const flags = ["--distributed", "--discovery=off"];
    const child = started.use(zs3Child(words, serverDir, flags, environment));
    children.push(child);
    ports.push(await child.waitFor(() => child.findReadyPort()));
  }
  started.move();
  const [port = NaN, ...otherPorts] = ports;
  return new Subject(name, port, CREDENTIALS, children, postgres, otherPorts);
}

function zs3Child(
  words: readonly string[],
  dir: string,
  flags: readonly string[],
  environment: Readonly<Record<string, string>> = {},
): Child {
  const port = words.some((word) => word.startsWith("--port=")) ? [] : ["--port=0"];
  const usual = ["--host=127.0.0.1", ...port, `--data-dir=${dir}/data`];
  return new Child({ words: [...words, ...usual, ...flags], environment, dir });
}

/** Waits for the child's ready line, and kills the child if the wait fails. */
async function ready(name: string, child: Child): Promise<Subject> {
  await using started = new AsyncDisposableStack();
  started.use(child);
  const port = await child.waitFor(() => child.findReadyPort());
  started.move();
  return new Subject(name, port, CREDENTIALS, [child]);
}
