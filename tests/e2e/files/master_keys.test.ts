/** An operator changes the master keys in the wrong order, and zs3 refuses or names the mistake. */

import { assert, assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { existsSync } from "node:fs";
import type { TargetReport } from "../../../src/copies/replication/sync/target_report.ts";
import { openTestDatabase } from "../../support/cluster/postgres.ts";
import { overwriteKeepingTime } from "../../support/copies/mirrored_folder.ts";
import { clientOf } from "../../support/copies/whole_server.ts";
import { findFreePorts } from "../../support/programs/free_ports.ts";
import { Program, runProgram } from "../../support/programs/program.ts";
import { LAST_RELEASE } from "../../support/releases/last_release.ts";
import { findRelease } from "../../support/releases/releases.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

const KEYS = { accessKeyId: "minioadmin", secretAccessKey: "minioadmin" };
const SSE = "x-amz-server-side-encryption";
const KEY_ID = `${SSE}-aws-kms-key-id`;
const database = await openTestDatabase();
const previous = await findRelease(LAST_RELEASE);

/** Opens up to three servers with fixed ports and directories. */
async function openServers(flagsOf: (index: number, port: number, dir: string) => string[]) {
  const temp = await TempDir.make();
  const port = findFreePorts(3);
  const programs: Program[] = [];
  const client = (index: number) => clientOf(`http://127.0.0.1:${port + index}`, KEYS);
  const stop = async (index: number) => {
    await programs[index]?.stop();
    await programs[index]?.[Symbol.asyncDispose]();
    delete programs[index];
  };
  return {
    dir: temp.path,
    client,
    stop,
    async restart(index: number, names: string[], main?: string) {
      await stop(index);
      const keys = names.map((name) => `${name}:${btoa(name.padEnd(32))}`).join();
      programs[index] = await Program.start({
        main,
        dataDir: `${temp.path}/${index}`,
        flags: [
          ...[`--port=${port + index}`, "--buckets=photos", ...flagsOf(index, port, temp.path)],
          ...keys === "" ? [] : [`--encryption-keys=${keys}`],
        ],
      });
    },
    async run(index: number, ...words: string[]) {
      const { code, stdout, stderr } = await runProgram([...words, `--port=${port + index}`]);
      return { code, output: stdout + stderr };
    },
    /** Writes an object, and returns the name of its master key. */
    async put(index: number, key: string) {
      const { headers } = await client(index).must("PUT", `/photos/${key}`, key, {
        [SSE]: "aws:kms",
      });
      return headers.get(KEY_ID)?.split(":").at(-1);
    },
    async listProblems(index: number): Promise<string> {
      const { problemDetails } = await client(index).status();
      return problemDetails.filter(({ kind }) => kind.startsWith("master-key"))
        .map(({ message }) => message).join("\n");
    },
    async [Symbol.asyncDispose]() {
      for (const program of programs) await program?.[Symbol.asyncDispose]();
      await temp[Symbol.asyncDispose]();
    },
  };
}

function openCluster(kind: string) {
  return openServers((index, port) => [
    ...["--distributed", "--host=127.0.0.1"],
    ...kind === "postgres" ? [`--index=${database}`, "--threads=2"] : [
      ...["--discovery=off", "--gossip-interval-ms=200"],
      ...index > 0 ? [`--bootstrap=127.0.0.1:${port}`] : [],
    ],
  ]);
}

Deno.test("status, doctor and verify name a key that was removed before rekey", async () => {
  await using server = await openServers((_, __, dir) => [`--replicate=*=${dir}/mirror`]);
  const doctor = () => server.run(0, "doctor", `--data-dir=${server.dir}/0`);
  const verify = () => server.run(0, "replication", "verify", "--all", "--read");
  await server.restart(0, ["old", "unused"]);
  await server.put(0, "a");
  await until(async () => (await verify()).code === 0, "the mirror");

  await server.restart(0, ["new"]);
  assertMatch(await server.listProblems(0), /^the master key old is missing.* cannot be read$/);
  const examined = await doctor();
  const verified = await verify();
  assertMatch(examined.output, /old is missing or different, and objects need it/);
  assertMatch(verified.output, /a: it cannot be decrypted, because the master key old is missing/);
  assertEquals([examined.code, verified.code], [1, 1]);

  await server.restart(0, ["new", "old"]);
  assertEquals(await server.listProblems(0), "");
  Deno.renameSync(`${server.dir}/mirror`, `${server.dir}/unplugged`);
  const early = await server.run(0, "rekey", "old");
  assertMatch(early.output, /keep old, and run this command again .*\n +photos at \S+mirror/);
  assertEquals(early.code, 1);
  Deno.renameSync(`${server.dir}/unplugged`, `${server.dir}/mirror`);
  await until(async () => (await server.run(0, "rekey", "old")).code === 0, "the mirror's return");
  // The command has waited for the mirror.
  assertMatch(Deno.readTextFileSync(`${server.dir}/mirror/photos/a`), /"keyId":"new"/);
  await server.restart(0, ["new"]);
  assertEquals(await server.listProblems(0), "");
  assertNotMatch((await doctor()).output, /\bold\b/);
});

Deno.test("rekey fails only for an uncopied object that is encrypted", async () => {
  await using server = await openServers((_, __, dir) => [`--replicate=*=${dir}/mirror`]);
  const client = server.client(0);
  const awaitFailures = (count: number) =>
    until(async () => {
      const { targets } = JSON.parse((await client.must("GET", "/_zs3/replication")).text);
      const { state, failedObjects } = targets.find((it: TargetReport) => it.bucket === "photos") ??
        {};
      return state === "current" && failedObjects === count;
    }, `${count} failed objects`);
  // A mirror refuses a file that contradicts its hash.
  const damage = (key: string) =>
    overwriteKeepingTime(`${server.dir}/0/photos/${key}`, new TextEncoder().encode("X"));
  await server.restart(0, ["old"]);
  await server.put(0, "a");
  await awaitFailures(0);
  await server.restart(0, ["new", "old"]);
  for (
    const [count, key, headers] of [[1, "plain", {}], [2, "secret", { [SSE]: "AES256" }]] as const
  ) {
    Deno.renameSync(`${server.dir}/mirror`, `${server.dir}/unplugged`);
    await client.must("PUT", `/photos/${key}`, key.repeat(100_000), headers);
    await until(() => existsSync(`${server.dir}/0/photos/${key}`), "the file");
    damage(key);
    Deno.renameSync(`${server.dir}/unplugged`, `${server.dir}/mirror`);
    await awaitFailures(count);
    const { code, output } = await server.run(0, "rekey", "old");
    assertEquals(code, count - 1, output);
    assertMatch(output, key === "plain" ? /remove old/ : /1 object could not be copied/);
  }
});

Deno.test("a read reveals a missing key that was never recorded, until its objects are gone", async () => {
  await using server = await openServers(() => []);
  const record = `${server.dir}/0/.index/key-fingerprints`;
  await server.restart(0, ["old"]);
  await server.put(0, "a");
  Deno.writeTextFileSync(record, "not a record");
  assertMatch(await server.listProblems(0), /key-fingerprints cannot be read.*it is damaged/);
  Deno.removeSync(record);
  await server.restart(0, ["new"]);
  await server.client(0).must("GET", "/photos/a").catch(() => {});
  assertMatch(await server.listProblems(0), /^the master key old is missing/);
  await server.client(0).must("DELETE", "/photos/a");
  assertEquals(await server.listProblems(0), "");
});

Deno.test("rekey ends the alarm for a generated key that is only in memory", async () => {
  await using server = await openServers(() => []);
  await server.restart(0, []);
  const generated = await server.put(0, "a") ?? "";
  await server.stop(0);
  // Release 0.8.0 recorded only the fingerprint.
  const record = `${server.dir}/0/.index/key-fingerprints`;
  Deno.writeTextFileSync(record, Deno.readTextFileSync(record).slice(0, 16));
  await server.restart(0, ["new"]);
  Deno.removeSync(`${server.dir}/0/.encryption-keys`);
  assertMatch(await server.listProblems(0), /made-\S+ in \S+ was lost.*after the next restart/);
  assertEquals((await server.run(0, "rekey", generated)).code, 0);
  assertEquals(await server.listProblems(0), "");
});

Deno.test("a rotation in the generated key file leaves no alarm", async () => {
  await using server = await openServers(() => []);
  await server.restart(0, []);
  const generated = await server.put(0, "a") ?? "";
  const path = `${server.dir}/0/.encryption-keys`;
  const line = `new:${btoa("n".repeat(32))}\n`;
  Deno.writeTextFileSync(path, line + Deno.readTextFileSync(path));
  await server.restart(0, []);
  assertEquals((await server.run(0, "rekey", generated)).code, 0);
  Deno.writeTextFileSync(path, line);
  assertEquals(await server.listProblems(0), "");
});

for (const kind of ["peers", "postgres"]) {
  const ignore = kind === "postgres" && !database;
  Deno.test(`${kind} use a new key only when all nodes have it`, { ignore }, async () => {
    await using cluster = await openCluster(kind);
    for (const index of [0, 1, 2]) await cluster.restart(index, ["old"]);
    await cluster.put(0, "a");

    await cluster.restart(0, ["new", "old"]);
    const refused = await cluster.run(0, "rekey", "old");
    assertMatch(refused.output, /must have the master key new .* lacks it.*Nothing was changed/);
    assertEquals(refused.code, 1);
    // Concurrent connections reach the workers too.
    const keys = await Promise.all(Array.from("bcdefghi", (key) => cluster.put(0, key)));
    assertEquals(new Set(keys), new Set(["old"]));
    const named = await cluster.client(0)
      .must("PUT", "/photos/b", "", { [SSE]: "aws:kms", [KEY_ID]: "new" }).catch(String);
    assertMatch(String(named), /lacks it/);
    assertEquals((await cluster.client(1).must("GET", "/photos/a")).text, "a");
    assertMatch(await cluster.listProblems(1), /^the master key new is missing .* on \S+, \S+$/);

    await cluster.restart(1, ["new"]);
    assertMatch(await cluster.listProblems(1), /the master key old .* cannot be read/);
    await cluster.restart(1, ["new", "old"]);
    await cluster.restart(2, ["old", "new"]);
    assertEquals([await cluster.put(0, "j"), await cluster.listProblems(0)], ["new", ""]);
    const early = await cluster.run(0, "rekey", "old");
    assertMatch(early.output, /^moved 9 versions.*\nkeep old.*\n.*put new first on this node/);
    assertEquals(early.code, 1);

    // The agreement survives a restart, so an unreachable node stops no writes.
    await cluster.stop(2);
    await cluster.restart(0, ["new"]);
    assertEquals(await cluster.put(0, "k"), "new");
  });
}

Deno.test(
  "a key that a node of the last release lacks is not used",
  { ignore: !previous },
  async () => {
    await using cluster = await openCluster("peers");
    for (const index of [0, 1]) await cluster.restart(index, ["old", "older"], previous);
    await cluster.put(1, "a");
    await cluster.restart(0, ["new", "old", "older"]);
    assertEquals(await cluster.put(0, "b"), "old");
    const { code, output } = await cluster.run(0, "rekey", "old");
    assert(code === 1 && output.includes("lacks it"), output);
    assertEquals((await cluster.client(1).must("GET", "/photos/b")).text, "b");
  },
);
