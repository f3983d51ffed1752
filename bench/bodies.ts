/**
 * Measures each stage of a large upload in one process, without a network. Results are nanoseconds
 * of CPU time per byte, which vary less than throughput on a busy machine. Linux only.
 *
 *     deno run -A bench/bodies.ts [--at-once=4] [--dir=/dev/shm]
 */

import { parseArgs } from "@std/cli/parse-args";
import { eachLimited } from "../src/base/async/concurrency.ts";
import { openPayload } from "../src/api/auth/body/payload.ts";
import { openIncomingRequest } from "../src/base/http/incoming_request.ts";
import { openFileStore } from "../src/standalone/file_store.ts";
import { forEachChunk } from "../src/store/hashed_body.ts";
import type { Body } from "../src/store/object_store.ts";
import { patternBytes, sha256 } from "../tests/support/bytes.ts";

const options = parseArgs(Deno.args, {
  default: { "at-once": "4", dir: "/dev/shm" },
  string: ["at-once", "dir"],
});
const BODY = patternBytes(16 * 1024 * 1024);
const CHUNK_BYTES = 128 * 1024;
const BODIES = 16;
const BUCKET = "bench";
const META = { headers: {}, user: {}, tags: {}, acl: "private" } as const;
const HASH = sha256(BODY);

type Step = (n: number) => Promise<void>;

const dataDir = await Deno.makeTempDir({ dir: options.dir, prefix: "zs3-bench-" });
try {
  await using store = await openFileStore({ dataDir, durability: "strict" });
  await store.createBucket(BUCKET, { owner: undefined, acl: "private" });
  const put = async (n: number, body: Body) => {
    const target = { bucket: BUCKET, key: String(n) };
    await store.put({ ...target, body, sizeHint: BODY.length, seal: () => META });
  };
  const steps: Readonly<Record<string, Step>> = {
    "read": () => drain(received("UNSIGNED-PAYLOAD", false)),
    "read, SHA-256": () => drain(received(HASH, false)),
    "read, SHA-256, CRC64NVME": () => drain(received(HASH, true)),
    "store": (n) => put(n, chunks()),
    "all": (n) => put(n, received(HASH, true)),
  };
  const rows: Record<string, Readonly<Record<string, number>>> = {};
  for (const [name, step] of Object.entries(steps)) {
    await runAll(step); // Warms up the JIT compiler.
    rows[name] = await measure(step);
  }
  // deno-lint-ignore no-console -- a benchmark prints its result
  console.table(rows);
} finally {
  await Deno.remove(dataDir, { recursive: true });
}

/** Returns a request body that passes through the server's payload verification. */
function received(contentSha256: string, wantsChecksum: boolean): Body {
  const request = new Request("http://127.0.0.1/", {
    method: "PUT",
    headers: { "content-length": String(BODY.length) },
    body: stream(),
  });
  const payload = openPayload(
    openIncomingRequest(request, "1"),
    { caller: { kind: "anonymous" }, signing: undefined, contentSha256 },
  );
  if (wantsChecksum) payload.wantChecksum("CRC64NVME");
  return payload.body;
}

/** Returns a byte stream that fills the reader's buffer (BYOB), like Deno's request bodies. */
function stream(): ReadableStream<Uint8Array<ArrayBuffer>> {
  let sent = 0;
  return new ReadableStream({
    type: "bytes",
    pull(controller) {
      const { byobRequest } = controller;
      const view = byobRequest?.view;
      if (sent === BODY.length) controller.close();
      if (!(view instanceof Uint8Array)) return;
      const chunk = BODY.subarray(sent, sent + view.length);
      view.set(chunk);
      sent += chunk.length;
      byobRequest?.respond(chunk.length);
    },
  });
}

async function* chunks(): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < BODY.length; at += CHUNK_BYTES) yield BODY.subarray(at, at + CHUNK_BYTES);
}

async function drain(body: Body): Promise<void> {
  await forEachChunk(body, () => Promise.resolve(), () => true);
}

async function runAll(step: Step): Promise<void> {
  const numbers = Array.from({ length: BODIES }, (_, n) => n);
  await eachLimited(numbers, Number(options["at-once"]), step);
}

/** Returns the CPU time per byte for each thread name, with the total under `all`. */
async function measure(step: Step): Promise<Record<string, number>> {
  const before = readThreads();
  await runAll(step);
  const row: Record<string, number> = { all: 0 };
  for (const [name, ns] of readThreads()) {
    const perByte = (ns - (before.get(name) ?? 0)) / (BODIES * BODY.length);
    row[name] = Number(perByte.toFixed(2));
    row.all = Number(((row.all ?? 0) + perByte).toFixed(2));
  }
  return row;
}

/** Returns the cumulative CPU time in nanoseconds for each thread name. */
function readThreads(): Map<string, number> {
  const threads = new Map<string, number>();
  for (const { name: id } of Deno.readDirSync("/proc/self/task")) {
    const name = Deno.readTextFileSync(`/proc/self/task/${id}/comm`).trim();
    const [ns] = Deno.readTextFileSync(`/proc/self/task/${id}/schedstat`).split(" ");
    threads.set(name, (threads.get(name) ?? 0) + Number(ns));
  }
  return threads;
}
