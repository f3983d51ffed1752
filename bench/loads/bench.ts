/**
 * The state that all scenarios of a run share: running servers, prepared data and a temporary
 * directory.
 */

import type { Peer } from "../harness/peers.ts";
import {
  BUCKET,
  startCluster,
  startScale,
  startTls,
  startZs3,
  type Subject,
} from "../harness/subject.ts";
import type { Options } from "./options.ts";

/** The measurement from one round, in the scenario's unit. */
export interface Figure {
  readonly value: number;
  readonly p50Ms?: number;
  readonly p99Ms?: number;
}

/** Measures the named subject once. Throws if any request fails. */
export type Measure = (bench: Bench, name: string) => Promise<Figure>;

const CEILING = [Deno.execPath(), "run", "-A", `${import.meta.dirname}/ceiling.ts`];

/** A benchmark environment. Disposing it kills all servers. */
export class Bench implements AsyncDisposable {
  readonly #running = new Map<string, Subject>();
  /** Every subject started so far, including stopped ones. */
  readonly #started: Subject[] = [];
  readonly #prepared = new Set<string>();
  #dirsMade = 0;

  constructor(
    readonly options: Options,
    readonly peers: readonly Peer[],
    readonly dir: string,
  ) {}

  /**
   * Returns the named server, starting it on first use, and pauses all others. Passing `dir`
   * selects a separate instance that uses the existing data in that directory.
   */
  async use(name: string, dir?: string): Promise<Subject> {
    const key = dir ?? name;
    const subject = this.#running.get(key) ?? await this.start(name, dir ?? await this.makeDir());
    this.#running.set(key, subject);
    if (dir === undefined) await this.once(`bucket in ${name}`, () => subject.makeBucket());
    this.pauseAll();
    subject.resume();
    return subject;
  }

  /**
   * Pauses the other servers and starts a new instance that `use` will not reuse. The caller owns
   * `dir`, which may already contain a data directory.
   */
  async start(name: string, dir: string): Promise<Subject> {
    this.pauseAll();
    const subject = await this.#start(name, dir);
    this.#started.push(subject);
    return subject;
  }

  pauseAll(): void {
    for (const subject of this.#running.values()) subject.pause();
  }

  async makeDir(): Promise<string> {
    const dir = `${this.dir}/${++this.#dirsMade}`;
    await Deno.mkdir(dir);
    return dir;
  }

  /** Runs `work` unless work with the same name has already completed. */
  async once(what: string, work: () => Promise<unknown>): Promise<void> {
    if (this.#prepared.has(what)) return;
    await work();
    this.#prepared.add(what);
  }

  /** Stops the server that uses `dir`. The next `use` restarts it. */
  async stop(dir: string): Promise<void> {
    await this.#running.get(dir)?.stop();
    this.#running.delete(dir);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const subject of this.#started) await subject[Symbol.asyncDispose]();
  }

  async #start(name: string, dir: string): Promise<Subject> {
    const { zs3, before } = this.options;
    if (name === "zs3") return await startZs3(name, zs3, dir);
    if (name === "zs3-before" && before !== undefined) return await startZs3(name, before, dir);
    if (name.startsWith("folder-")) {
      await Deno.mkdir(`${dir}/folder`);
      const words = name === "folder-zs3" ? zs3 : before ?? [];
      return await startZs3(name, [...words, `--buckets=${BUCKET}:dir=${dir}/folder`], dir);
    }
    if (name === "tls") return await startTls(zs3, dir);
    if (name === "unverified") return await startZs3(name, [...zs3, "--verify-reads=false"], dir);
    if (name === "ceiling") return await startZs3(name, CEILING, dir);
    if (name === "cluster") return await startCluster(zs3, dir);
    if (name === "scale") return await startScale(name, 1, zs3, dir);
    if (name === "scale-2") return await startScale(name, 2, zs3, dir);
    const peer = this.peers.find((peer) => peer.name === name);
    if (peer === undefined) throw new RangeError(`there is no subject ${name}`);
    return await peer.start(dir);
  }
}
