/** Runs a request's handler under an injected fault. */

import { Buffer } from "node:buffer";
import { sleep, systemTimers } from "../../base/async/timers.ts";
import { S3Error, type S3ErrorCode } from "../../base/errors.ts";
import type { RequestInfo } from "../../base/http/http_port.ts";
import type { Call } from "../s3/call.ts";
import { errorDocument } from "../protocol/error_reply.ts";
import type { Recognized } from "../s3/recognize.ts";
import { Reply } from "../protocol/reply.ts";
import type { Exchange } from "../s3/request_log.ts";
import { EARLY_STATUS_OPERATIONS, type Fault } from "./fault_rules.ts";

const TESTING_THROTTLE_STEP_MS = 20; // the interval between the slices of a throttled body

/** An authorized request whose handler has not run yet. */
export interface PendingCall {
  readonly exchange: Exchange;
  readonly recognized: Recognized;
  readonly call: Omit<Call, "operation">;
}

type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

/** When `signal` aborts, the waits of the fault end and the request fails with the reason. */
export async function applyFault(
  fault: Fault,
  pending: PendingCall,
  signal: AbortSignal,
): Promise<Reply> {
  const { exchange, recognized: { operation, handle }, call } = pending;
  switch (fault.kind) {
    case "error":
      throw errorOf(fault);
    case "errorAfterWrite": {
      const { body } = await handle(call);
      if (body instanceof ReadableStream) {
        // A slow copy or completion is finished only when its response has ended.
        const isRunning = EARLY_STATUS_OPERATIONS.includes(operation.name);
        await (isRunning ? body.pipeTo(new WritableStream()) : body.cancel());
      }
      throw errorOf(fault);
    }
    case "errorIn200": {
      const { id, method, rawPath: resource } = call.request;
      const error = exchange.progress.error = errorOf(fault);
      const headers = { "content-type": "application/xml" };
      return new Reply(errorDocument(error, { id, method, resource }), { headers });
    }
    case "delay":
      await pause(fault.ms, signal);
      return await handle(call);
    case "bandwidth": {
      const limit = (chunks: Chunks) => throttle(chunks, fault.bytesPerSecond, signal);
      const reply = await handle(withBody(call, limit(call.payload.body)));
      return reply.body === null
        ? reply
        : transformBody(reply, (chunks) => disconnectOnAbort(limit(chunks), exchange.info, signal));
    }
    case "cut":
      return await cut(fault.afterBytes, pending);
  }
}

function errorOf({ code, status }: { readonly code: string; readonly status: number }): S3Error {
  // With a status and a message of its own, the error may have a code that zs3 does not know.
  return new S3Error(code as S3ErrorCode, { status, message: "This error was injected." });
}

/** Cuts the request's body if it has one, and otherwise the response. */
async function cut(
  afterBytes: number | undefined,
  { exchange: { info }, recognized, call }: PendingCall,
): Promise<Reply> {
  const position = (size = 0) => afterBytes ?? Math.floor(size / 2);
  const { present, length, body } = call.payload;
  async function* cutUpload(): AsyncGenerator<Uint8Array> {
    yield* firstBytes(body, position(length));
    await disconnect(info);
    throw new S3Error("IncompleteBody");
  }
  const reply = await recognized.handle(
    present && length !== 0 ? withBody(call, cutUpload()) : call,
  );
  const { size } = reply;
  if (reply.body === null || size === 0) {
    await disconnect(info);
    return reply;
  }
  return transformBody(reply, async function* (chunks) {
    yield new Uint8Array(); // An empty chunk flushes the headers.
    yield* firstBytes(chunks, Math.min(position(size), (size ?? Infinity) - 1));
    await disconnect(info);
  });
}

/** Yields the first `count` bytes. It always starts the source, so that the source is closed. */
async function* firstBytes(chunks: Chunks, count: number): AsyncGenerator<Uint8Array> {
  let left = count;
  for await (const chunk of chunks) {
    yield chunk.subarray(0, left);
    left -= chunk.length;
    if (left <= 0) return;
  }
}

/** Yields each slice at the time when a link of this speed would have finished sending it. */
async function* throttle(
  chunks: Chunks,
  bytesPerSecond: number,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  const sliceBytes = Math.ceil(bytesPerSecond * TESTING_THROTTLE_STEP_MS / 1000);
  let dueMs = 0;
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length; at += sliceBytes) {
      const slice = chunk.subarray(at, at + sliceBytes);
      const nowMs = performance.now();
      // Makes up for a late timer, but does not save up the time during which the peer stalled.
      const isStalled = nowMs - dueMs > TESTING_THROTTLE_STEP_MS;
      dueMs = (isStalled ? nowMs : dueMs) + slice.length * 1000 / bytesPerSecond;
      if (dueMs > nowMs) await pause(dueMs - nowMs, signal);
      yield slice;
    }
  }
}

/** Ends an interrupted response by closing its connection, which the listener does not log. */
async function* disconnectOnAbort(
  chunks: Chunks,
  info: RequestInfo,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  try {
    yield* chunks;
  } catch (error) {
    if (error !== signal.reason || info.disconnect === undefined) throw error;
    await disconnect(info);
  }
}

async function pause(ms: number, signal: AbortSignal): Promise<void> {
  await sleep(systemTimers, ms, signal);
  signal.throwIfAborted();
}

async function disconnect(info: RequestInfo): Promise<void> {
  if (info.disconnect === undefined) throw new TypeError("the listener cannot cut a connection");
  info.disconnect();
  await info.completed;
}

function withBody(call: PendingCall["call"], body: AsyncIterable<Uint8Array>): PendingCall["call"] {
  return { ...call, payload: { ...call.payload, body } };
}

function transformBody(
  { body, status, headers, size }: Reply,
  transform: (chunks: Chunks) => AsyncIterable<Uint8Array>,
): Reply {
  const source = body instanceof ReadableStream ? body : undefined;
  const chunks = transform(source ?? [Buffer.from(body as string | Uint8Array)]);
  const iterator = chunks[Symbol.asyncIterator]();
  const stream = new ReadableStream<Uint8Array<ArrayBuffer>>({
    async pull(controller) {
      const { done, value } = await iterator.next();
      if (done) controller.close();
      else controller.enqueue(value.slice());
    },
    async cancel() {
      await iterator.return?.();
      // A generator that has not reached the source yet does not close the source's file.
      if (source?.locked === false) await source.cancel();
    },
  }, { highWaterMark: 0 });
  const length = size === undefined ? {} : { "content-length": String(size) };
  return new Reply(stream, { status, headers: { ...headers, ...length } });
}
