// Tags: slow

/**
 * Tests how `zs3 backup` handles its target directory and a cluster node's data.
 * tests/copies/setting_up/backup_faults.test.ts covers backups under load.
 */

import { GetObjectCommand, PutObjectCommand } from "@aws-sdk/client-s3";
import { assertEquals, assertMatch } from "@std/assert";
import { readdirSync } from "node:fs";
import { AwsClient } from "../../support/clients/aws_client.ts";
import { patternBytes } from "../../support/bytes.ts";
import { POSIX_ONLY } from "../../support/platform.ts";
import { type Outcome, Program, runProgram } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";

const Bucket = "stuff";

function backUp(dataDir: string, to: string): Promise<Outcome> {
  return runProgram(["backup", `--data-dir=${dataDir}`, `--to=${to}`]);
}

async function put(client: AwsClient, Key: string, Body: string): Promise<void> {
  await client.send(new PutObjectCommand({ Bucket, Key, Body, Metadata: { key: Key } }));
}

/** Returns an object's body and user metadata. */
async function get(client: AwsClient, Key: string) {
  const { Body, Metadata } = await client.send(new GetObjectCommand({ Bucket, Key }));
  return [await Body?.transformToString(), Metadata?.["key"]];
}

async function start(dataDir: string, ...flags: string[]): Promise<[Program, AwsClient]> {
  const program = await Program.start({ dataDir, flags: [`--buckets=${Bucket}`, ...flags] });
  return [program, new AwsClient(program)];
}

Deno.test("backup replaces an unused backup, but not a used backup or other files", async () => {
  await using temp = await TempDir.make();
  const dataDir = `${temp.path}/data`;
  const to = `${temp.path}/backups/today`;
  {
    const [program, client] = await start(dataDir);
    await using _program = program;
    using _client = client;
    await put(client, "a", "one");
    const first = await backUp(dataDir, to);
    assertEquals([first.code, first.stderr], [0, ""]);
    assertMatch(
      first.stdout,
      /today has 1 object of 3 bytes in 1 bucket \(.*\): no problems \(.*\)\n$/,
    );
    await put(client, "b", "two");
    // Simulates the leftovers of a killed backup, and of one by 0.9.0.
    for (const staging of [`${to}.zs3-partial`, `${to}.partial`]) {
      await Deno.mkdir(staging);
      await Deno.writeTextFile(`${staging}/.zs3-unfinished-backup`, "");
    }
    await Deno.rename(to, `${to}.zs3-replaced`);
    const second = await backUp(dataDir, to);
    assertEquals([second.code, second.stderr], [0, ""]);
    assertMatch(second.stdout, /today has 2 objects/);
    assertEquals(namesIn(`${temp.path}/backups`), ["today"]);
    await program.stop();
  }
  const before = namesIn(temp.path);
  await Deno.mkdir(`${temp.path}/backups/precious`);
  await Deno.writeTextFile(`${temp.path}/backups/precious/file`, "");
  const refusals: readonly (readonly [to: string, reason: RegExp])[] = [
    [`${temp.path}/backups/precious`, /is not a backup/],
    [`${dataDir}/inside`, /neither may contain the other/],
    [temp.path, /neither may contain the other/],
  ];
  for (const [to, reason] of refusals) {
    const { code, stdout, stderr } = await backUp(dataDir, to);
    assertEquals([code, stdout], [1, ""]);
    assertMatch(stderr, /^zs3: .*\n$/);
    assertMatch(stderr, reason);
  }
  assertEquals(namesIn(`${temp.path}/backups/precious`), ["file"]);
  assertEquals(namesIn(temp.path), before);

  const [program, client] = await start(to);
  await using _program = program;
  using _client = client;
  assertEquals([await get(client, "a"), await get(client, "b")], [["one", "a"], ["two", "b"]]);
  await put(client, "c", "three");
  await program.stop();
  const used = await backUp(dataDir, to);
  assertEquals([used.code, used.stdout], [1, ""]);
  assertMatch(used.stderr, /is a backup that a server has since used/);
});

