/**
 * Forwards a request unchanged from one thread to another. The body is streamed from the thread
 * that received the request.
 */

import type { CreateResponse, Handler, RequestInfo } from "../../base/http/http_port.ts";
import { rawRequest, streamSource } from "../../base/http/raw_request.ts";
import { ReadPace } from "../../base/http/read_pace.ts";
import { listHeaders } from "../../base/http/header_text.ts";
import { type Channel, Transfer } from "./channel.ts";
import { openShared, SharedStreams, type StreamMethods } from "./shared_streams.ts";
import { READ_WHOLE_BYTES_MAX } from "../../store/hashed_body.ts";

export interface ForwardedRequest {
  readonly method: string;
  readonly url: string;
  readonly headers: [string, string][];
  /** The id of the shared stream that carries the body. */
  readonly body: number | undefined;
  readonly info: Omit<RequestInfo, "completed">;
}

export interface ForwardedReply {
  readonly status: number;
  readonly headers: [string, string][];
  readonly body: Uint8Array<ArrayBuffer> | number | null;
}

/** The methods of the thread that handles forwarded requests. */
export interface AnsweringThread extends StreamMethods {
  answer(id: number, request: ForwardedRequest): Promise<Transfer<ForwardedReply>>;
  /** Reports that the response has been sent, or can no longer be sent. */
  endAnswer(id: number): void;
}

/** Forwards requests to the thread at the other end of a channel. */
export function createForwarder(
  channel: Channel<AnsweringThread>,
  streams: SharedStreams,
): Handler {
  let lastId = 0;
  return async (request, { completed, remoteAddr, tlsVersion, listener }) => {
    const id = ++lastId;
    const body = request.body === null
      ? undefined
      : streams.share(request.body, new ReadPace(remoteAddr));
    const end = () => {
      if (body !== undefined) streams.forget(body);
      channel.notify("endAnswer", id);
    };
    completed.then(end, end);
    const { method, url, headers } = request;
    const reply = await channel.call("answer", id, {
      method,
      url,
      headers: [...headers],
      body,
      info: { remoteAddr, tlsVersion, listener },
    });
    const content = typeof reply.body === "number" ? openShared(channel, reply.body) : reply.body;
    return new Response(content, { status: reply.status, headers: reply.headers });
  };
}

/** Exposes `handle` as channel methods, so that another thread can forward requests to it. */
export function answeringThread(
  handle: Handler,
  findChannel: () => Channel<StreamMethods>,
): AnsweringThread {
  const streams = new SharedStreams();
  const completed = new Map<number, () => void>();
  return {
    ...streams.methods,
    answer: async (id, { method, url, headers, body, info }) => {
      const channel = findChannel();
      const source = body === undefined ? undefined : streamSource(openShared(channel, body));
      const ended = Promise.withResolvers<void>();
      completed.set(id, ended.resolve);
      const request = rawRequest(method, url, new Headers(headers), source);
      let inMemory: Response | undefined;
      const createResponse: CreateResponse<Response> = (content, head) =>
        inMemory = new Response(content, head);
      const response = await handle(request, { ...info, createResponse, completed: ended.promise });
      const reply = { status: response.status, headers: listHeaders(response) };
      // A short string body has no Content-Length yet. It is transferred whole instead of being
      // streamed, so that the listener can add that header.
      const declared = response.headers.get("content-length");
      const length = Number(declared ?? (response === inMemory ? 0 : Infinity));
      if (response.body === null) return new Transfer({ ...reply, body: null }, []);
      if (length > READ_WHOLE_BYTES_MAX) {
        const body = streams.share(response.body);
        ended.promise.then(() => streams.forget(body));
        return new Transfer({ ...reply, body }, []);
      }
      const bytes = await response.bytes();
      return new Transfer({ ...reply, body: bytes }, [bytes.buffer]);
    },
    endAnswer: (id) => {
      completed.get(id)?.();
      completed.delete(id);
    },
  };
}
