/**
 * Tests that thousands of stalled clients do not affect other clients, and leak nothing when they
 * disconnect.
 */

import {
  DeleteObjectCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
} from "@aws-sdk/client-s3";
import { assert, assertEquals, AssertionError, assertMatch } from "@std/assert";
import { diskFiles } from "../../src/base/disk/files.ts";
import { AwsClient } from "../support/clients/aws_client.ts";
import { patternBytes, sha256 } from "../support/bytes.ts";
import { Connections } from "../support/clients/connections.ts";
import { Program } from "../support/programs/program.ts";
import { latin1, serialize, signed } from "../support/clients/raw_request.ts";
import { untilReceiving } from "../support/programs/receiving.ts";
import { ThreadConnections, THREADS } from "../support/programs/thread_connections.ts";
import { findTool, runTool } from "../support/clients/tools.ts";
import { until } from "../support/until.ts";
import { expectFaults, NO_DESCRIPTORS } from "../support/internal_errors.ts";

const KiB = 1024;
const MiB = 1024 * KiB;
const Bucket = "stalls";
const OPTIONS = { flags: [`--buckets=${Bucket}`, "--log-level=error"] };

const prlimit = Deno.build.os === "linux" ? findTool("prlimit") : undefined;

const LARGE_STALLS = 300;

/** The points at which clients stall, with the bytes sent and the number of clients for each. */
const STALLS = [
  { after: "nothing", count: 200, bytes: new Uint8Array() },
  { after: "half a head", count: 800, bytes: latin1("GET /stalls/x HTTP/1.1\r\nhost: loc") },
  { after: "half a small body", count: 700, bytes: halfPut("small", 1000) },
  { after: "half a large body", count: LARGE_STALLS, bytes: halfPut("large", 400 * KiB) },
] as const;

Deno.test("two thousand stalled clients do not affect other clients and leak nothing", async () => {
  await using program = await Program.start(OPTIONS);
  {
    using stalled = new Connections(program);
    for (const { count, bytes } of STALLS) await stalled.open(count, bytes);
    await until(() => countWritten(program) === LARGE_STALLS, "a file for each large body");
    await assertServes(program, []);
  }
  await untilReceiving(program.dataDir, 0);
  await assertServes(program, []);
  await assertStops(program);
});

Deno.test({
  name: "idle clients that exhaust the file descriptors are disconnected, and others are served",
  ignore: prlimit === undefined,
  fn: async () => {
    expectFaults(NO_DESCRIPTORS, / 500 InternalError/);
    if (prlimit === undefined) throw new Error("the test should be ignored");
    await using program = await Program.start({ flags: [`--buckets=${Bucket}`] });
    await limitFiles(program, 120);
    using silent = new Connections(program);
    for (let round = 1; round <= 3; round++) {
      await Promise.all(
        Array.from({ length: 150 }, () => silent.open(1, latin1("GET /")).catch(ignoreRefusal)),
      );
      const faults = () => program.stderr.split(NO_DESCRIPTORS).length - 1;
      await until(() => faults() >= round, `fault ${round} in the log`);
      await untilServes(program);
    }
    await assertStops(program);
  },
});

Deno.test({
  name: "the server recovers when idle clients leave only one free file descriptor",
  ignore: prlimit === undefined,
  fn: async () => {
    expectFaults(NO_DESCRIPTORS, / 500 InternalError/);
    await using program = await Program.start({
      flags: [`--buckets=${Bucket}`, `--threads=${THREADS}`],
    });
    // A worker that is still starting would fail at the limit, and free its own descriptors.
    using _started = await ThreadConnections.open(program);
    using silent = new Connections(program);
    await silent.open(100, latin1("GET /"));
    await until(() => isHealthy(program), "an answer to a health check");
    const inUse = Array.from(Deno.readDirSync(`/proc/${program.pid}/fd`)).length;
    await limitFiles(program, inUse + 1);
    await untilServes(program);
    assertMatch(program.stderr, NO_DESCRIPTORS);
    await assertStops(program);
  },
});

