/** The scrub and verified reads on a single server. repair.test.ts covers repairs and clusters. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { AwsClient } from "aws4fetch";
import { MAINTENANCE } from "../../../src/cli/maintenance.ts";
import { silentLog } from "../../../src/base/log.ts";
import { showStatus } from "../../../src/cli/commands/status_command.ts";
import { parseConfig } from "../../../src/server/config/config.ts";
import { createServerLog } from "../../../src/server/log/server_log.ts";
import { startServer } from "../../../src/server/start_server.ts";
import { DAMAGED_MESSAGE } from "../../../src/store/damaged_objects.ts";
import { patternBytes } from "../../support/bytes.ts";
import { flipByte } from "../../support/disks/flip_byte.ts";
import { findFreePorts } from "../../support/programs/free_ports.ts";
import { ScrubbedServer } from "../../support/programs/scrubbed_server.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

const SMALL = patternBytes(1000);
const LARGE = patternBytes(600_000);

/** Asserts that no way of reading the object's bytes succeeds. */
async function assertRefused(server: ScrubbedServer, source: string): Promise<void> {
  const copy = { "x-amz-copy-source": source };
  const { text } = await server.send("POST", "/bkt/parts?uploads");
  const uploadId = /<UploadId>(.*)<\/UploadId>/.exec(text)?.[1];
  const replies = [
    await server.send("GET", source),
    await server.send("GET", source, { headers: { range: "bytes=500-509" } }),
    await server.send("PUT", "/bkt/copy", { headers: copy }),
    await server.send("PUT", source.replace(/\?.*/, ""), {
      headers: { ...copy, "x-amz-metadata-directive": "REPLACE" },
    }),
    await server.send("PUT", `/bkt/parts?partNumber=1&uploadId=${uploadId}`, { headers: copy }),
  ];
  for (const reply of replies) {
    assertEquals(reply.status, 500, source);
    assertMatch(reply.text, /is damaged/);
  }
}

function check(dataDir: string, ...flags: string[]): Promise<number> {
  const config = parseConfig(["check", `--data-dir=${dataDir}`, "--json", ...flags], {});
  return MAINTENANCE.check(config, silentLog, () => {});
}

Deno.test("damage that the scrub finds is named and never served, but an edit is a change", async () => {
  await using dir = await TempDir.make();
  await using server = await ScrubbedServer.start(dir.path);
  await server.put("/bkt/unversioned", LARGE);
  await server.enableVersioning();
  const old = await server.put("/bkt/history", LARGE);
  for (const key of ["history", "rotten", "edited", "removed"]) {
    await server.put(`/bkt/${key}`, LARGE);
  }
  await server.restart(async () => {
    for (const path of ["bkt/rotten", "bkt/unversioned", `.versions/bkt/%~=history/${old}`]) {
      await server.flip(path);
    }
    await Deno.writeFile(`${dir.path}/bkt/edited`, patternBytes(LARGE.length, 2));
    await Deno.remove(`${dir.path}/bkt/removed`);
  });
  assertEquals((await server.status()).scrub.lastPass, null);

  assertEquals((await server.scrub())?.found, 3);
  // A new modification time does not turn known damage into an edit.
  await server.restart(() => Deno.utime(`${dir.path}/bkt/rotten`, 1e9, 1e9));
  await server.untilDamaged("history", "rotten", "unversioned");
  for (const source of ["/bkt/rotten", "/bkt/unversioned", `/bkt/history?versionId=${old}`]) {
    await assertRefused(server, source);
  }
  assertEquals((await server.send("GET", "/bkt/history")).bytes, LARGE);
  assertEquals((await server.send("GET", "/bkt/edited")).bytes, patternBytes(LARGE.length, 2));

  const lines: string[] = [];
  assertEquals(showStatus(await server.status(), false, (line) => lines.push(line)), 1);
  assertMatch(
    lines.join("\n"),
    /last check of all data for damage ended 20.*, 3 problems found \(\d verified, \d not verified, 0 left out, 3 failed\)\n {2}the next check of all data for damage starts 20/,
  );
  assertMatch(lines.join("\n"), /^! bkt\/rotten \(version .*\) is damaged: /m);
  const { text: metrics } = await server.send("GET", "/_zs3/metrics");
  assertMatch(metrics, /^zs3_scrub_last_found 3$[^]*^zs3_damaged_objects 3$/m);
  assertMatch(metrics, /^zs3_scrub_last_end_time_seconds \d{10}/m);

  // Deleting, editing and restoring the file in place each end the damage.
  await server.send("DELETE", `/bkt/history?versionId=${old}`);
  await Deno.writeTextFile(`${dir.path}/bkt/unversioned`, "edited");
  assertEquals((await server.send("GET", "/bkt/unversioned")).text, "edited");
  await server.flip("bkt/rotten");
  assertEquals((await server.scrub())?.found, 0);
  await server.untilDamaged();
  assertEquals((await server.send("GET", "/bkt/rotten")).bytes, LARGE);
  assertEquals((await server.status()).problems, []);
});

