/**
 * A disk that knows whether it is fast, slow or hanging. `diskFiles` finds the disk of each path
 * here. Calls to the data directory's file system are direct. Those to any other are queued for a
 * thread (see remote_calls.ts).
 */

import { existsSync, rmdirSync, statfsSync } from "node:fs";
import process from "node:process";
import { systemTimers, type Timers, waitAtMost } from "../async/timers.ts";
import { MiB } from "../limits.ts";
import { advise, type Problem } from "../problem.ts";
import { createAclCalls } from "./acl_calls.ts";
import {
  DiskChannel,
  HANGING_MS,
  ignoreStalled,
  type LendThread,
  STALLED_MS,
} from "./disk_channel.ts";
import { DiskThread } from "./disk_thread.ts";
import { isWithin } from "./paths.ts";
import { remoteCalls } from "./remote_calls.ts";
import { createSystemCalls, type SystemCalls } from "./system_calls.ts";

/** A stalled disk has an overdue call, and may be spinning up. */
export type DiskState = "fast" | "slow" | "stalled" | "hanging";

export const NO_RESPONSE = `has not responded for ${HANGING_MS / 1000} seconds`;
export const HANGING_REMEDY =
  "Check its cable, power or file server. zs3 uses it again as soon as it responds";
/** A read that takes longer than this, plus 1 ms per MiB, has probably waited for the device. */
const CACHED_READ_MS = 0.5;
/** The excess time of recent reads at which a disk is slow. Fast reads shrink that sum. */
const SLOW_MS = 12;
/** A disk stays slow for this multiple of that sum, which bounds the share of blocked time. */
const SLOW_FACTOR = 30;
const SLOW_PERIOD_MS_MAX = 10_000;
/** The time for which a disk is assumed to keep spinning. Drives wait for a minute or more. */
const SPINNING_MS = 30_000;
/** The time after a prefetch in which reads of a fast disk need none, which bounds their cost. */
const AWAKE_MS = 10;
const PREFETCHED_ENTRIES = 16;
/** Linux fetches only 128 KiB at a time for small reads, and each fetch can cost a seek. */
const READ_AHEAD_BYTES = 2 * MiB;
/** The duration of a read-ahead that shows a long queue, in which no synchronous read may wait. */
const QUEUED_MS = 100;
const PROBE_INTERVAL_MS = 5_000;
const SPARE_THREAD_MS = 30_000;

/** A snapshot, so that disks keep real time while a test simulates that of the other components. */
const realTimers: Timers = { ...systemTimers };
const direct = createSystemCalls({ existsSync, rmdirSync, statfsSync }, createAclCalls());
/** The disks whose calls run on a thread. */
const separate = new Set<Disk>();
/** The threads that no disk uses, with the most recently used one last. */
const spares: { readonly thread: DiskThread; readonly sinceMs: number }[] = [];
/** The listeners of `reportStalls`. */
const stallListeners = new Set<(root: string) => void>();
/** The destination of all reads that only fill the kernel's cache. Its content is never used. */
let scratch: Uint8Array | undefined;

/** Returns the disk of an absolute path, unless calls to it are direct. */
export function findDisk(path: string): Disk | undefined {
  if (separate.size === 0) return undefined;
  for (const disk of separate) if (isWithin(disk.root, path)) return disk;
}

export function callsFor(path: string, otherPath?: string): SystemCalls {
  return (findDisk(path) ?? (otherPath ? findDisk(otherPath) : undefined))?.calls ?? direct;
}

/** Calls `Disk.withoutStalling` for the disk of `path`. */
export function withoutStalling<T>(path: string, work: () => Promise<T>): Promise<T | undefined> {
  return findDisk(path)?.withoutStalling(work) ?? work();
}

/** Notices hangs. It probes the disks in turn, so that the idle ones still share one thread. */
export async function probeDisks(): Promise<void> {
  for (const disk of separate) await disk.probe();
}

/** Names each disk at its first stall, until the result is disposed. */
export function reportStalls(notice: (message: string) => void): Disposable {
  const named = new Set<string>();
  const listener = (root: string): void => {
    if (!named.has(root)) notice(`the disk of ${root} is spinning up or does not respond`);
    named.add(root);
  };
  stallListeners.add(listener);
  return { [Symbol.dispose]: () => void stallListeners.delete(listener) };
}

