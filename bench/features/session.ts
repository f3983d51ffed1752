/** Gives an operation its bucket, its seeded inputs, and a client for one server. */

import { Buffer } from "node:buffer";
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

const CONNECTIONS = 4;
/** The share by which a drawn size may differ from the nominal one. */
const SIZE_SPREAD = 1 / 8;

/** One round of one operation on one server. All servers draw the same keys and sizes. */
export class Session implements Disposable {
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
    this.#client = Deno.createHttpClient({ caCerts, http2: false });
  }

  /** Draws a name of 12 to 24 hex digits. */
  name(): string {
    return Array.from({ length: 12 + this.random.below(13) }, () => this.random.below(16))
      .map((digit) => digit.toString(16)).join("");
  }

  names(count: number = this.count): string[] {
    return Array.from({ length: count }, () => this.name());
  }

  /** Returns a unique body, whose size is drawn around `sizeBytes`. */
  payload(sizeBytes: number): Payload {
    const spread = Math.floor(sizeBytes * SIZE_SPREAD);
    return toPayload(makeBody(sizeBytes - spread + this.random.below(2 * spread + 1)));
  }

  /** Drafts a request for a key of the bucket, or for the bucket itself if `key` is empty. */
  draft(method: Draft["method"], key: string, extras: Extras = {}): Draft {
    return { method, path: key === "" ? `/${this.bucket}` : `/${this.bucket}/${key}`, ...extras };
  }

  /** Sends a signed S3 request. Throws unless the status is 2xx. */
  send(method: Draft["method"], key: string, extras: Extras = {}): Promise<Answer> {
    const draft = this.draft(method, key, extras);
    const headers = signHeaders(draft, this.subject);
    return this.fetch(targetOf(draft), { method, headers, body: draft.payload?.bytes ?? null });
  }

  /** Sends a signed S3 request, and returns its XML. Throws if that contains an error. */
  async ask(method: Draft["method"], key: string, extras: Extras = {}): Promise<string> {
    const xml = new TextDecoder().decode((await this.send(method, key, extras)).bytes);
    if (xml.includes("<Error>")) throw new Error(`${this.subject.name} answered ${xml}`);
    return xml;
  }

  /** Sends a request as it is. Throws unless the status is 2xx. */
  async fetch(target: string, init: RequestInit): Promise<Answer> {
    const response = await fetch(this.subject.url + target, { ...init, client: this.#client });
    const bytes = await response.bytes();
    if (response.ok) return { headers: response.headers, bytes };
    const answer = `${response.status} ${new TextDecoder().decode(bytes)}`;
    throw new Error(`${this.subject.name} answered ${target} with ${answer}`);
  }

  /** Stores the same body under each key. */
  async putAll(keys: readonly string[], extras: Extras): Promise<void> {
    await runTasks(keys.map((key) => () => this.send("PUT", key, extras)));
  }

  [Symbol.dispose](): void {
    this.#client.close();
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

export function requireBytes({ bytes }: Answer, expected: Uint8Array): void {
  if (Buffer.compare(bytes, expected) !== 0) throw new Error("a download differs from its upload");
}

/** Throws unless the XML has `count` elements of that name. */
export function requireElements(xml: string, name: string, count: number): void {
  const found = xml.split(`<${name}>`).length - 1;
  if (found !== count) throw new Error(`the answer has ${found} of ${count} elements ${name}`);
}
