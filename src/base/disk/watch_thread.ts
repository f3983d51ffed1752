/**
 * Watches folders in a worker, because starting a watch and examining its events wait for the disk.
 */

import { systemTimers, waitAtMost } from "../async/timers.ts";
import { startProgram } from "../start_worker.ts";
import { createAclCalls } from "./acl_calls.ts";
import { createInotifySource, createTreeSource } from "./event_sources.ts";
import { openInotify } from "./inotify.ts";
import {
  runWatchProgram,
  type WatchEvent,
  type WatchReply,
  type WatchRequest,
} from "./watch_program.ts";

const PING_INTERVAL_MS = 10_000;
const PING_TIMEOUT_MS = 20_000;
/** The time that a status report waits for the answer to a ping. */
const PROMPT_ANSWER_MS = 2_000;
/** A blocked worker cannot be ended, so it keeps its memory and its watches until it resumes. */
const REPLACEMENTS_MAX = 8;

export interface FolderWatch extends Disposable {
  /** Sets the folders below the root. A later call reports the folders that it adds as changed. */
  cover(folders: readonly string[]): void;
}

export class WatchThread implements AsyncDisposable {
  readonly #listeners = new Map<number, (event: WatchEvent) => void>();
  #worker: Worker | undefined;
  #lastId = 0;
  #pingMs = -Infinity;
  /** The answer to the last ping, until it arrives. */
  #pong: PromiseWithResolvers<void> | undefined;
  /** The wall-clock time at which the worker was last known to receive events. */
  #aliveMs = 0;
  #replacements = 0;

  /** Prepares a watch, which its first `cover` starts. Throws if the system offers no watch. */
  watch(root: string, listener: (event: WatchEvent) => void): FolderWatch {
    const id = ++this.#lastId;
    this.#worker ??= this.#start();
    this.#listeners.set(id, listener);
    return {
      cover: (folders) => this.#send({ kind: "cover", id, root, folders }),
      [Symbol.dispose]: () => {
        if (this.#listeners.delete(id)) this.#send({ kind: "stop", id });
      },
    };
  }

  /**
   * Returns whether the worker has stopped answering. Regular calls also send the pings, and
   * replace a stalled worker, so that one hanging disk does not end the watches of the others.
   */
  isStalled(): boolean {
    const ageMs = performance.now() - this.#pingMs;
    if (this.#pong !== undefined) {
      if (ageMs <= PING_TIMEOUT_MS) return false;
      if (this.#replacements === REPLACEMENTS_MAX) return true;
      this.#replacements++;
      this.#restart({ kind: "lost" });
    }
    if (ageMs > PING_INTERVAL_MS) this.#ping();
    return false;
  }

  /**
   * Waits for the answer to a ping, which follows the changes that were queued before it.
   * Concurrent calls share one ping. Without a prompt answer, returns the time since which events
   * may be held up.
   */
  async findStallMs(): Promise<number | undefined> {
    this.#ping();
    const pong = this.#pong;
    const leftMs = this.#pingMs + PROMPT_ANSWER_MS - performance.now();
    if (pong !== undefined && leftMs > 0) await waitAtMost(systemTimers, leftMs, pong.promise);
    return pong !== undefined && pong === this.#pong ? this.#aliveMs : undefined;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const worker = this.#worker;
    if (worker === undefined) return;
    await waitAtMost(systemTimers, PROMPT_ANSWER_MS, this.#retire());
    worker.terminate();
  }

  /** Lets the worker end itself, because terminating it would leak its instance of inotify. */
  #retire(): Promise<void> {
    const closed = Promise.withResolvers<void>();
    this.#send({ kind: "close" });
    if (this.#worker !== undefined) {
      this.#worker.onmessage = ({ data }) => data.kind === "closed" && closed.resolve();
      this.#worker.onerror = (event) => event.preventDefault();
    }
    this.#worker = undefined;
    this.#endPing();
    this.#listeners.clear();
    return closed.promise;
  }

  #ping(): void {
    if (this.#worker === undefined || this.#pong !== undefined) return;
    this.#pingMs = performance.now();
    this.#pong = Promise.withResolvers();
    this.#send({ kind: "ping" });
  }

  #endPing(): void {
    this.#pong?.resolve();
    this.#pong = undefined;
  }

  #start(): Worker {
    this.#aliveMs = Date.now();
    const isLinux = Deno.build.os === "linux";
    const obstacle = isLinux ? createAclCalls().findObstacle() : undefined;
    if (obstacle !== undefined) throw new Error(obstacle);
    const source = isLinux ? `(${createInotifySource})(${openInotify})` : `(${createTreeSource})()`;
    const program = `const { statfsSync } = process.getBuiltinModule("node:fs");
      const handle = (${runWatchProgram})((it) => postMessage(it), ${source}, statfsSync,
        (${createAclCalls})());
      onmessage = ({ data }) => handle(data);`;
    const worker = startProgram(program, "watch");
    worker.onmessage = ({ data }: MessageEvent<WatchReply>) => this.#receive(data);
    worker.onerror = (event) => {
      event.preventDefault();
      this.#restart({ kind: "failed", reason: event.message });
    };
    return worker;
  }

  /** Ends all watches with the event. The next watch starts another worker. */
  #restart(event: WatchEvent): void {
    this.#notifyAll(event);
    void this.#retire();
  }

  #receive(reply: WatchReply): void {
    if (reply.kind === "closed") return;
    if (reply.kind !== "pong") return this.#listeners.get(reply.id)?.(reply);
    // Events may have been dropped during a stall, which only Linux reports.
    if (this.isStalled()) this.#notifyAll({ kind: "lost" });
    this.#aliveMs = Date.now() - (performance.now() - this.#pingMs);
    this.#endPing();
  }

  #notifyAll(event: WatchEvent): void {
    for (const listener of [...this.#listeners.values()]) listener(event);
  }

  #send(request: WatchRequest): void {
    this.#worker?.postMessage(request);
  }
}