/** Limits the waits for directories that no open store owns yet, until the result is disposed. */
export async function locateDisks(paths: Iterable<string>, dataDir: string): Promise<Disposable> {
  const disks = new DisposableStack();
  const roots = [...new Set(paths)].filter((path) => findDisk(path) === undefined);
  await Promise.all(
    roots.map((path) => disks.use(new Disk(path)).locate(direct.deviceSync(dataDir))),
  );
  return disks;
}

export class Disk implements Disposable {
  readonly root: string;
  readonly channel: DiskChannel;
  readonly calls: SystemCalls;
  /** The device number, if `locate` has found it. */
  device: number | undefined;
  readonly #timers: Timers;
  #cancelProbe = (): void => {};
  /** The last result of `locate`. */
  #isElsewhere = false;
  #excessMs = 0;
  /** The result of `countDeviceReads` at the last delayed read. */
  #deviceReads = 0;
  #slowUntilMs = -Infinity;
  #usedMs = -Infinity;
  #prefetchedMs = -Infinity;
  #probedMs = -Infinity;

  /** Calls are direct until `locate` or `setSeparate` says otherwise. */
  constructor(root: string, timers = realTimers, lend: LendThread = lendThread) {
    this.root = root;
    this.#timers = timers;
    this.channel = new DiskChannel(timers, lend);
    this.calls = remoteCalls(this.channel, direct);
    this.channel.onStall(() => stallListeners.forEach((listener) => listener(root)));
  }

  get state(): DiskState {
    if (this.channel.isStalled) return this.channel.isHanging ? "hanging" : "stalled";
    return this.#timers.elapsed() < this.#slowUntilMs ? "slow" : "fast";
  }

  get isSeparate(): boolean {
    return separate.has(this);
  }

  /** Whether data that has not been prefetched may be read synchronously. */
  get isDirect(): boolean {
    return this.state === "fast" && findDisk(this.root) === undefined;
  }

