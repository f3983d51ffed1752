/** Gives an operation its bucket, its seeded inputs, and a client for one server. */

import { Buffer } from "node:buffer";
import { hash } from "node:crypto";
import { eachLimited } from "../../src/base/async/concurrency.ts";
import type { SeededRandom } from "../../tests/support/seed.ts";
import { makeBody } from "../harness/objects.ts";
import { type Draft, type Payload, signHeaders, targetOf, toPayload } from "../harness/requests.ts";
import type { Run } from "../harness/run.ts";
import type { Subject } from "../harness/subject.ts";

/** One repetition of an operation. It throws if the server's answer is wrong. */
export type Task = () => Promise<unknown>;

export interface Answer {
  readonly headers: Headers;
  readonly bytes: Uint8Array;
}

type Extras = Omit<Draft, "method" | "path">;

interface Call {
  /** The caller's credentials. The default is the administrator's. */
  readonly credentials?: Subject["credentials"];
  /** The expected status. The default is any 2xx. */
  readonly status?: number;
}

const CONNECTIONS = 4;
/** The share by which a drawn size may differ from the nominal one. */
const SIZE_SPREAD = 1 / 8;

/** One round of one operation on one server. All servers draw the same keys and sizes. */
export class Session implements AsyncDisposable {
  /** The actions that run after the measurement, while the server still answers. */
  readonly cleanup = new AsyncDisposableStack();
  readonly #client: Deno.HttpClient;

  constructor(
    readonly run: Run,
    readonly subject: Subject,
    readonly bucket: string,
    /** The number of tasks that the operation must return. */
    readonly count: number,
    readonly random: SeededRandom,
  ) {
    const caCerts = subject.caCertificate === undefined ? [] : [subject.caCertificate];
    this.#client = Deno.createHttpClient({ caCerts, http2: false, allowHost: true });
  }

  /** Draws a name of 12 to 24 hex digits. */
  name(): string {
    return Array.from({ length: 12 + this.random.below(13) }, () => this.random.below(16))
      .map((digit) => digit.toString(16)).join("");
  }

  names(count: number = this.count): string[] {
    return Array.from({ length: count }, () => this.name());
  }

  /** Draws a size around the nominal one. */
  around(size: number): number {
    const spread = Math.floor(size * SIZE_SPREAD);
    return size - spread + this.random.below(2 * spread + 1);
  }

  /** Draws the names of about `size` stored items. A `--scale` below 1 reduces their number. */
  population(size: number): string[] {
    return this.names(Math.ceil(this.around(size) * Math.min(1, this.run.flags.positive("scale"))));
  }

  /** Returns a unique body, whose size is drawn around `sizeBytes`. */
  payload(sizeBytes: number): Payload {
    return toPayload(makeBody(this.around(sizeBytes)));
  }

  /** Returns the tasks of an operation that does the same each time. */
  repeat(task: Task): Task[] {
    return Array(this.count).fill(task);
  }

  /** Drafts a request for a key of the bucket, or for the bucket itself if `key` is empty. */
  draft(method: Draft["method"], key: string, extras: Extras = {}): Draft {
    return { method, path: key === "" ? `/${this.bucket}` : `/${this.bucket}/${key}`, ...extras };
  }

  /** Sends a signed S3 request. Throws unless the status is 2xx. */
  send(method: Draft["method"], key: string, extras: Extras = {}): Promise<Answer> {
    return this.request(this.draft(method, key, extras));
  }

  /** Signs and sends a request for any path. Throws unless it has the expected status. */
  request(
    draft: Draft,
    { credentials = this.subject.credentials, status }: Call = {},
  ): Promise<Answer> {
    const headers = signHeaders(draft, { port: this.subject.port, credentials });
    const init = { method: draft.method, headers, body: draft.payload?.bytes ?? null };
    return this.fetch(targetOf(draft), init, status);
  }

  /** Sends a signed S3 request, and returns its XML. Throws if that contains an error. */
  async ask(method: Draft["method"], key: string, extras: Extras = {}): Promise<string> {
    const xml = textOf(await this.send(method, key, extras));
    if (xml.includes("<Error>")) throw new Error(`${this.subject.name} answered ${xml}`);
    return xml;
  }

  /** Sends a request as it is. Throws unless it has that status, which by default is any 2xx. */
  async fetch(target: string, init: RequestInit, status?: number): Promise<Answer> {
    const response = await fetch(this.subject.url + target, { ...init, client: this.#client });
    const bytes = await response.bytes();
    if (status === undefined ? response.ok : response.status === status) {
      return { headers: response.headers, bytes };
    }
    const answer = `${response.status} ${new TextDecoder().decode(bytes)}`;
    throw new Error(`${this.subject.name} answered ${target} with ${answer}`);
  }

  /** Stores the same body under each key. */
  async putAll(keys: readonly string[], extras: Extras): Promise<void> {
    await runTasks(keys.map((key) => () => this.send("PUT", key, extras)));
  }

  /** Runs the cleanup, and leaves the server paused. */
  async [Symbol.asyncDispose](): Promise<void> {
    using _client = this.#client;
    this.subject.resume();
    await this.cleanup.disposeAsync();
    this.subject.pause();
  }
}

/** Runs the tasks in their order, with `connections` of them at a time. */
export async function runTasks(
  tasks: readonly Task[],
  connections: number = CONNECTIONS,
): Promise<void> {
  await eachLimited(tasks, connections, async (task) => void await task());
}

export function textPayload(text: string): Payload {
  return toPayload(new TextEncoder().encode(text));
}

/** Returns the parts of a request that sends a document to a subresource, such as `?tagging`. */
export function documentFor(subresource: string, text: string): Extras {
  const payload = textPayload(text);
  const md5 = hash("md5", payload.bytes, "base64");
  return { query: [[subresource, ""]], headers: [["content-md5", md5]], payload };
}

export function textOf({ bytes }: Answer): string {
  return new TextDecoder().decode(bytes);
}

/** Returns the ETag of an unencrypted object that was uploaded in one request. */
export function etagOf(bytes: Uint8Array): string {
  return `"${hash("md5", bytes)}"`;
}

/** Throws unless the answer has the header, with the expected value if one is given. */
export function requireHeader({ headers }: Answer, name: string, expected?: string): void {
  const value = headers.get(name);
  if (value === null || value !== (expected ?? value)) {
    throw new Error(`the header ${name} is ${value} instead of ${expected ?? "present"}`);
  }
}

/** Throws unless the answer contains each of the strings. */
export function requireText(answer: string, ...expected: readonly string[]): void {
  const missing = expected.find((text) => !answer.includes(text));
  if (missing !== undefined) {
    throw new Error(`the answer lacks ${missing}: ${answer.slice(0, 500)}`);
  }
}

export function requireBytes({ bytes }: Answer, expected: Uint8Array): void {
  if (Buffer.compare(bytes, expected) !== 0) throw new Error("a download differs from its upload");
}

/** Throws unless the XML has `count` elements of that name. */
export function requireElements(xml: string, name: string, count: number): void {
  const found = xml.split(`<${name}>`).length - 1;
  if (found !== count) throw new Error(`the answer has ${found} of ${count} elements ${name}`);
}