Deno.test("reads verify small objects, and copies never give damaged bytes a new hash", async () => {
  await using dir = await TempDir.make();
  await using server = await ScrubbedServer.start(dir.path);
  for (const key of ["read", "copied"]) await server.put(`/bkt/${key}`, SMALL);
  await server.put("/bkt/large", LARGE);
  await server.restart(async () => {
    for (const key of ["read", "copied", "large"]) await server.flip(`bkt/${key}`);
  });
  await assertRefused(server, "/bkt/read");
  const copy = (key: string, headers = {}) =>
    server.send("PUT", "/bkt/copy", {
      headers: { "x-amz-copy-source": `/bkt/${key}`, ...headers },
    });
  assertMatch((await copy("copied")).text, /is damaged/);
  assertMatch(
    (await copy("large", { "x-amz-server-side-encryption": "AES256" })).text,
    /is damaged/,
  );
  assertEquals((await server.send("HEAD", "/bkt/copy")).status, 404);
  await server.untilDamaged("copied", "large", "read");

  await server.put("/bkt/read", SMALL);
  assertEquals((await server.send("GET", "/bkt/read")).bytes, SMALL);
});

Deno.test("a damaged download is cut short, and all threads then refuse it", async () => {
  await using dir = await TempDir.make();
  await using server = await ScrubbedServer.start(dir.path, "--threads=2");
  using stack = new DisposableStack();
  const clients = new Map<string, Deno.HttpClient>();
  const connectToEachThread = async () => {
    clients.clear();
    await until(async () => {
      const client = stack.use(Deno.createHttpClient({ poolMaxIdlePerHost: 1 }));
      const { headers } = await server.send("GET", "/bkt/none", { client });
      clients.set(headers.get("x-amz-request-id")?.slice(0, 8) ?? "", client);
      return clients.size === 2 || Deno.build.os !== "linux";
    }, "a connection to each thread");
    return [...clients.values()];
  };
  for (const index of [0, 1]) {
    await server.put(`/bkt/${index}`, LARGE);
    await server.put(`/bkt/small${index}`, SMALL);
  }
  await server.putInParts("/bkt/parts", [LARGE]);
  const threads = await connectToEachThread();
  for (const [index, client] of threads.entries()) {
    assertEquals((await server.send("GET", "/bkt/parts", { client })).bytes, LARGE);
    await server.flip(`bkt/small${index}`);
    await server.flip(`bkt/${index}`, LARGE.length - 1);
    assertEquals((await server.send("GET", `/bkt/small${index}`, { client })).status, 500);
    await assertRejects(() => server.send("GET", `/bkt/${index}`, { client }));
  }
  for (const client of await connectToEachThread()) {
    for (const index of threads.keys()) {
      const headers = { range: "bytes=0-99" };
      assertEquals((await server.send("GET", `/bkt/${index}`, { client, headers })).status, 500);
    }
  }
});

