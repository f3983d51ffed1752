/** Downloads as little of a photo or video as its thumbnail needs, and has a worker scale it. */

import { client } from "../../api/client.ts";
import { contentRequest, type Entry, UNCACHED } from "../../api/objects.ts";
import { SERVER } from "../../api/server.ts";
import { createPolicy } from "../../api/trusted_types.ts";
import type { Scaled, Source } from "../../scale_picture.ts";
import { findKind, isPicture } from "./file_kinds.ts";
import { isUndecodable, recordDecoding } from "./undecodable.ts";
import { readVideoFrame } from "./video_frame.ts";

type Queue = <Result>(signal: AbortSignal, work: () => Promise<Result>) => Promise<Result>;

/** The length of a head, which covers an Exif segment of 64 KiB and usually the frame header. */
const HEAD_BYTES = 80 * 1024;
/** A download is slow if it takes longer than this time plus its transfer at 50 Mbit/s. */
const FAST_LATENCY_MS = 500;
const FAST_BYTES_PER_MS = 6250;
/** The pause after a slow download, as a multiple of its duration. */
const PAUSE_FACTOR = 9;
const PAUSE_MS_MAX = 120_000;
const SCALE_MS_MAX = 60_000;

/** Browsers open six connections to a server. A decoded photo takes about 50 MB. */
const heads = createQueue(6);
const files = createQueue(3);
const sharpenings = createQueue(1);
let pause: Promise<unknown> | undefined;
let worker: Worker | undefined;

/** Returns the thumbnail that is quickest to get, or null if the entry has none. */
export async function makeThumbnail(
  bucket: string,
  entry: Entry,
  signal: AbortSignal,
): Promise<Scaled | null> {
  const { key, stateId, sizeBytes } = entry;
  // The server verifies a state in a copy as a whole, and serves no ranges of it.
  const hasRanges = stateId === undefined;
  if (hasRanges && findKind(key) === "video") {
    return await files(signal, async () => {
      const url = await client.link(contentRequest(bucket, entry, UNCACHED));
      return await scale({ kind: "frame", data: await readVideoFrame(url, signal) });
    });
  }
  if (!isPicture(key) || isUndecodable(bucket, entry)) return null;
  worker ??= startWorker(); // Its script loads during the first download.
  if (hasRanges && /\.jpe?g$/i.test(key) && sizeBytes > 2 * HEAD_BYTES) {
    const request = { ...contentRequest(bucket, entry), firstBytes: HEAD_BYTES, signal };
    const read = async () => await (await client.send(request)).arrayBuffer();
    // A browser cannot decode a range of a file that is stored with a Content-Encoding.
    const data = await heads(signal, read).catch(() => null);
    const preview = data && await scale({ kind: "head", data });
    if (preview !== null) return preview;
  }
  return await scaleFile(bucket, entry, signal);
}

/** Returns the replacement for a blurred thumbnail. Uses only a tenth of a slow connection. */
export function sharpenThumbnail(
  bucket: string,
  entry: Entry,
  signal: AbortSignal,
): Promise<Scaled | null> {
  return sharpenings(signal, async () => {
    await pause;
    await heads(signal, () => Promise.resolve()); // Empty tiles go first.
    return await scaleFile(bucket, entry, signal, (durationMs) => {
      if (durationMs <= FAST_LATENCY_MS + entry.sizeBytes / FAST_BYTES_PER_MS) return;
      const pauseMs = Math.min(PAUSE_FACTOR * durationMs, PAUSE_MS_MAX);
      pause = new Promise((resolve) => setTimeout(resolve, pauseMs));
    });
  });
}

function scaleFile(
  bucket: string,
  entry: Entry,
  signal: AbortSignal,
  onDownloaded?: (durationMs: number) => void,
): Promise<Scaled | null> {
  return files(signal, async () => {
    const isTooLarge = entry.sizeBytes > SERVER.limits.pastPreviewBytesMax;
    if (isTooLarge || isUndecodable(bucket, entry)) return null;
    const startMs = performance.now();
    const response = await client.send({ ...contentRequest(bucket, entry), signal });
    const data = await response.arrayBuffer();
    onDownloaded?.(performance.now() - startMs);
    const thumbnail = await scale({ kind: "file", data });
    recordDecoding(bucket, entry, thumbnail !== null);
    return thumbnail;
  });
}

function createQueue(concurrency: number): Queue {
  const waiting: (() => void)[] = [];
  let running = 0;
  return async (signal, work) => {
    if (running < concurrency) running++;
    else await new Promise<void>((resolve) => waiting.push(resolve));
    try {
      signal.throwIfAborted();
      return await work();
    } finally {
      const next = waiting.shift();
      if (next === undefined) running--;
      else next();
    }
  };
}

/** Returns null if the source has no usable picture. Throws after a timeout. */
async function scale(source: Source): Promise<Scaled | null> {
  worker ??= startWorker();
  const { port1, port2 } = new MessageChannel();
  const { promise, resolve } = Promise.withResolvers<Scaled | null | undefined>();
  const timer = setTimeout(resolve, SCALE_MS_MAX);
  port1.onmessage = ({ data }) => resolve(data);
  worker.postMessage(source, [source.data, port2]);
  const thumbnail = await promise;
  clearTimeout(timer);
  port1.close();
  if (thumbnail === undefined) throw new Error("Scaling the picture timed out.");
  return thumbnail;
}

function startWorker(): Worker {
  const rules = { createScriptURL: (name: string) => new URL(name, import.meta.url).href };
  // The Content Security Policy accepts the URL of a script only from a Trusted Types policy.
  const policy = createPolicy("thumbnails", rules);
  return new Worker(policy.createScriptURL("scale_picture.js"), { type: "module" });
}
