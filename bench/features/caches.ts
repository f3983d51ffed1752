/** The protocols of build caches, which MinIO lacks. `bench full-cache` measures eviction. */

import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { KiB } from "../../src/base/limits.ts";
import { createCache } from "../build_cache/servers.ts";
import type { Payload } from "../harness/requests.ts";
import { singleServers } from "./deployments.ts";
import type { Operation, Suite } from "./operation.ts";
import { gets } from "./s3/transfers.ts";
import {
  type Answer,
  requireBytes,
  runTasks,
  type Session,
  type Task,
  textPayload,
} from "./session.ts";
import { atTwoSizes, formatSize, namesOf } from "./sizes.ts";

interface Cache {
  readonly name: string;
  get(key: string, status?: number): Promise<Answer>;
  put(key: string, body: Uint8Array<ArrayBuffer>): Promise<Answer>;
}

/** A protocol, and the key under which it stores an entry. */
interface Protocol {
  readonly name: string;
  readonly title: string;
  keyOf(entry: Payload): string;
}

const ENTRIES = 200;
/** A cache stores the last use of its entries every five seconds. */
const LAST_USE_REST_MS = 5500;
const ENTRY_SIZES = { sizes: [100 * KiB, 1000 * KiB], counts: [300, 60] } as const;
/** The options of the rows that read an entry which names other entries. */
const MANIFESTS = {
  sizes: [10, 100],
  counts: [1000, 200],
  restMs: LAST_USE_REST_MS,
  reference: "cache-hit",
} as const;
const PROTOCOLS: readonly Protocol[] = [
  { name: "gradle", title: "Gradle", keyOf: ({ sha256 }) => sha256 },
  { name: "bazel", title: "Bazel", keyOf: ({ sha256 }) => `cas/${sha256}` },
  { name: "nx", title: "Nx", keyOf: ({ sha256 }) => `v1/cache/${sha256}` },
  { name: "turborepo", title: "Turborepo", keyOf: ({ sha256 }) => `v8/artifacts/${sha256}` },
];

export const CACHES: Suite = {
  deployment: singleServers(),
  operations: [
    {
      name: "s3-get-small",
      title: "GET of 1 KiB",
      count: 6000,
      restMs: LAST_USE_REST_MS, // Both rows then include the same idle time.
      prepare: gets(KiB, ENTRIES),
    },
    {
      name: "cache-hit",
      title: "A cache's hit of 1 KiB, to that GET",
      count: 6000,
      restMs: LAST_USE_REST_MS,
      reference: "s3-get-small",
      async prepare(session) {
        const cache = await openCache(session);
        const body = session.payload(KiB).bytes;
        const keys = session.names(ENTRIES);
        await runTasks(keys.map((key) => () => cache.put(key, body)));
        return Array.from({ length: session.count }, () => session.random.pick(keys))
          .map((key) => async () => requireBytes(await cache.get(key), body));
      },
    },
    {
      name: "cache-miss",
      title: "A cache's miss, to that GET",
      count: 3000,
      isRead: true,
      reference: "s3-get-small",
      async prepare(session) {
        const cache = await openCache(session);
        return session.names().map((key) => () => cache.get(key, 404));
      },
    },
    ...atTwoSizes({
      name: "cache-plain",
      title: (size) => `PUT and GET of ${formatSize(size)}`,
      ...ENTRY_SIZES,
      restMs: LAST_USE_REST_MS,
      prepare: (session, sizeBytes) =>
        session.names().map((key) => {
          const payload = session.payload(sizeBytes);
          return async () => {
            await session.send("PUT", key, { payload });
            requireBytes(await session.send("GET", key), payload.bytes);
          };
        }),
    }),
    ...PROTOCOLS.flatMap(protocolRows),
    ...atTwoSizes({
      name: "cache-bazel-action",
      title: (size) => `Bazel: an action with ${size} outputs, to a hit`,
      ...MANIFESTS,
      prepare: bazelActions,
    }),
    ...atTwoSizes({
      name: "cache-buildkit",
      title: (size) => `BuildKit: a manifest with ${size} layers, to a hit`,
      ...MANIFESTS,
      prepare: buildKitManifests,
    }),
  ],
};

function protocolRows({ name, title, keyOf }: Protocol): Operation[] {
  return atTwoSizes({
    name: `cache-${name}`,
    title: (size) => `${title}: a write and a hit of ${formatSize(size)}, to that PUT and GET`,
    ...ENTRY_SIZES,
    restMs: LAST_USE_REST_MS,
    reference: namesOf("cache-plain"),
    async prepare(session, sizeBytes) {
      const cache = await openCache(session);
      return Array.from({ length: session.count }, () => session.payload(sizeBytes)).map(
        (entry) => async () => {
          await cache.put(keyOf(entry), entry.bytes);
          requireBytes(await cache.get(keyOf(entry)), entry.bytes);
        },
      );
    },
  });
}

async function bazelActions(session: Session, outputs: number): Promise<Task[]> {
  const cache = await openCache(session);
  const writer = new BinaryWriter();
  for (const { bytes, sha256 } of session.population(outputs).map(() => session.payload(KiB))) {
    await cache.put(`cas/${sha256}`, bytes);
    // Writes ActionResult.output_files.digest, with its hash and its size.
    writer.tag(2, WireType.LengthDelimited).fork().tag(2, WireType.LengthDelimited).fork()
      .tag(1, WireType.LengthDelimited).string(sha256).tag(2, WireType.Varint).int64(bytes.length)
      .join().join();
  }
  const action = writer.finish();
  const key = `ac/${textPayload(session.name()).sha256}`;
  await cache.put(key, action);
  return session.repeat(async () => requireBytes(await cache.get(key), action));
}

/** Reads the manifest through S3, as BuildKit does. */
async function buildKitManifests(session: Session, size: number): Promise<Task[]> {
  const cache = await openCache(session);
  const blobs = session.population(size).map(() => session.payload(KiB));
  for (const { bytes, sha256 } of blobs) await cache.put(`blobs/sha256:${sha256}`, bytes);
  const layers = blobs.map(({ sha256 }, at) => ({ blob: `sha256:${sha256}`, parent: at - 1 }));
  const { bytes } = textPayload(JSON.stringify({ layers, records: [] }));
  await cache.put("manifests/buildkit", bytes);
  const path = `/${cache.name}/manifests/buildkit`;
  return session.repeat(async () =>
    requireBytes(await session.request({ method: "GET", path }), bytes)
  );
}

/** Creates a cache, and returns a client that has its token. */
async function openCache(session: Session): Promise<Cache> {
  const name = `${session.bucket}-cache`;
  const headers = {
    authorization: `Bearer ${await createCache(session.run, session.subject, name)}`,
  };
  return {
    name,
    get: (key, status) => session.fetch(`/${name}/${key}`, { headers }, status),
    put: (key, body) => session.fetch(`/${name}/${key}`, { method: "PUT", headers, body }),
  };
}
