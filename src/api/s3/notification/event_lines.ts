/** Streams events to a subscriber, and keeps the unread events of all subscribers in a budget. */

import { concat } from "@std/bytes/concat";
import { KiB, LIMITS, MiB } from "../../../base/limits.ts";
import { memoryFor } from "../../../base/memory.ts";
import type { ObjectEvent } from "../../../store/events.ts";
import type { Listener } from "../../../store/listeners.ts";

const KEEP_ALIVE_MS = 5_000;
/** The most unread bytes of one subscriber. */
const BACKLOG_BYTES_MAX = 2 * MiB;
const CHUNK_BYTES = 64 * KiB;

type Bytes = Uint8Array<ArrayBuffer>;

export interface EventLines {
  readonly readable: ReadableStream<Bytes>;
  readonly listener: Listener;
  /** Resolves when the stream accepts no more events. */
  readonly ended: Promise<void>;
}

const encoder = new TextEncoder();
/** The unread bytes of all streams. */
let totalBytes = 0;

/**
 * Returns a stream of the lines that `write` formats from events. It ends if `confirm` rejects, or
 * if the client falls too far behind. That happens sooner while all clients together are.
 */
export function openLines(
  write: (event: ObjectEvent) => string | undefined,
  confirm: () => Promise<void>,
): EventLines {
  const ended = Promise.withResolvers<void>();
  let hasEnded = false;
  const lines: Bytes[] = [];
  /** The number of leading lines that may be sent. The others wait for `confirm`. */
  let readyCount = 0;
  let ownBytes = 0;
  let wake = (): void => {};
  const remove = (start: number, count: number): Bytes[] => {
    const removed = lines.splice(start, count);
    const bytes = removed.reduce((sum, line) => sum + line.length, 0);
    ownBytes -= bytes;
    totalBytes -= bytes;
    return removed;
  };
  const end = (): void => {
    hasEnded = true;
    remove(readyCount, Infinity);
    clearInterval(heartbeat);
    clearTimeout(limit);
    ended.resolve();
    wake();
  };
  const drop = (): void => {
    readyCount = 0;
    end();
  };
  const release = (): void => {
    readyCount = lines.length;
    wake();
  };
  const add = (text: string): void => {
    const line = encoder.encode(text);
    lines.push(line);
    ownBytes += line.length;
    totalBytes += line.length;
    const budget = memoryFor("events");
    if (ownBytes > (totalBytes > budget ? budget / LIMITS.listenersMax : BACKLOG_BYTES_MAX)) drop();
  };
  const heartbeat = setInterval(() => {
    if (lines.length > 0) return;
    add(" ");
    release();
  }, KEEP_ALIVE_MS);
  // Forces the client to reconnect, and therefore to authenticate again.
  const limit = setTimeout(end, LIMITS.listenMsMax);
  const readable = new ReadableStream<Bytes>({
    async pull(controller) {
      while (readyCount === 0 && !hasEnded) await new Promise<void>((resolve) => wake = resolve);
      if (readyCount === 0) return controller.close();
      let count = 0;
      for (let bytes = 0; count < readyCount && bytes < CHUNK_BYTES; count++) {
        bytes += lines[count]?.length ?? 0;
      }
      readyCount -= count;
      controller.enqueue(concat(remove(0, count)));
    },
    cancel: drop,
  }, { highWaterMark: 0 });
  const notify = (event: ObjectEvent): void => {
    const line = hasEnded ? undefined : write(event);
    if (line === undefined) return;
    const isFirst = lines.length === readyCount;
    add(line);
    if (isFirst) confirm().then(release, end);
  };
  return { readable, listener: { notify, end }, ended: ended.promise };
}
