/**
 * Makes thumbnails in the browser, a few at a time. A decoded photo takes about 50 MB and its
 * thumbnail 20 KB, so only thumbnails are cached.
 */

import { client } from "../../api/client.ts";
import { contentRequest, type Entry } from "../../api/objects.ts";
import { SERVER } from "../../api/server.ts";
import { useLoad } from "../../parts/use_load.ts";
import { isUndecodable, recordDecoding } from "./undecodable.ts";

declare const trustedTypes: undefined | {
  createPolicy<Rules>(name: string, rules: Rules): Rules;
};

const PICTURE = /\.(?:avif|bmp|gif|hei[cf]|jpe?g|png|webp)$/i;
const CONCURRENCY = 3;
const CACHED_MAX = 1000;
/** How long a tile must be shown before it loads, so that fast scrolling loads nothing. */
const SETTLE_MS = 100;
const SCALE_MS_MAX = 60_000;

/** The object URLs of the thumbnails, least recently used first. */
const cache = new Map<string, string>();
const waiting: (() => void)[] = [];
let running = 0;
let worker: Worker | undefined;

export function isPicture(key: string): boolean {
  return PICTURE.test(key);
}

/** Returns the URL of an entry's thumbnail once it has one. Unmounting cancels the download. */
export function useThumbnail(bucket: string, entry: Entry): string | undefined {
  const { key, versionId, stateId, lastVersionId, modified, sizeBytes } = entry;
  const content = { key, versionId: versionId ?? lastVersionId, stateId };
  const id = JSON.stringify([bucket, content, modified, sizeBytes]);
  useLoad(async (signal) => {
    if (!isPicture(key) || sizeBytes > SERVER.limits.pastPreviewBytesMax) return;
    const url = cache.get(id) ?? await inTurn(signal, async () => {
      if (isUndecodable(bucket, entry)) return;
      const response = await client.send({ ...contentRequest(bucket, content), signal });
      const thumbnail = await scale(await response.arrayBuffer());
      recordDecoding(bucket, entry, thumbnail !== null);
      return thumbnail === null ? undefined : URL.createObjectURL(thumbnail);
    });
    if (url !== undefined) remember(id, url);
  }, [id]);
  return cache.get(id);
}

function remember(id: string, url: string): void {
  // A tile that left the view and returned can have been scaled twice.
  const kept = cache.get(id) ?? url;
  if (kept !== url) URL.revokeObjectURL(url);
  cache.delete(id);
  cache.set(id, kept);
  for (const [oldId, oldUrl] of cache) {
    if (cache.size <= CACHED_MAX) break;
    cache.delete(oldId);
    URL.revokeObjectURL(oldUrl);
  }
}

async function inTurn<Result>(signal: AbortSignal, work: () => Promise<Result>): Promise<Result> {
  await new Promise((resolve) => setTimeout(resolve, SETTLE_MS));
  signal.throwIfAborted();
  if (running < CONCURRENCY) running++;
  else await new Promise<void>((resolve) => waiting.push(resolve));
  try {
    signal.throwIfAborted();
    return await work();
  } finally {
    const next = waiting.shift();
    if (next === undefined) running--;
    else next();
  }
}

/** Returns null if the browser cannot decode the picture. Throws after a timeout. */
async function scale(bytes: ArrayBuffer): Promise<Blob | null> {
  worker ??= startWorker();
  const { port1, port2 } = new MessageChannel();
  const { promise, resolve } = Promise.withResolvers<Blob | null | undefined>();
  const timer = setTimeout(resolve, SCALE_MS_MAX);
  port1.onmessage = ({ data }) => resolve(data);
  worker.postMessage(bytes, [bytes, port2]);
  const thumbnail = await promise;
  clearTimeout(timer);
  port1.close();
  if (thumbnail === undefined) throw new Error("Scaling the picture timed out.");
  return thumbnail;
}

function startWorker(): Worker {
  const rules = { createScriptURL: (name: string) => new URL(name, import.meta.url).href };
  // The Content Security Policy accepts the URL of a script only from a Trusted Types policy.
  const policy = typeof trustedTypes === "undefined"
    ? rules
    : trustedTypes.createPolicy("thumbnails", rules);
  return new Worker(policy.createScriptURL("scale_picture.js"), { type: "module" });
}
