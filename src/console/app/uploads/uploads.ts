/** The upload queue of this tab. Uploads continue while the user navigates between screens. */

import { messageOf } from "../api/server_error.ts";
import { notifyError } from "../parts/notices.tsx";
import { Store } from "../parts/store.ts";
import { Destination } from "./conflicts.ts";
import type { FoundFile } from "./dropped_files.ts";
import { Transfer } from "./transfer.ts";

export interface Upload {
  readonly transfer: Transfer;
  state: "waiting" | "running" | "paused" | "failed" | "done" | "skipped" | "canceled";
  /** The error message of a failed upload. */
  fault?: string;
}

/**
 * The number of concurrent uploads. Browsers allow six connections per server, and listings need
 * one too.
 */
const CONCURRENT_UPLOADS = 5;
const SHOWN_EVERY_MS = 200;

/** All uploads since the panel was last closed. The array and its items are modified in place. */
export const uploads = new Store<Upload[]>([]);
/** A counter that is incremented after uploads have finished. */
export const arrivals = new Store(0);

/** The waiting uploads, in order. */
const waiting = new Set<Upload>();
const running = new Map<Upload, AbortController>();
/** The controller that stops the scans of dropped folders. */
let scans = new AbortController();
let isDrawing = false;
let hasArrivals = false;

function isOpen({ state }: Upload): boolean {
  return state !== "done" && state !== "skipped" && state !== "canceled";
}

/** Queues files for upload into the folder `prefix`. */
export async function addUploads(
  bucket: string,
  prefix: string,
  files: AsyncIterable<FoundFile> | Iterable<FoundFile>,
): Promise<void> {
  const { signal } = scans;
  const batch = { hasSeveral: false };
  let count = 0;
  for await (const { path, file } of files) {
    if (signal.aborted) return;
    batch.hasSeveral = ++count > 1;
    const destination = new Destination(batch, bucket, prefix + path);
    const upload: Upload = { transfer: new Transfer(destination, file, draw), state: "waiting" };
    uploads.value.push(upload);
    resume([upload]);
  }
}

export function pause(chosen: readonly Upload[]): void {
  for (const upload of chosen) stop(upload, "paused");
}

/** Queues paused or failed uploads again. */
export function resume(chosen: readonly Upload[]): void {
  for (const upload of chosen.filter((upload) => isOpen(upload) && upload.state !== "running")) {
    upload.state = "waiting";
    delete upload.fault;
    waiting.add(upload);
  }
  startNext();
}

export function cancel(upload: Upload): void {
  if (!isOpen(upload)) return;
  stop(upload, "canceled");
  // A running upload is discarded when it has stopped.
  if (!running.has(upload)) upload.transfer.discard().catch(notifyError);
}

/** Cancels all unfinished uploads, including files of dropped folders that are not queued yet. */
export function cancelAll(): void {
  scans.abort();
  scans = new AbortController();
  uploads.value.forEach(cancel);
}

export function forgetFinished(): void {
  uploads.change((all) => all.filter(isOpen));
}

function stop(upload: Upload, state: "paused" | "canceled"): void {
  if (!isOpen(upload)) return;
  upload.state = state;
  waiting.delete(upload);
  running.get(upload)?.abort();
  draw();
}

function startNext(): void {
  for (const upload of waiting) {
    if (running.size >= CONCURRENT_UPLOADS) break;
    // An upload that was resumed right after a pause must stop first.
    if (!running.has(upload)) void run(upload);
  }
  draw();
}

async function run(upload: Upload): Promise<void> {
  const controller = new AbortController();
  const { signal } = controller;
  waiting.delete(upload);
  running.set(upload, controller);
  upload.state = "running";
  try {
    upload.state = await upload.transfer.run(signal) ? "done" : "skipped";
    waiting.delete(upload);
    hasArrivals = true;
  } catch (error) {
    if (!signal.aborted) Object.assign(upload, { state: "failed", fault: messageOf(error) });
    else if (!isOpen(upload)) upload.transfer.discard().catch(notifyError);
  }
  running.delete(upload);
  startNext();
}

/** Notifies the subscribers. It is throttled, because hundreds of uploads can finish per second. */
function draw(): void {
  if (isDrawing) return;
  isDrawing = true;
  setTimeout(() => {
    isDrawing = false;
    uploads.change((all) => all);
    if (hasArrivals) arrivals.change((count) => count + 1);
    hasArrivals = false;
  }, SHOWN_EVERY_MS);
}
