/**
 * Delivers server access logs to their target buckets. Lines are buffered in memory and written as
 * objects periodically and at shutdown. As on AWS, delivery is best effort: a killed process loses
 * the last minute, and lines are dropped if writes keep failing.
 */

import type { Random } from "../../../base/async/clock.ts";
import { afterExcludingPauses, type Timers } from "../../../base/async/timers.ts";
import { S3Error } from "../../../base/errors.ts";
import { MiB } from "../../../base/limits.ts";
import type { Log } from "../../../base/log.ts";
import { DAY_MS } from "../../../base/quantities.ts";
import { createRequestIds } from "../../protocol/reply.ts";
import type { Pass } from "../../../jobs/scheduler.ts";
import type { BucketInfo, ObjectStore } from "../../../store/object_store.ts";
import { statusOf } from "../../protocol/error_reply.ts";
import { accessLine } from "./access_line.ts";
import {
  type CompletedAccess,
  deletionsOf,
  type Details,
  findCopiedRead,
} from "./implied_accesses.ts";
import { findLogging, findLogKey, type LogObject } from "./logging_document.ts";
import { withDefaultChecksum } from "../incoming_body.ts";

const ACCESS_LOG_STOP_MS = 5_000; // the time allowed for flushing access logs at shutdown
const ACCESS_LOG_OBJECT_CHARS = 1 * MiB; // the size at which a log object is written early
export const ACCESS_LOG_CHARS_MAX = 16 * MiB; // all buffered access log lines

export interface AccessLogsOptions {
  readonly store: ObjectStore;
  readonly timers: Timers;
  readonly random: Random;
  readonly log: Log;
  /** The region of buckets that were created without one. */
  readonly region: string;
}

/** A bucket with access logging enabled. */
interface Source extends Pick<LogObject, "name" | "owner" | "region" | "logging"> {
  readonly createdMs: number;
}

/**
 * The buffered lines for one log object. They come from one bucket, and from one day if the key is
 * partitioned by event time.
 */
interface Batch {
  readonly source: Source;
  readonly dayMs: number;
  text: string;
}

export class AccessLogs implements AsyncDisposable {
  readonly #options: AccessLogsOptions;
  readonly #nextId: () => string;
  readonly #sources = new Map<string, Source>();
  readonly #batches = new Map<string, Batch>();
  /** The total length of all batches, including the batches being written. */
  #chars = 0;
  #dropped = 0;
  #report: Pass["report"] = () => {};
  #delivery: Promise<void> = Promise.resolve();

  constructor(options: AccessLogsOptions) {
    this.#options = options;
    this.#nextId = createRequestIds(options.random);
  }

  /** Whether any bucket has access logging enabled. */
  get isUsed(): boolean {
    return this.#sources.size > 0;
  }

  get waitingLines(): number {
    return this.#batches.values().reduce((sum, { text }) => sum + countLines(text), 0);
  }

