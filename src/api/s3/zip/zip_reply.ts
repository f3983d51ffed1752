/**
 * Streams objects as a ZIP file. Each object is fetched with an ordinary GET from the same client,
 * so it is authenticated, authorized and logged like one.
 */

import { makeZip } from "client-zip";
import { pollIfDue, TimeSlice } from "../../../base/async/concurrency.ts";
import type { Handler } from "../../../base/http/http_port.ts";
import type { Log } from "../../../base/log.ts";
import { canonicalQueryText } from "../../auth/uri_encoding.ts";
import { Reply, type ReplyHeaders } from "../../protocol/reply.ts";
import { FILE_TIME } from "../file_times.ts";
import type { Exchange } from "../request_log.ts";
import { EntryNames } from "./entry_names.ts";

export interface ZipContents {
  /** The file name of the download. */
  readonly name: string;
  /** The prefix of all keys, which the entry names omit. */
  readonly prefix: string;
  readonly keys: readonly string[];
  /** Returns the path and query that read a key, or undefined for a folder that needs no read. */
  readonly targetOf: (key: string, index: number) => string | undefined;
  /** The keys that are already known to be missing, each with its reason. */
  readonly missing?: readonly Missing[];
  /** The time zone in which the entries are dated. */
  readonly timeZone: string;
}

export type Missing = readonly [key: string, reason: string];

export interface ZipDownload {
  readonly exchange: Exchange;
  /** The server's own request handler. */
  readonly handle: Handler;
  readonly log: Pick<Log, "fault">;
  /** The memory of the keys, which is released when the download ends. */
  readonly reservation: Disposable;
}

interface ZipEntry {
  readonly name: string;
  /** The content, which a folder does not have. */
  readonly input?: string | AsyncIterable<Uint8Array>;
  readonly lastModified?: string;
}

/** The entry that lists the objects that could not be read. */
const ERRORS_NAME = "_MISSING_FILES.txt";

/** The earliest time that a ZIP file can store. */
const TIME_MIN = "1980-01-01T00:00:00";

/** Matches the headers of the download itself. The others describe the client and its proxies. */
const OWN_HEADER =
  /^(?:authorization|content-.*|expect|if-.*|origin|range|transfer-encoding|x-amz-.*)$/;

/** Matches the code in S3's error document, and in the error page of a link. */
const ERROR_CODE = /(?:<Code>|<li>Code: )(\w+)</;

export function zipReply(contents: ZipContents, download: ZipDownload): Reply {
  const { exchange: { info, requestId }, log, reservation } = download;
  const entries = readEntries(contents, download);
  const release = () => {
    reservation[Symbol.dispose]();
    entries.return().catch((error) => log.fault(requestId, error));
  };
  info.completed.then(release, release);
  // client-zip ends its input only on some failures, so `release` does that in all cases.
  const input = { [Symbol.asyncIterator]: () => ({ next: () => entries.next() }) };
  const body = makeZip(input as Parameters<typeof makeZip>[0]) as Reply["body"];
  return new Reply(body, { headers: zipHeaders(contents.name) });
}

export function zipHeaders(name: string): ReplyHeaders {
  return {
    "content-type": "application/zip",
    "content-disposition": `attachment; filename*=UTF-8''${encode(name)}`,
    "cache-control": "no-store",
  };
}

/** Percent-encodes a key for the path of a target. */
export function encodeKey(key: string): string {
  return key.split("/").map(encode).join("/");
}

/**
 * Opens one object at a time. The status of the download has already been sent, so refused objects
 * are listed in a last entry. An object that fails in the middle of its body aborts the download.
 */
async function* readEntries(
  { prefix, keys, targetOf, missing: known = [], timeZone }: ZipContents,
  { exchange: { raw, info }, handle }: ZipDownload,
): AsyncGenerator<ZipEntry, void> {
  const headers = [...raw.headers].filter(([name]) => !OWN_HEADER.test(name));
  const origin = raw.url.slice(0, raw.url.indexOf("/_zs3/"));
  const names = await EntryNames.of(keys.map((key) => key.slice(prefix.length)), new TimeSlice());
  const errorsName = names.claim(ERRORS_NAME);
  const missing = [...known];
  for (const [index, key] of keys.entries()) {
    await pollIfDue();
    // A URL parser would drop the segment and address another key.
    if (key.split("/").includes(".")) {
      missing.push([key, 'a URL cannot contain the segment "."']);
      continue;
    }
    const target = targetOf(key, index);
    if (target === undefined) {
      yield { name: names.claim(key.slice(prefix.length)) };
      continue;
    }
    const { promise: completed, resolve: complete } = Promise.withResolvers<void>();
    const { remoteAddr, tlsVersion, listener } = info;
    const connection = { remoteAddr, tlsVersion, listener, completed };
    await using cleanup = new AsyncDisposableStack();
    cleanup.defer(complete);
    const response = await handle(new Request(origin + target, { headers }), connection);
    if (response.status !== 200) {
      missing.push([key, ERROR_CODE.exec(await response.text())?.[1] ?? String(response.status)]);
      continue;
    }
    const reader = (response.body ?? new Blob().stream()).getReader();
    cleanup.defer(() => reader.cancel().catch(() => {})); // A failed read was already reported.
    const name = names.claim(key.slice(prefix.length));
    const lastModified = entryTimeOf(response.headers, timeZone);
    const input = chunksOf(reader, Number(response.headers.get("content-length")));
    yield { name, lastModified, ...(!key.endsWith("/") && { input }) };
  }
  if (missing.length === 0) return;
  const lines = missing.map(([key, reason]) => `${JSON.stringify(key)}: ${reason}\n`).join("");
  yield {
    name: errorsName,
    input: `These objects could not be read, and are missing:\n\n${lines}`,
  };
}

/** Returns the date of an object's file as a local time, because ZIP stores no time zone. */
function entryTimeOf(headers: Headers, timeZone: string): string {
  const seconds = headers.get(FILE_TIME);
  const ms = seconds === null ? Date.parse(headers.get("last-modified") ?? "") : +seconds * 1000;
  const time = Temporal.Instant.fromEpochMilliseconds(ms).toZonedDateTimeISO(timeZone)
    .toPlainDateTime().toString();
  return time < TIME_MIN ? TIME_MIN : time;
}

/** Yields a body. Throws if it ends early, as it does if another program truncates the file. */
async function* chunksOf(reader: ReadableStreamDefaultReader<Uint8Array>, sizeBytes: number) {
  let readBytes = 0;
  for (let next = await reader.read(); !next.done; next = await reader.read()) {
    readBytes += next.value.length;
    yield next.value;
  }
  if (readBytes === sizeBytes) return;
  throw new Error(`an object in a ZIP download ended after ${readBytes} of ${sizeBytes} bytes`);
}

/** Percent-encodes all but the unreserved characters, as URL paths and RFC 8187 allow. */
function encode(text: string): string {
  return canonicalQueryText(encodeURIComponent(text));
}
