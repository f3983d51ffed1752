/**
 * Streams objects as a ZIP file, for the console. The server builds the file, because a page that
 * was loaded over plain HTTP cannot stream to disk.
 *
 * The browser submits a form with a presigned URL for each object. Each URL is then handled as an
 * ordinary GET from the same client, so it is authenticated, authorized and logged like one.
 */

import { makeZip } from "client-zip";
import { pollIfDue, TimeSlice } from "../../base/async/concurrency.ts";
import type { Handler } from "../../base/http/http_port.ts";
import { openIncomingRequest } from "../../base/http/incoming_request.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Authentication } from "../auth/authenticate.ts";
import { openPayload, readSmallBody } from "../auth/body/payload.ts";
import { canonicalQueryText } from "../auth/uri_encoding.ts";
import { Reply } from "../protocol/reply.ts";
import type { ServerState } from "../server_state.ts";
import { FILE_TIME } from "../s3/file_times.ts";
import type { Exchange } from "../s3/request_log.ts";
import { EntryNames } from "./entry_names.ts";
import { type Manifest, parseManifest } from "./manifest.ts";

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

/** Matches the headers of the form itself. The others describe the client and its proxies. */
const FORM_HEADER = /^(?:authorization|content-.*|expect|origin|transfer-encoding|x-amz-.*)$/;

/** Answers a signed POST with a manifest. `handle` is the server's own request handler. */
export async function answerZip(
  { services, memory, users }: ServerState,
  exchange: Exchange,
  authentication: Authentication,
  handle: Handler,
): Promise<Reply> {
  const { raw, info, requestId, progress } = exchange;
  const request = openIncomingRequest(raw, requestId, progress.sender);
  const { caller } = authentication;
  users.admit(caller, info.completed);

  const payload = openPayload(request, authentication);
  using reservation = await memory.take(payload.length, caller, LIMITS.zipManifestBytesMax);
  const form = await readSmallBody(payload, LIMITS.zipManifestBytesMax);
  const manifest = await parseManifest(new TextDecoder().decode(form));

  const entries = readEntries(manifest, exchange, handle);
  const held = reservation.move();
  const release = () => {
    held.dispose();
    entries.return().catch((error) => services.log.fault(requestId, error));
  };
  info.completed.then(release, release);
  // client-zip ends its input only on some failures, so `release` does that in all cases.
  const input = { [Symbol.asyncIterator]: () => ({ next: () => entries.next() }) };
  return new Reply(makeZip(input as Parameters<typeof makeZip>[0]) as Reply["body"], {
    headers: {
      "content-type": "application/zip",
      "content-disposition": `attachment; filename*=UTF-8''${encode(manifest.name)}`,
      "cache-control": "no-store",
    },
  });
}

/**
 * Opens one object at a time. The status of the download has already been sent, so refused objects
 * are listed in a last entry. An object that fails in the middle of its body aborts the download.
 */
async function* readEntries(
  { bucket, prefix, query, objects, timeZone }: Manifest,
  { raw, info }: Exchange,
  handle: Handler,
): AsyncGenerator<ZipEntry, void> {
  const headers = [...raw.headers].filter(([name]) => !FORM_HEADER.test(name));
  const origin = raw.url.slice(0, raw.url.indexOf("/_zs3/"));
  const paths = objects.map(([key]) => key.slice(prefix.length));
  const names = await EntryNames.of(paths, new TimeSlice());
  const errorsName = names.claim(ERRORS_NAME);
  const errors: string[] = [];
  for (const [key, ownQuery] of objects) {
    await pollIfDue();
    // A URL parser would drop the segment and address another key.
    if (key.split("/").includes(".")) {
      errors.push(`${JSON.stringify(key)}: a URL cannot contain the segment "."`);
      continue;
    }
    const path = new URLSearchParams(ownQuery).has("stateId")
      ? "_zs3/restore/content"
      : `${bucket}/${key.split("/").map(encode).join("/")}`;
    const url = `${origin}/${path}?${query}&${ownQuery}`;
    const { promise: completed, resolve: complete } = Promise.withResolvers<void>();
    const { remoteAddr, tlsVersion, listener } = info;
    const connection = { remoteAddr, tlsVersion, listener, completed };
    await using cleanup = new AsyncDisposableStack();
    cleanup.defer(complete);
    const response = await handle(new Request(url, { headers }), connection);
    if (response.status !== 200) {
      const code = /<Code>(\w+)</.exec(await response.text())?.[1] ?? response.status;
      errors.push(`${JSON.stringify(key)}: ${code}`);
      continue;
    }
    const reader = (response.body ?? new Blob().stream()).getReader();
    cleanup.defer(() => reader.cancel().catch(() => {})); // A failed read was already reported.
    const name = names.claim(key.slice(prefix.length));
    const lastModified = entryTimeOf(response.headers, timeZone);
    const input = chunksOf(reader, Number(response.headers.get("content-length")));
    yield { name, lastModified, ...(!key.endsWith("/") && { input }) };
  }
  if (errors.length === 0) return;
  const input = `These objects could not be read, and are missing:\n\n${errors.join("\n")}\n`;
  yield { name: errorsName, input };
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