Deno.test("a pass starts when it is due, obeys its rate, and resumes after a restart", async () => {
  await using dir = await TempDir.make();
  await using server = await ScrubbedServer.start(dir.path, "--scrub-interval=off");
  const keys = Array.from({ length: 40 }, (_, index) => `${index}`.padStart(2, "0"));
  for (const key of keys) await server.put(`/bkt/${key}`, LARGE);
  assertEquals((await server.status()).scrub.nextPass, null);
  await server.restart(undefined, ["--scrub-interval=1s", "--scrub-rate=1"]);
  const running = async () => (await server.status()).scrub.running;
  await until(async () => ((await running())?.bytes ?? 0) > LARGE.length, "the second object");
  const { started = "", bytes = 0 } = await running() ?? {};
  assert(bytes <= (Date.now() - Date.parse(started)) * 1000 + LARGE.length);

  // Only a pass that starts over would find the damage in the first object.
  await server.restart(async () => {
    for (const key of ["00", "39"]) await server.flip(`bkt/${key}`);
  }, ["--scrub-rate=1000"]);
  await until(async () => await running() === null, "the end of the pass");
  const { lastPass } = (await server.status()).scrub;
  assertEquals([lastPass?.started, lastPass?.found], [started, 1]);
  await server.untilDamaged("39");
});

Deno.test("a backup names known damage, and a server on the backup still refuses it", async () => {
  await using dir = await TempDir.make();
  await using server = await ScrubbedServer.start(`${dir.path}/data`);
  await server.put("/bkt/key", LARGE);
  await server.flip("bkt/key");
  await server.scrub();
  const lines: string[] = [];
  const to = `${dir.path}/backup`;
  const config = parseConfig(["backup", `--data-dir=${server.dataDir}`, `--to=${to}`], {});
  assertEquals(await MAINTENANCE.backup(config, silentLog, (line) => void lines.push(line)), 1);
  assertMatch(lines.join("\n"), /^bkt\/key: its copy in the backup is damaged.*\n.* 1 failed\)$/);
  await using restored = await ScrubbedServer.start(to);
  await assertRefused(restored, "/bkt/key");
});

Deno.test("a running server learns of the damage that zs3 check finds", async () => {
  await using dir = await TempDir.make();
  await using server = await ScrubbedServer.start(dir.path);
  await server.put("/bkt/key", LARGE);
  await server.flip("bkt/key");
  assertEquals(await check(dir.path), 1);
  await server.untilDamaged("key");
  await assertRefused(server, "/bkt/key");
  assertEquals((await server.status()).problems.length, 1);
  await server.restart(async () => {
    assertEquals(await check(dir.path, "--repair"), 1);
    await Deno.utime(`${dir.path}/bkt/key`, 1e9, 1e9);
    assertEquals(await check(dir.path, "--repair"), 1);
    assertEquals(await check(dir.path, "--repair", "--accept-damaged"), 0);
  });
  assertEquals((await server.send("GET", "/bkt/key")).status, 200);
  await server.untilDamaged();
  assertEquals((await server.status()).problems, []);

  // Only an administrator's command starts a pass.
  assertEquals((await server.send("POST", "/_zs3/scrub")).status, 403);
  assertEquals((await server.send("GET", "/_zs3/scrub")).status, 405);
  const headers = { "x-zs3-command": "1", connection: "close" };
  const unsigned = await fetch(`${server.url}/_zs3/scrub`, { method: "POST", headers });
  assertMatch(await unsigned.text(), /AccessDenied/);
});

for (const listener of ["deno", "node"]) {
  Deno.test(`--http=${listener} logs a download that is cut short without a stack trace`, async () => {
    await using dir = await TempDir.make();
    const lines: string[] = [];
    const flags = [`--data-dir=${dir.path}`, `--port=${findFreePorts(1)}`, `--http=${listener}`];
    const config = parseConfig(
      [...flags, "--buckets=bkt", "--console-port=off", "--threads=1"],
      {},
    );
    const log = createServerLog(config, (line) => lines.push(line));
    await using stack = new AsyncDisposableStack();
    const { url } = stack.adopt(await startServer(config, { log }), (server) => server.close());
    const keys = { accessKeyId: "minioadmin", secretAccessKey: "minioadmin" };
    const client = new AwsClient({ ...keys, service: "s3", retries: 0 });
    await (await client.fetch(`${url}/bkt/key`, { method: "PUT", body: LARGE })).text();
    const file = `${dir.path}/bkt/key`;
    await until(() => Deno.stat(file).then(() => true, () => false), "the object's file");
    await flipByte(file, LARGE.length - 1);
    await assertRejects(async () => await (await client.fetch(`${url}/bkt/key`)).bytes());
    const fault = `fault: a download was cut short: ${DAMAGED_MESSAGE}`;
    await until(() => lines.some((line) => line.endsWith(fault)), () => `the fault in ${lines}`);
  });
}
