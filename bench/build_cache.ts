/**
 * Compares the writes and hits of a build cache with those of nginx's WebDAV module. README.md in
 * this directory describes the flags and the method.
 */

import { concat } from "@std/bytes/concat";
import { parseArgs } from "@std/cli/parse-args";
import { randomBytes } from "node:crypto";
import { isSameBytes } from "../src/base/hashes/constant_time.ts";
import { KiB } from "../src/base/limits.ts";
import { printOut } from "../src/cli/print.ts";
import { TempDir } from "../tests/support/temp_dir.ts";
import { type CacheServer, startNginx, startZs3Cache } from "./build_cache/servers.ts";
import { checkWrk, type Load, runLoad } from "./speed/load.ts";
import { median } from "./speed/median.ts";
import { parseCount, SOURCE_COMMAND, toWords } from "./speed/options.ts";
import { BUCKET } from "./speed/subject.ts";

interface Entry {
  readonly key: string;
  readonly body: Uint8Array;
}

interface Sample {
  readonly perSecond: number;
  readonly megabytesPerSecond: number;
  readonly cpuMsEach: number;
}

const CONNECTIONS = 16;

const given = parseArgs(Deno.args, { string: ["rounds", "seconds", "servers", "zs3"] });
const zs3 = toWords(given.zs3 ?? SOURCE_COMMAND);
const rounds = parseCount("rounds", given.rounds ?? "3");
const seconds = parseCount("seconds", given.seconds ?? "2");

const SERVERS: Readonly<Record<string, (dir: string) => Promise<CacheServer>>> = {
  zs3: (dir) => startZs3Cache(zs3, dir),
  relaxed: (dir) => startZs3Cache([...zs3, "--durability=relaxed"], dir),
  nginx: startNginx,
};
const ENTRY_SETS: Readonly<Record<string, readonly Entry[]>> = {
  "1 KiB": makeEntries(4000, () => KiB),
  // Eight sizes from 1 KiB to 16 MiB. Each is four times the previous one, and half as frequent.
  "mix": makeEntries(2048, (number) => KiB * 4 ** Math.min(7, 31 - Math.clz32(number & -number))),
};

await checkWrk();
const names = given.servers?.split(",") ?? Object.keys(SERVERS);
const samples = new Map<string, Sample[]>();
for (let round = 0; round < rounds; round++) {
  for (const name of round % 2 === 0 ? names : names.toReversed()) await runRound(name);
}
for (const [load, measured] of [...samples].sort(([a], [b]) => a.localeCompare(b))) {
  const figure = (field: keyof Sample) =>
    Number(median(measured.map((sample) => sample[field])).toPrecision(3));
  printOut(
    `${load}: ${figure("perSecond")}/s, ${figure("megabytesPerSecond")} MB/s, ` +
      `${figure("cpuMsEach")} ms of CPU each`,
  );
}

function makeEntries(count: number, sizeOf: (number: number) => number): Entry[] {
  return Array.from({ length: count }, (_, index) => (
    { key: randomBytes(16).toString("hex"), body: randomBytes(sizeOf(index + 1)) }
  ));
}

/** Starts a server with an empty directory. Writes each set of entries once, and then reads it. */
async function runRound(name: string): Promise<void> {
  const start = SERVERS[name];
  if (start === undefined) {
    throw new Error(`unknown server ${name}: choose from ${Object.keys(SERVERS).join(", ")}`);
  }
  await using temp = await TempDir.make();
  await using server = await start(temp.path);
  for (const [set, entries] of Object.entries(ENTRY_SETS)) {
    const record = (kind: string, sample: Sample) => {
      const load = `${kind}, ${set}, ${name}`;
      samples.set(load, [...samples.get(load) ?? [], sample]);
    };
    record("writes", await measure(server, "PUT", entries, { kind: "once" }));
    await verify(server, entries);
    record("hits", await measure(server, "GET", entries, { kind: "timed", seconds }));
  }
}

async function measure(
  server: CacheServer,
  method: "GET" | "PUT",
  entries: readonly Entry[],
  pace: Load["pace"],
): Promise<Sample> {
  const { subject, token } = server;
  const requests = entries.map(({ key, body }) => {
    const sent = method === "PUT" ? body : new Uint8Array();
    const head = `${method} /${BUCKET}/${key} HTTP/1.1\r\nHost: 127.0.0.1:${subject.port}\r\n` +
      `Authorization: Bearer ${token}\r\nContent-Length: ${sent.length}\r\n\r\n`;
    return concat([new TextEncoder().encode(head), sent]);
  });
  // Keeps the kernel from writing the data of an earlier load during this one.
  await new Deno.Command("sync").output();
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
    if (!isSameBytes(body, await response.bytes())) throw new Error(`the entry ${key} differs`);
  }
}