  /** Reloads the logging settings, which other nodes may have changed, and delivers the logs. */
  async run(pass: Pass): Promise<void> {
    this.#report = pass.report;
    try {
      const buckets = await pass.listBuckets();
      const names = new Set(buckets.map(({ name }) => name));
      for (const name of this.#sources.keys()) if (!names.has(name)) this.#sources.delete(name);
      for (const bucket of buckets) this.updateSource(bucket);
    } finally {
      await this.deliver();
    }
  }

  /** Delivers the remaining lines, waiting at most `ACCESS_LOG_STOP_MS`. */
  async [Symbol.asyncDispose](): Promise<void> {
    const { promise: timeout, resolve } = Promise.withResolvers<void>();
    const cancel = afterExcludingPauses(this.#options.timers, ACCESS_LOG_STOP_MS, resolve);
    await Promise.race([this.deliver(), timeout]);
    cancel();
  }

  /** Updates the cached logging configuration of a bucket. */
  updateSource(
    { name, createdMs, owner, region = this.#options.region, settings }: BucketInfo,
  ): void {
    const logging = findLogging(settings);
    if (logging === undefined) this.#sources.delete(name);
    else this.#sources.set(name, { name, createdMs, owner, region, logging });
  }

  /** Logs a request once `completed` settles, which is when the response is sent or fails. */
  add(access: CompletedAccess, completed: Promise<void>, details: Details = {}): void {
    if (this.#add(access, completed)) {
      for (const deletion of deletionsOf(access, details)) this.#add(deletion, completed);
    }
    const read = findCopiedRead(access, details);
    if (read !== undefined) this.#add(read, completed);
  }

  /** Logs one access and returns whether its bucket has logging enabled. */
  #add(access: CompletedAccess, completed: Promise<void>): boolean {
    const { record } = access;
    const source = record.bucket === undefined ? undefined : this.#sources.get(record.bucket);
    if (source === undefined) return false;
    const { timers } = this.#options;
    const repliedMs = timers.elapsed();
    const write = () => {
      const totalMs = record.durationMs + timers.elapsed() - repliedMs;
      this.#write(source, record.timeMs, accessLine({ ...access, ...source, totalMs }));
    };
    completed.then(write, write);
    return true;
  }

  /** Writes the buffered lines to their target buckets. Never rejects. */
  deliver(): Promise<void> {
    return this.#delivery = this.#delivery.then(() => this.#deliverAll());
  }

  #write(source: Source, timeMs: number, line: string): void {
    const { name, logging: { keys } } = source;
    const day = keys === "EventTime" ? Math.floor(timeMs / DAY_MS) : 0;
    const chars = this.#append(`${name}/${day}`, { source, dayMs: day * DAY_MS, text: line });
    // Only the line that crosses the threshold triggers a delivery. Otherwise every later line
    // would immediately retry a failed delivery.
    const isFull = chars >= ACCESS_LOG_OBJECT_CHARS;
    if (isFull && chars - line.length < ACCESS_LOG_OBJECT_CHARS) this.deliver();
  }

  /** Appends lines to a batch, or drops them if the buffer is full. Returns the batch's length. */
  #append(id: string, { text, ...rest }: Batch): number {
    const batch = this.#batches.get(id) ?? { ...rest, text: "" };
    if (this.#chars + text.length > ACCESS_LOG_CHARS_MAX) {
      this.#dropped += countLines(text);
      return batch.text.length;
    }
    this.#batches.set(id, batch);
    batch.text += text;
    this.#chars += text.length;
    return batch.text.length;
  }

  async #deliverAll(): Promise<void> {
    const batches = [...this.#batches];
    this.#batches.clear();
    for (const [id, batch] of batches) {
      const isDone = await this.#store(batch);
      this.#chars -= batch.text.length;
      if (!isDone) this.#append(id, batch);
    }
    if (this.#dropped === 0) return;
    this.#options.log.notice(
      `access logs: ${this.#dropped} requests were not logged because the buffer is full`,
    );
    this.#dropped = 0;
  }

  /** Writes a batch as an object. Returns false if the write should be retried. */
  async #store({ source, dayMs, text }: Batch): Promise<boolean> {
    const { store, timers, log } = this.#options;
    const { logging, owner } = source;
    try {
      // The bucket may have been deleted and recreated by another owner. Requests to the new bucket
      // must not be logged to the previous owner's target.
      const current = await store.findBucket(source.name);
      if (current?.createdMs !== source.createdMs || current.owner !== owner) {
        this.#sources.delete(source.name);
        return true;
      }
      const target = await store.findBucket(logging.bucket);
      if (target === undefined || target.owner !== owner) {
        const reason = `target bucket ${logging.bucket} does not exist or has another owner`;
        this.#report(`${source.name}: ${reason}`);
        log.notice(`access logs: cannot deliver the log of ${source.name}: ${reason}`);
        return true;
      }
      const deliveredMs = timers.now();
      const key = findLogKey({ ...source, dayMs, deliveredMs, id: this.#nextId() });
      const bytes = new TextEncoder().encode(text);
      const meta = {
        headers: { "content-type": "text/plain" },
        user: {},
        tags: {},
        acl: "private",
      };
      const content = withDefaultChecksum(ReadableStream.from([bytes]), meta);
      await store.put({ bucket: logging.bucket, key, sizeHint: bytes.length, ...content });
      return true;
    } catch (error) {
      const isS3Error = error instanceof S3Error;
      this.#report(`${logging.bucket}: ${isS3Error ? error.code : error}`);
      // Only transient errors are retried. Otherwise one permanently full target would fill the
      // shared buffer and cause the logs of all other buckets to be dropped.
      if (isS3Error && statusOf(error) >= 500) return false;
      if (isS3Error) log.notice(`access logs: cannot write to ${logging.bucket}: ${error.code}`);
      else log.fault("-", error);
      return true;
    }
  }
}

function countLines(text: string): number {
  return text.split("\n").length - 1;
}
