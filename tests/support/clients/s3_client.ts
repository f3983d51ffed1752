/**
 * An in-process server with an in-memory store, and clients for it. Signing is implemented here
 * from AWS's documentation, so that it is independent of the code under test.
 */

import { createHash, createHmac } from "node:crypto";
import { tmpdir } from "node:os";
import { createKeyring, type KeyPair } from "../../../src/api/auth/keyring.ts";
import { type Random, systemRandom } from "../../../src/base/async/clock.ts";
import { openIdentityServices } from "../../../src/api/iam/identity_services.ts";
import type { OpenIdConfig } from "../../../src/api/iam/openid_config.ts";
import { Lifecycle } from "../../../src/jobs/lifecycle.ts";
import { systemTimers } from "../../../src/base/async/timers.ts";
import { EventDelivery } from "../../../src/jobs/events/delivery.ts";
import type { Webhook } from "../../../src/jobs/events/webhook.ts";
import type { RequestRecord } from "../../../src/base/log.ts";
import { AccessLogs } from "../../../src/api/s3/access_log/access_logs.ts";
import type { RequestSettings } from "../../../src/api/s3/call.ts";
import { Expirations } from "../../../src/api/s3/expirations.ts";
import { LIMITS } from "../../../src/base/limits.ts";
import type { RequestInfo } from "../../../src/base/http/http_port.ts";
import { createServer } from "../../../src/api/server.ts";
import type { ServerOptions } from "../../../src/api/server_state.ts";
import type { FileStore } from "../../../src/standalone/file_store.ts";
import { Listeners } from "../../../src/store/listeners.ts";
import type { ObjectStore } from "../../../src/store/object_store.ts";
import { Staging } from "../../../src/store/staging.ts";
import { openMemoryStore } from "../stores/memory_store.ts";
import { watchLog } from "../internal_errors.ts";

export const KEY_PAIRS = {
  admin: { accessKeyId: "ADMINKEY", secretKey: "admin-secret", role: "admin" },
  writer: { accessKeyId: "WRITERKEY", secretKey: "writer-secret", role: "writer" },
  reader: { accessKeyId: "READERKEY", secretKey: "reader-secret", role: "reader" },
  alice: { accessKeyId: "ALICEKEY", secretKey: "alice-secret", role: "user" },
  bob: { accessKeyId: "BOBKEY", secretKey: "bob-secret", role: "user" },
} as const satisfies Record<string, KeyPair>;

export type Who = keyof typeof KEY_PAIRS | "anonymous";

export interface Message {
  readonly headers?: Readonly<Record<string, string>>;
  /**
   * The request body. It determines Content-Length and, for a signed request, x-amz-content-sha256,
   * unless `headers` overrides the hash.
   */
  readonly body?: string | Uint8Array<ArrayBuffer>;
  readonly host?: string;
}

/** A response whose body has been read. */
export interface Reply {
  readonly status: number;
  readonly headers: Headers;
  readonly bytes: Uint8Array<ArrayBuffer>;
  readonly text: string;
  /** The S3 error code of an error document. */
  readonly code: string | undefined;
}

/** Sends `target` (path and query, percent-encoded) exactly as written. */
export type Send = (method: string, target: string, message?: Message) => Promise<Reply>;

export interface TestServer {
  readonly store: ObjectStore;
  /** The lifecycle job, which runs only when a test calls it. */
  readonly lifecycle: Lifecycle;
  /** The access logs, which are delivered only when a test asks for it. */
  readonly accessLogs: AccessLogs;
  /** The server's clock in epoch milliseconds. Tests may set it. */
  readonly clock: { nowMs: number };
  readonly records: readonly RequestRecord[];
  /** The logged internal errors. Empty unless a test provokes one. */
  readonly faults: readonly unknown[];
  as(who: Who): Send;
  /** Handles an arbitrary request as if `Deno.serve` had received it. */
  fetch(request: Request): Promise<Response>;
  /** Returns the headers of a request, including Host and Content-Length, without sending it. */
  headers(who: Who, method: string, target: string, message?: Message): Headers;
  /** Returns `target` with the query parameters of a presigned URL for `method`. */
  presign(who: Exclude<Who, "anonymous">, method: string, target: string, expires?: number): string;
}

/** The options of a test server. Every request setting is one, and reaches the handlers. */
export interface TestServerOptions extends Partial<RequestSettings> {
  readonly openId?: OpenIdConfig;
  readonly region?: string;
  readonly signedRegion?: string;
  readonly usesDefaultKeys?: boolean;
  readonly bodyMemoryBytesMax?: number;
  /** Resolves when responses count as sent. By default they do so immediately. */
  readonly completed?: Promise<void>;
  readonly domains?: readonly string[];
  readonly websiteDomains?: readonly string[];
  readonly store?: ObjectStore;
  readonly isCluster?: boolean;
  readonly isTls?: boolean;
  readonly trustedProxies?: readonly string[];
  readonly random?: Random;
  readonly webhooks?: readonly Webhook[];
  readonly admin?: ServerOptions["admin"];
  readonly testing?: ServerOptions["testing"];
  readonly remoteAddr?: Deno.NetAddr;
  /** The accepted credentials. The default is KEY_PAIRS. */
  readonly pairs?: readonly KeyPair[];
}