  /** Whether a synchronous read is expected to return immediately. */
  get isReady(): boolean {
    return this.state === "fast" &&
      (!separate.has(this) || this.#timers.elapsed() - this.#prefetchedMs < AWAKE_MS);
  }

  /**
   * Separates the disk unless it promptly proves to be on `device`, and returns whether it did. A
   * late proof ends the separation, because a busy machine can delay the answer too.
   */
  async locate(device: number | undefined): Promise<boolean> {
    if (this.#isElsewhere) return true;
    const comparing = Deno.stat(this.root).then(
      ({ dev }) => (this.device = dev) !== device,
      (error) => error instanceof Deno.errors.NotFound ? false : Promise.reject(error),
    );
    const answer = comparing.catch(() => false);
    this.#isElsewhere = await waitAtMost(this.#timers, STALLED_MS, answer) ?? true;
    this.setSeparate(this.#isElsewhere);
    if (this.#isElsewhere) {
      // A late error proves nothing, so the disk then stays separate.
      comparing.catch(() => true).then((isElsewhere) => {
        if (isElsewhere) return;
        this.#isElsewhere = false;
        this.setSeparate(false);
      });
    }
    return this.#isElsewhere;
  }

  setSeparate(isSeparate: boolean): void {
    if (isSeparate) {
      separate.add(this);
      return;
    }
    if (separate.delete(this)) endSpares();
  }

  /** Finds out whether the disk stalls. The kernel answers statfs without waking a disk. */
  async probe(): Promise<void> {
    if (this.#timers.elapsed() - this.#probedMs < STALLED_MS) return;
    // The disk's users report its errors.
    await this.withoutStalling(() => this.channel.call(0, "statfsSync", this.root).catch(() => {}));
    this.#probedMs = this.#timers.elapsed();
  }

  /** Notices a hang while the disk is idle. */
  startProbing(): void {
    this.#cancelProbe = this.#timers.after(PROBE_INTERVAL_MS, () => {
      this.startProbing();
      if (separate.has(this)) void probeDisks();
    });
  }

  /** Waits for `work`, but returns undefined as soon as the disk stalls. The work continues. */
  async withoutStalling<T>(work: () => Promise<T>): Promise<T | undefined> {
    if (!separate.has(this)) return await work();
    if (this.channel.isStalled) return undefined;
    const stall = Promise.withResolvers<undefined>();
    const cancel = this.channel.onStall(() => stall.resolve(undefined));
    return await Promise.race([Promise.try(work).catch(ignoreStalled), stall.promise])
      .finally(cancel);
  }

  /** Runs a synchronous read of `bytes`, whose duration shows whether the disk is slow. */
  measure<T>(bytes: number, read: () => T): T {
    const startMs = this.#timers.elapsed();
    const result = read();
    const endMs = this.#usedMs = this.#timers.elapsed();
    const excessMs = endMs - startMs - CACHED_READ_MS - bytes / MiB;
    if (excessMs > 0) {
      // A busy CPU delays single reads too. Lookups on a file server are not counted as reads from
      // a device, so a series of delays also makes a disk slow, but does not keep it slow.
      const before = this.#deviceReads;
      const isProven = (this.#deviceReads = this.countDeviceReads()) > before;
      if (!isProven && endMs < this.#slowUntilMs) return result;
      const sumMs = this.#excessMs + (isProven ? excessMs : Math.min(excessMs, SLOW_MS / 3));
      this.#excessMs = Math.min(sumMs, SLOW_MS);
      if (sumMs < SLOW_MS) return result;
      this.#slowUntilMs = endMs + Math.min(sumMs * SLOW_FACTOR, SLOW_PERIOD_MS_MAX);
    } else if (endMs >= this.#slowUntilMs) this.#excessMs *= bytes > 0 ? 0.5 : 0.9;
    return result;
  }

  /** Brings a file's first `bytes`, or else a directory, into the kernel's caches. */
  async prefetch(root: string, path: string, bytes?: number): Promise<void> {
    const entries = bytes === undefined ? PREFETCHED_ENTRIES : 0;
    // The read that follows reports any error.
    await callsFor(path).prefetch(path, root, bytes ?? 0, entries).catch(() => {});
    this.#usedMs = this.#prefetchedMs = this.#timers.elapsed();
  }

  /** Brings up to `bytes` from the file's position into the kernel's cache. Returns their count. */
  readAhead(file: { read(buffer: Uint8Array): Promise<number> }, bytes: number): Promise<number> {
    const cancel = this.#timers.after(QUEUED_MS, () => {
      this.#slowUntilMs = this.#timers.elapsed() + QUEUED_MS * SLOW_FACTOR;
    });
    scratch ??= new Uint8Array(READ_AHEAD_BYTES);
    return file.read(scratch.subarray(0, bytes)).finally(cancel);
  }

  /**
   * Returns a count of the process's reads from block devices and file servers. Unlike a duration,
   * it tells a cold file from a busy CPU.
   */
  countDeviceReads(): number {
    return process.resourceUsage().fsRead;
  }

  noteUse(): void {
    this.#usedMs = this.#timers.elapsed();
  }

  /** Returns whether the disk was used after `timeMs`, and so recently that it still spins. */
  isUsedSince(timeMs: number): boolean {
    return this.#usedMs >= Math.max(timeMs, this.#timers.elapsed() - SPINNING_MS);
  }

  /** Returns a problem while the disk hangs. `name` is the subject of its sentence. */
  findProblem(name: string): Problem | undefined {
    return !this.channel.isHanging ? undefined : {
      kind: "disk-hanging",
      subject: name,
      message: `${name} ${NO_RESPONSE}`,
      actions: advise(HANGING_REMEDY),
    };
  }

  /** Stops waiting for a stalled disk, so that a shutdown does not wait for it either. */
  giveUp(): void {
    if (this.channel.isStalled) this.channel.declareHanging();
  }

  [Symbol.dispose](): void {
    this.#cancelProbe();
    this.giveUp();
    this.setSeparate(false);
  }
}

function lendThread(): ReturnType<LendThread> {
  const thread = spares.pop()?.thread ?? new DiskThread();
  return {
    thread,
    [Symbol.dispose]() {
      if (!thread.hasEnded) spares.push({ thread, sinceMs: performance.now() });
      endSpares();
    },
  };
}

/** Ends the threads that have been unused for long, or all spare ones if no disk needs any. */
function endSpares(): void {
  const oldMs = separate.size === 0 ? Infinity : performance.now() - SPARE_THREAD_MS;
  while ((spares[0]?.sinceMs ?? Infinity) < oldMs) spares.shift()?.thread[Symbol.dispose]();
}