Deno.test("a copy that lost its mtimes is not served until it is repaired", async () => {
  await using temp = await TempDir.make();
  const dataDir = `${temp.path}/data`;
  const to = `${temp.path}/backup`;
  {
    const [program, client] = await start(dataDir);
    await using _program = program;
    using _client = client;
    await put(client, "a", "one");
    await put(client, "b/c", "two");
    const port = new URL(program.url).port;
    assertEquals((await runProgram(["user", "add", "ann", `--port=${port}`])).code, 0);
    // Users are stored in a system object, which the summary must not count.
    assertMatch((await backUp(dataDir, to)).stdout, /has 2 objects of \d+ bytes in 1 bucket /);
  }
  const copy = `${temp.path}/copy`;
  await copyTree(to, copy);
  const { code, stderr } = await runProgram([`--data-dir=${copy}`, "--port=0"]);
  assertEquals(code, 1);
  assertMatch(
    stderr,
    /without the modification times of its files.* zs3 check --repair --data-dir=.*copy\n$/,
  );
  const repaired = await runProgram(["check", "--repair", `--data-dir=${copy}`]);
  assertMatch(
    repaired.stdout,
    /2 objects of \d+ bytes in 1 bucket, and repaired 3 problems: no problems \(3 verified, /,
  );
  const [program, client] = await start(copy);
  await using _program = program;
  using _client = client;
  assertEquals([await get(client, "a"), await get(client, "b/c")], [["one", "a"], ["two", "b/c"]]);
});

Deno.test(
  "a file that was rewritten with the same content does not prevent startup",
  POSIX_ONLY,
  async () => {
    await using temp = await TempDir.make();
    {
      const [program, client] = await start(temp.path);
      await using _program = program;
      using _client = client;
      await put(client, "a", "one");
      assertEquals((await program.stop()).code, 0);
    }
    await Deno.writeTextFile(`${temp.path}/${Bucket}/a`, "one");
    const [program, client] = await start(temp.path);
    await using _program = program;
    using _client = client;
    assertEquals((await get(client, "a"))[0], "one");
  },
);

/** Copies a tree as `cp -r` does, without preserving mtimes. */
async function copyTree(from: string, to: string): Promise<void> {
  await Deno.mkdir(to);
  for await (const { name, isDirectory } of Deno.readDir(from)) {
    if (isDirectory) await copyTree(`${from}/${name}`, `${to}/${name}`);
    else await Deno.writeFile(`${to}/${name}`, await Deno.readFile(`${from}/${name}`));
  }
}

Deno.test("a backup includes the generated master key", async () => {
  await using temp = await TempDir.make();
  const dataDir = `${temp.path}/data`;
  const to = `${temp.path}/backup`;
  {
    const [program, client] = await start(dataDir);
    await using _program = program;
    using _client = client;
    const object = { Bucket, Key: "a", Body: "secret", Metadata: { key: "a" } };
    await client.send(new PutObjectCommand({ ...object, ServerSideEncryption: "AES256" }));
    assertEquals((await backUp(dataDir, to)).code, 0);
  }
  await Deno.remove(dataDir, { recursive: true });
  const [program, client] = await start(to);
  await using _program = program;
  using _client = client;
  assertEquals(await get(client, "a"), ["secret", "a"]);
});

Deno.test("a backup of a running node is a valid node data directory", async () => {
  await using temp = await TempDir.make();
  const dataDir = `${temp.path}/data`;
  const to = `${temp.path}/copy`;
  const flags = ["--distributed", "--discovery=off"];
  const large = new TextDecoder("latin1").decode(patternBytes(3_000_000).map((byte) => byte & 127));
  {
    const [program, client] = await start(dataDir, ...flags);
    await using _program = program;
    using _client = client;
    await put(client, "small", "text");
    await put(client, "large", large);
    let isEnding = false;
    const writing = (async () => {
      for (let n = 0; !isEnding; n++) await put(client, `n/${n}`, `${n} `.repeat(3000));
    })();
    for (let round = 0; round < 2; round++) {
      const { code, stdout, stderr } = await backUp(dataDir, to);
      assertEquals([code, stderr], [0, ""]);
      assertMatch(stdout, /copy has \d+ blocks of \d+ bytes/);
    }
    isEnding = true;
    await writing;
    await program.stop();
  }
  const checked = await runProgram(["check", `--data-dir=${to}`]);
  assertEquals([checked.code, checked.stderr], [0, ""]);
  assertMatch(checked.stdout, / records: no problems \(.*\)\n$/);
  const [program, client] = await start(to, ...flags);
  await using _program = program;
  using _client = client;
  assertEquals(await get(client, "small"), ["text", "small"]);
  assertEquals(await get(client, "large"), [large, "large"]);
  const { stdout: index } = await runProgram(["index", `--data-dir=${dataDir}`]);
  assertMatch(index, /^stuff\/n\/0 → /m);
  await put(client, "new", "after");
  assertEquals(await get(client, "new"), ["after", "new"]);
});

Deno.test("a node's backup keeps the blocks that the node has lost", async () => {
  await using temp = await TempDir.make();
  const [dataDir, to, a, b] = ["data", "copy", "a", "b"].map((name) => `${temp.path}/${name}`);
  const flags = ["--distributed", "--discovery=off", "--replicas=1"];
  const keys = Array.from({ length: 30 }, (_, n) => `${n}`);
  const bodyOf = (key: string) => `${key} `.repeat(50_000);
  for (const disk of [a, b]) await Deno.mkdir(disk);
  {
    const [program, client] = await start(dataDir, ...flags, `--block-dirs=${a},${b}`);
    await using _program = program;
    using _client = client;
    for (const key of keys) await put(client, key, bodyOf(key));
    await program.stop();
  }
  assertMatch((await backUp(dataDir, to)).stdout, /has 30 blocks/);
  await Deno.remove(b, { recursive: true });
  const block = readdirSync(a, { recursive: true }).find((name) => name.endsWith(".blob"));
  await Deno.remove(`${a}/${block}`); // The backup has a hard link to it.
  await Deno.writeTextFile(`${a}/${block}`, "truncated");
  const { code, stdout } = await backUp(dataDir, to);
  assertEquals(code, 1);
  assertMatch(stdout, /disk .*b: not copied.*has 30 blocks/s);
  await Deno.writeTextFile(`${dataDir}/.node_id`, "0".repeat(40));
  assertMatch((await backUp(dataDir, to)).stderr, /is not a backup of this node/);

  const [program, client] = await start(to, ...flags);
  await using _program = program;
  using _client = client;
  for (const key of keys) assertEquals(await get(client, key), [bodyOf(key), key]);
});

function namesIn(path: string): string[] {
  return Array.from(Deno.readDirSync(path), ({ name }) => name).sort();
}
