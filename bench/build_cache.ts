/** Compares the writes and hits of a build cache with those of nginx's WebDAV module. */

import { Buffer } from "node:buffer";
import { randomBytes } from "node:crypto";
import { KiB } from "../src/base/limits.ts";
import {
  type CacheServer,
  startNginx,
  startZs3Cache,
  tokenRequest,
} from "./build_cache/servers.ts";
import { BUILD_FLAGS } from "./harness/builds.ts";
import { syncDisks } from "./harness/disk.ts";
import { type Load, runLoad } from "./harness/load.ts";
import { requireProgram } from "./harness/peers.ts";
import type { Sample } from "./harness/results.ts";
import type { Benchmark } from "./harness/run.ts";
import { findServers } from "./harness/servers.ts";
import { BUCKET } from "./harness/subject.ts";

interface Entry {
  readonly key: string;
  readonly body: Uint8Array;
}

const CONNECTIONS = 16;

export const benchmark: Benchmark = {
  flags: { ...BUILD_FLAGS, servers: "zs3,relaxed,nginx", rounds: 4, seconds: 2, scale: 1 },
  async measure(run): Promise<void> {
    const seconds = run.flags.count("seconds");
    const scale = run.flags.positive("scale");
    await requireProgram("wrk");
    const names = run.flags.string("servers").split(",");
    const servers = (await findServers(run, names.filter((name) => name !== "nginx"))).map(
      (server) => (dir: string) => startZs3Cache(run, server, dir),
    );
    if (names.includes("nginx")) servers.push(startNginx);
    const sets = {
      "1 KiB": makeEntries(4000 * scale, () => KiB),
      // Eight sizes from 1 KiB to 16 MiB. Each is four times the previous, and half as frequent.
      "mix": makeEntries(2048 * scale, (n) => KiB * 4 ** Math.min(7, 31 - Math.clz32(n & -n))),
    };
    await run.interleave(servers, async (start, dir) => {
      await using server = await start(dir);
      const { name } = server.subject;
      for (const [set, entries] of Object.entries(sets)) {
        run.report(name, `writes, ${set}`, await measure(server, "PUT", entries, { kind: "once" }));
        await verify(server, entries);
        run.report(
          name,
          `hits, ${set}`,
          await measure(server, "GET", entries, { kind: "timed", seconds }),
        );
      }
    });
  },
};

function makeEntries(count: number, sizeOf: (number: number) => number): Entry[] {
  return Array.from({ length: Math.ceil(count) }, (_, index) => (
    { key: randomBytes(16).toString("hex"), body: randomBytes(sizeOf(index + 1)) }
  ));
}

async function measure(
  server: CacheServer,
  method: "GET" | "PUT",
  entries: readonly Entry[],
  pace: Load["pace"],
): Promise<Sample> {
  const { subject, token } = server;
  const requests = entries.map(({ key, body }) =>
    tokenRequest(
      { port: subject.port, token },
      `/${BUCKET}/${key}`,
      method === "PUT" ? body : undefined,
    )
  );
  await syncDisks();
  const cpuBeforeMs = server.cpuMs();
  const result = await runLoad({ port: subject.port, connections: CONNECTIONS, requests, pace });
  // The CPU time of writes includes the work that zs3 defers.
  if (method === "PUT") await subject.rest();
  const bytes = method === "GET"
    ? result.bytes
    : entries.reduce((sum, { body }) => sum + body.length, 0);
  return {
    perSecond: result.requests / result.seconds,
    megabytesPerSecond: bytes / 1e6 / result.seconds,
    cpuMsEach: (server.cpuMs() - cpuBeforeMs) / result.requests,
  };
}

/** Downloads the first entries, which include every size, and compares their bytes. */
async function verify({ subject, token }: CacheServer, entries: readonly Entry[]): Promise<void> {
  const headers = { authorization: `Bearer ${token}` };
  for (const { key, body } of entries.slice(0, 128)) {
    const response = await fetch(`http://127.0.0.1:${subject.port}/${BUCKET}/${key}`, { headers });
    if (Buffer.compare(body, await response.bytes()) !== 0) {
      throw new Error(`the entry ${key} differs`);
    }
  }
}