Deno.test("stalled readers do not affect other clients and can resume", async () => {
  await using program = await Program.start(OPTIONS);
  using client = new AwsClient(program);
  const bytes = patternBytes(24 * MiB);
  await client.send(new PutObjectCommand({ Bucket, Key: "large", Body: bytes }));
  const get = serialize(signed({ method: "GET", rawPath: `/${Bucket}/large` }));
  using readers = new Connections(program);
  await readers.open(50, get);
  for (const conn of readers.all) assert((await conn.read(new Uint8Array(1000)) ?? 0) > 0);
  await assertServes(program, ["large"]);
  assertEquals(await getHash(client, "large"), sha256(bytes));
  const [first] = readers.all;
  if (first === undefined) throw new Error("no reader was opened");
  assertEquals(await readLast(first, 64), bytes.slice(-64));
});

/**
 * Retries until the server answers every kind of request. When a request fails for lack of file
 * descriptors, the server closes all connections, even mid-response, and the SDK does not retry
 * those. An incorrect response fails the test immediately.
 */
async function untilServes(program: Program): Promise<void> {
  const serves = () =>
    assertServes(program, []).then(() => true, (error) => {
      if (error instanceof AssertionError) throw error;
      return false;
    });
  await until(serves, "answers to every kind of request");
}

/** Ignores empty temp files, because a staged upload on a worker already has its destination. */
function countWritten({ dataDir }: Program): number {
  return Array.from(Deno.readDirSync(`${dataDir}/.tmp`))
    .filter(({ name }) => diskFiles.stat(`${dataDir}/.tmp/${name}`)?.size).length;
}

async function assertStops(program: Program): Promise<void> {
  const { code, stderr } = await program.stop();
  assertEquals(code, 0, stderr.slice(-2000));
}

async function limitFiles(program: Program, count: number): Promise<void> {
  if (prlimit === undefined) throw new Error("the test should be ignored");
  await runTool(prlimit, ["--pid", String(program.pid), `--nofile=${count}`]);
}

/**
 * Ignores the errors of connecting while the listener closes: a refusal, or a reset of a queued
 * connection.
 */
function ignoreRefusal(error: unknown): void {
  const { ConnectionRefused, ConnectionReset, BrokenPipe, NotConnected } = Deno.errors;
  const kinds = [ConnectionRefused, ConnectionReset, BrokenPipe, NotConnected];
  if (!kinds.some((kind) => error instanceof kind)) throw error;
}

async function isHealthy(program: Program): Promise<boolean> {
  const reply = await fetch(`${program.url}/_zs3/health`).catch(() => undefined);
  return await reply?.text() === "OK\n";
}

/** Returns a PUT that contains only half of its declared body. */
function halfPut(key: string, half: number): Uint8Array<ArrayBuffer> {
  const body = new Uint8Array(2 * half);
  const rawPath = `/${Bucket}/${key}`;
  const put = signed({ method: "PUT", rawPath, body, payloadHash: "UNSIGNED-PAYLOAD" });
  return serialize({ ...put, body: body.slice(half) });
}

/**
 * Asserts that every kind of request completes. `others` are the only other objects that may exist.
 */
async function assertServes(
  program: Program,
  others: readonly string[],
): Promise<void> {
  using client = new AwsClient(program);
  const bodies = { "normal/small": patternBytes(1000), "normal/large": patternBytes(300 * KiB) };
  for (const [Key, Body] of Object.entries(bodies)) {
    await client.send(new PutObjectCommand({ Bucket, Key, Body }));
    assertEquals(await getHash(client, Key), sha256(Body));
  }
  const { Contents = [] } = await client.send(new ListObjectsV2Command({ Bucket }));
  const keys = Contents.map(({ Key = "" }) => Key);
  assertEquals(keys, [...others, ...Object.keys(bodies)].sort());
  for (const Key of keys.filter((key) => key in bodies)) {
    await client.send(new DeleteObjectCommand({ Bucket, Key }));
  }
}

async function getHash(client: AwsClient, Key: string): Promise<string> {
  const { Body } = await client.send(new GetObjectCommand({ Bucket, Key }));
  return sha256(await Body?.transformToByteArray() ?? new Uint8Array());
}

/** Reads until the connection closes and returns the last `length` bytes. */
async function readLast(conn: Deno.TcpConn, length: number): Promise<Uint8Array> {
  const buffer = new Uint8Array(256 * KiB);
  let last = new Uint8Array();
  for (;;) {
    const count = await conn.read(buffer);
    if (count === null) return last;
    last = new Uint8Array([...last, ...buffer.subarray(Math.max(0, count - length), count)])
      .slice(-length);
  }
}
