/** Retains recent log entries for the console. Entries are formatted only on request. */

import type { RequestRecord } from "../../base/log.ts";

/** Log lines retained for the console, and as many of its own requests. */
export const RECENT_LINES_MAX = 200;

/** The lines that a thread buffers between two collections while the log has a follower. */
export const FOLLOWED_LINES_MAX = 2_000;

/** The most deleted keys that a retained line names. The server's log has all of them. */
const DELETED_KEYS_MAX = 20;

/** A request record or a server message. */
export type RecentLine =
  | RequestRecord
  | { readonly timeMs: number; readonly text: string; readonly isFault: boolean };

/** A line as `/_zs3/log` lists it. */
export type LogLine =
  | { readonly time: string; readonly text: string; readonly isFault: boolean }
  | (
    & Readonly<Record<"time" | "operation" | "target" | "address", string>>
    & Readonly<Record<"user" | "error" | "reason", string | null>>
    & { readonly status: number; readonly durationMs: number; readonly isConsole: boolean }
    & { readonly userName?: string }
  );

export interface LogPage {
  readonly count: number;
  readonly lines: readonly LogLine[];
}

/** A live reader of the log. */
export interface LogFollower {
  /** Receives the lines of one collection, and the number that the threads had overwritten. */
  receive(lines: readonly RecentLine[], lost: number): void;
  /** Reports that the server is stopping. */
  end(): void;
}

/** A ring buffer for the latest lines of one thread, until the main thread collects them. */
export class LineBuffer {
  #lines: RecentLine[] = [];
  #count = 0;
  #capacity = RECENT_LINES_MAX;

  /** The number of lines that were overwritten since the last `take`. */
  get lost(): number {
    return this.#count - this.#lines.length;
  }

  add(line: RecentLine): void {
    this.#lines[this.#count++ % this.#capacity] = "text" in line ? line : withKeysInReason(line);
  }

  /** Removes and returns all lines, oldest first, and sets the capacity for the next ones. */
  take(capacity: number = RECENT_LINES_MAX): RecentLine[] {
    const lines = this.#lines;
    const oldest = this.#count % this.#capacity;
    this.#lines = [];
    this.#count = 0;
    this.#capacity = capacity;
    return [...lines.slice(oldest), ...lines.slice(0, oldest)];
  }
}

/**
 * The latest lines of all threads, in time order. The console's own requests have a separate limit,
 * so that they cannot evict those of other clients.
 */
export class RecentLog {
  readonly followers = new Set<LogFollower>();
  #entries: readonly { readonly number: number; readonly line: RecentLine }[] = [];
  /** The number of lines added since startup. */
  #count = 0;

  add(lines: readonly RecentLine[], lost = 0): void {
    for (const follower of this.followers) follower.receive(lines, lost);
    const all = [...this.#entries, ...lines.map((line) => ({ number: ++this.#count, line }))]
      .sort((a, b) => a.line.timeMs - b.line.timeMs);
    const groups = Map.groupBy(all, ({ line }) => "text" in line || !line.isConsole);
    const retained = new Set([...groups.values()].flatMap((g) => g.slice(-RECENT_LINES_MAX)));
    this.#entries = all.filter((entry) => retained.has(entry));
  }

  /**
   * Returns the retained lines after the first `seen` lines since startup, oldest first. The caller
   * passes the returned `count` as `seen` in its next call. A request is added when it ends and has
   * the time of its arrival, so it can be older than the lines of an earlier call.
   */
  after(seen: number): LogPage {
    const entries = this.#entries.filter(({ number }) => number > seen);
    return { count: this.#count, lines: entries.map(({ line }) => lineJson(line)) };
  }
}

/** Replaces the deleted keys, which can take a megabyte, with a short description. */
function withKeysInReason(line: RequestRecord): RequestRecord {
  if (!line.deletedKeys?.length) return line;
  const { deletedKeys, ...rest } = line;
  const names = deletedKeys.slice(0, DELETED_KEYS_MAX).map((key) => JSON.stringify(key));
  const more = deletedKeys.length - names.length;
  const deleted = `deleted ${names.join(", ")}${more > 0 ? `, and ${more} more` : ""}`;
  return { ...rest, reason: line.reason === undefined ? deleted : `${line.reason}; ${deleted}` };
}

function lineJson(line: RecentLine): LogLine {
  const time = new Date(line.timeMs).toISOString();
  if ("text" in line) return { time, text: line.text, isFault: line.isFault };
  const target = [line.bucket, line.key].filter((name) => name !== undefined).join("/");
  return {
    time,
    operation: line.operation ?? line.method,
    target,
    status: line.status,
    durationMs: line.durationMs,
    user: line.accessKeyId ?? null,
    ...(line.userName !== undefined && { userName: line.userName }),
    address: line.clientAddress,
    error: line.errorCode ?? null,
    reason: line.reason ?? null,
    isConsole: line.isConsole ?? false,
  };
}