const DAY_MS = 86_400_000;
const HOST = "localhost:9000";
const DELIVERY: RequestInfo = {
  completed: Promise.resolve(),
  remoteAddr: { transport: "tcp", hostname: "10.0.0.5", port: 50_000 },
};
const TEMP_DIR = tmpdir();
const START_MS = Date.UTC(2026, 0, 2, 3, 4, 5);
const EMPTY_SHA256 = sha256("");

export async function openTestServer(options: TestServerOptions = {}): Promise<TestServer> {
  const { region = "us-east-1", domains = [], random = systemRandom } = options;
  const { signedRegion, usesDefaultKeys = false } = options;
  const { websiteDomains = [], admin, remoteAddr = DELIVERY.remoteAddr } = options;
  const time = { nowMs: START_MS };
  const clock = { now: () => time.nowMs };
  const store = options.store ?? await openMemoryStore({ clock, random });
  const records: RequestRecord[] = [];
  const faults: unknown[] = [];
  const log = watchLog({
    notice: () => {},
    request: (record) => void records.push(record),
    fault: (_requestId, cause) => void faults.push(cause),
  });
  const { pairs = Object.values(KEY_PAIRS) } = options;
  const identities = openIdentityServices({
    store,
    configured: createKeyring(pairs),
    pairs,
    clusterSecret: undefined,
    openId: options.openId,
    clock,
    log,
  });
  const staging = new Staging(TEMP_DIR);
  const lifecycle = new Lifecycle({
    store,
    clock,
    log,
    dayMs: DAY_MS,
  });
  const accessLogs = new AccessLogs({ store, timers: systemTimers, random, log, region });
  const { webhooks = [] } = options;
  const listeners = (store as FileStore).listeners ?? new Listeners();
  const services = {
    store,
    expirations: new Expirations(store, DAY_MS),
    accessLogs,
    staging,
    clock,
    random,
    ...identities,
    usesDefaultKeys,
    // Tests are not type-checked, so a list of the settings would silently drop a new one.
    settings: options,
    region,
    signedRegion,
    webhooks,
    listening: listeners,
    readEvents: new EventDelivery({
      index: (store as FileStore).index,
      listeners,
      webhooks,
      region,
      timers: systemTimers,
      log,
    }),
    log,
  };
  const { bodyMemoryBytesMax = LIMITS.bodyMemoryBytesMax, completed = DELIVERY.completed } =
    options;
  const serve = createServer({
    testing: options.testing,
    isCluster: options.isCluster,
    isTls: options.isTls,
    trustedProxies: options.trustedProxies,
    services,
    domains,
    websiteDomains,
    bodyMemoryBytesMax,
    ...(admin && { admin }),
  });
  const fetch = (request: Request) => serve(request, { remoteAddr, completed });
  const build = (who: Who, method: string, target: string, message: Message = {}) =>
    buildRequest(method, target, message, pairOf(who), time.nowMs);
  return {
    store,
    lifecycle,
    accessLogs,
    clock: time,
    records,
    faults,
    fetch,
    as: (who) => async (method, target, message) =>
      await readReply(await fetch(build(who, method, target, message))),
    headers: (who, method, target, message) => build(who, method, target, message).headers,
    presign: (who, method, target, expires = 900) =>
      presignTarget(KEY_PAIRS[who], method, target, expires, time.nowMs),
  };
}

/** Returns the decoded text of every element with the given name, in document order. */
export function texts(xml: string, element: string): string[] {
  const pattern = new RegExp(`<${element}(?: [^>]*)?(?:/>|>([^<]*)</${element}>)`, "g");
  return Array.from(xml.matchAll(pattern), ([, content = ""]) => decodeXml(content));
}

/** Returns the text of the named element. Throws unless there is exactly one. */
export function textOf(xml: string, element: string): string {
  const found = texts(xml, element);
  const [only] = found;
  if (found.length !== 1 || only === undefined) {
    throw new Error(`${found.length} elements ${element} in ${xml}`);
  }
  return only;
}

/** Percent-encodes everything except unreserved characters and the characters in `kept`. */
export function encode(text: string, kept = ""): string {
  return Array.from(new TextEncoder().encode(text), (byte) => {
    const char = String.fromCharCode(byte);
    return /[A-Za-z0-9._~-]/.test(char) || kept.includes(char)
      ? char
      : `%${byte.toString(16).toUpperCase().padStart(2, "0")}`;
  }).join("");
}

function pairOf(who: Who): KeyPair | undefined {
  return who === "anonymous" ? undefined : KEY_PAIRS[who];
}

