/**
 * Remote procedure calls between two threads. The messages of one event loop turn are batched into
 * one `postMessage`, whose fixed cost exceeds that of its content.
 */

import { nextTurn } from "../../base/async/concurrency.ts";
import { type PackedError, packError, unpackError } from "./packed_error.ts";

/**
 * The methods that a thread exposes. Arguments and results are copied, except for the buffers of a
 * `Transfer`.
 */
type Methods<Names extends PropertyKey = string> = Record<Names, (...args: never[]) => unknown>;

/** An answer whose buffers are transferred to the other thread instead of being copied. */
export class Transfer<T> {
  constructor(readonly value: T, readonly buffers: readonly ArrayBufferLike[]) {}
}

export interface Port {
  postMessage(message: unknown, transfer: Transferable[]): void;
  addEventListener(type: "message", listener: (event: MessageEvent<Message[]>) => void): void;
}

type Message =
  /** A call. An `id` of 0 means that no response is expected. */
  | { readonly id: number; readonly name: string; readonly args: readonly unknown[] }
  | { readonly to: number; readonly value: unknown }
  | { readonly to: number; readonly error: PackedError };

/** One end of a channel. `Remote` describes the methods of the other thread. */
export class Channel<Remote extends Methods<keyof Remote>> {
  readonly #port: Port;
  readonly #methods: Methods;
  readonly #waiting = new Map<number, PromiseWithResolvers<unknown>>();
  #lastId = 0;
  #messages: Message[] = [];
  #buffers: Transferable[] = [];
  #closeReason: Error | undefined;

  constructor(port: Port, own: object) {
    this.#port = port;
    this.#methods = own as Methods;
    port.addEventListener("message", ({ data }) => {
      for (const message of data) this.#receive(message);
    });
  }

  /** Calls a remote method. Rejects if the method throws or the other thread exits. */
  async call<Name extends keyof Remote & string>(
    name: Name,
    ...args: Parameters<Remote[Name]>
  ): Promise<Answer<Remote[Name]>> {
    if (this.#closeReason !== undefined) throw this.#closeReason;
    const id = ++this.#lastId;
    const answer = Promise.withResolvers<unknown>();
    this.#waiting.set(id, answer);
    this.#post({ id, name, args });
    return await answer.promise as Answer<Remote[Name]>;
  }

  /** Calls a remote method without waiting for a response. */
  notify<Name extends keyof Remote & string>(name: Name, ...args: Parameters<Remote[Name]>): void {
    this.#post({ id: 0, name, args });
  }

  /** Rejects all pending and future calls. Must be called when the other thread has exited. */
  close(reason: Error): void {
    this.#closeReason = reason;
    for (const { reject } of this.#waiting.values()) reject(reason);
    this.#waiting.clear();
  }

  #post(message: Message, buffers: readonly ArrayBufferLike[] = []): void {
    // A microtask would run after each request, so messages of different requests would never be
    // batched.
    if (this.#messages.length === 0) void nextTurn().then(() => this.#send());
    this.#messages.push(message);
    for (const buffer of buffers) if (buffer instanceof ArrayBuffer) this.#buffers.push(buffer);
  }

  #send(): void {
    const messages = this.#messages;
    const buffers = this.#buffers;
    this.#messages = [];
    this.#buffers = [];
    this.#port.postMessage(messages, buffers);
  }

  #receive(message: Message): void {
    if ("name" in message) {
      this.#answer(message.id, message.name, message.args);
      return;
    }
    const answer = this.#waiting.get(message.to);
    this.#waiting.delete(message.to);
    if ("error" in message) answer?.reject(unpackError(message.error));
    else answer?.resolve(message.value);
  }

  async #answer(id: number, name: string, args: readonly unknown[]): Promise<void> {
    try {
      const value = await this.#methods[name]?.(...args as never[]);
      if (id === 0) return;
      if (value instanceof Transfer) this.#post({ to: id, value: value.value }, value.buffers);
      else this.#post({ to: id, value });
    } catch (error) {
      if (id === 0) throw error;
      this.#post({ to: id, error: packError(error) });
    }
  }
}

type Answer<Method extends (...args: never[]) => unknown> = Awaited<ReturnType<Method>> extends
  Transfer<infer Value> ? Value : Awaited<ReturnType<Method>>;