async function readReply(response: Response): Promise<Reply> {
  const bytes = new Uint8Array(await response.arrayBuffer());
  const text = new TextDecoder().decode(bytes);
  const code = text.includes("<Error>")
    ? texts(text, "Code")[0]
    : /(?:^\{"Code|^\{"error".*"code)":"(\w+)"/.exec(text)?.[1];
  return { status: response.status, headers: response.headers, bytes, text, code };
}

function buildRequest(
  method: string,
  target: string,
  message: Message,
  pair: KeyPair | undefined,
  nowMs: number,
): Request {
  const body = typeof message.body === "string"
    ? new TextEncoder().encode(message.body)
    : message.body;
  const host = message.host ?? HOST;
  const headers = new Headers({ host, ...message.headers });
  if (body !== undefined && !headers.has("content-length")) {
    headers.set("content-length", String(body.length));
  }
  if (
    pair !== undefined && !new URLSearchParams(splitTarget(target).query).has("X-Amz-Signature")
  ) {
    const hash = headers.get("x-amz-content-sha256") ?? (body ? sha256(body) : EMPTY_SHA256);
    headers.set("x-amz-content-sha256", hash);
    headers.set("x-amz-date", timestamp(nowMs));
    headers.set("authorization", authorization(pair, method, target, headers, nowMs));
  }
  const request = new Request("http://localhost/", { method, headers, body: body ?? null });
  // The constructor normalizes the path, which Deno.serve does not.
  Object.defineProperty(request, "url", { value: `http://${host}${target}` });
  return request;
}

function authorization(
  pair: KeyPair,
  method: string,
  target: string,
  headers: Headers,
  nowMs: number,
): string {
  const signed = [...headers.keys()].filter((name) =>
    name === "host" || name === "content-md5" || name === "content-type" ||
    name.startsWith("x-amz-")
  ).sort();
  const { path, query } = splitTarget(target);
  const canonical = [
    method,
    path,
    canonicalQuery(query),
    ...signed.map((name) => `${name}:${headers.get(name)?.trim().replace(/ +/g, " ")}`),
    "",
    signed.join(";"),
    headers.get("x-amz-content-sha256"),
  ].join("\n");
  const scope = scopeOf(nowMs);
  return `AWS4-HMAC-SHA256 Credential=${pair.accessKeyId}/${scope}, ` +
    `SignedHeaders=${signed.join(";")}, Signature=${signature(pair, canonical, nowMs)}`;
}

function presignTarget(
  pair: KeyPair,
  method: string,
  target: string,
  expires: number,
  nowMs: number,
): string {
  const { path, query } = splitTarget(target);
  const presigned = [
    ...(query === "" ? [] : [query]),
    "X-Amz-Algorithm=AWS4-HMAC-SHA256",
    `X-Amz-Credential=${encode(`${pair.accessKeyId}/${scopeOf(nowMs)}`)}`,
    `X-Amz-Date=${timestamp(nowMs)}`,
    `X-Amz-Expires=${expires}`,
    "X-Amz-SignedHeaders=host",
  ].join("&");
  const canonical = [
    method,
    path,
    canonicalQuery(presigned),
    `host:${HOST}`,
    "",
    "host",
    "UNSIGNED-PAYLOAD",
  ].join("\n");
  return `${path}?${presigned}&X-Amz-Signature=${signature(pair, canonical, nowMs)}`;
}

function signature(pair: KeyPair, canonical: string, nowMs: number): string {
  const scope = scopeOf(nowMs);
  // Header values hold one byte per code unit, and everything else is ASCII.
  const hash = createHash("sha256").update(canonical, "latin1").digest("hex");
  const toSign = ["AWS4-HMAC-SHA256", timestamp(nowMs), scope, hash].join("\n");
  const key = scope.split("/").reduce<string | Uint8Array>(
    (secret, part) => new Uint8Array(createHmac("sha256", secret).update(part).digest()),
    `AWS4${pair.secretKey}`,
  );
  return createHmac("sha256", key).update(toSign).digest("hex");
}

function canonicalQuery(query: string): string {
  const pairs = query.replaceAll("+", "%20").split("&").filter((pair) => pair !== "").map(
    (pair) => {
      const [name = "", ...value] = pair.split("=");
      return `${encode(decodeURIComponent(name))}=${encode(decodeURIComponent(value.join("=")))}`;
    },
  );
  return pairs.sort().join("&");
}

function splitTarget(target: string): { path: string; query: string } {
  const mark = target.indexOf("?");
  if (mark === -1) return { path: target, query: "" };
  return { path: target.slice(0, mark), query: target.slice(mark + 1) };
}

function timestamp(nowMs: number): string {
  return new Date(nowMs).toISOString().replace(/[:-]|\.\d{3}/g, "");
}

function scopeOf(nowMs: number): string {
  return `${timestamp(nowMs).slice(0, 8)}/us-east-1/s3/aws4_request`;
}

function sha256(data: string | Uint8Array): string {
  return createHash("sha256").update(data).digest("hex");
}

function decodeXml(text: string): string {
  const named: Record<string, string> = { amp: "&", lt: "<", gt: ">", quot: '"', apos: "'" };
  return text.replace(/&(?:#x([0-9a-f]+)|#(\d+)|(\w+));/gi, (_all, hex, decimal, name) => {
    if (hex !== undefined) return String.fromCodePoint(parseInt(hex, 16));
    if (decimal !== undefined) return String.fromCodePoint(Number(decimal));
    return named[name] ?? "?";
  });
}
