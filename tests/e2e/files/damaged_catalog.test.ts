/**
 * Tests that a corrupt catalog is reported with recovery advice, and that following the advice
 * restores every object.
 */

import { GetObjectCommand, PutObjectCommand } from "@aws-sdk/client-s3";
import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { readFileSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { describeProblem } from "../../../src/base/problem.ts";
import { AwsClient } from "../../support/clients/aws_client.ts";
import { patternBytes } from "../../support/bytes.ts";
import { StockedGroup } from "../../support/cluster/stocked_group.ts";
import { expectFaults } from "../../support/internal_errors.ts";
import { Program, runProgram } from "../../support/programs/program.ts";
import { assertStatusAgrees } from "../../support/status_agrees.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

const Bucket = "damaged";
const PAGE_BYTES = 4096;

interface Damage {
  readonly what: string;
  /** The offset at which the file is overwritten with garbage. */
  readonly offset: number;
  readonly bytes: number;
}

const DAMAGES: readonly Damage[] = [
  { what: "its head", offset: 0, bytes: 100 },
  { what: "all but its head", offset: PAGE_BYTES, bytes: 100 * PAGE_BYTES },
];

for (const { what, offset, bytes } of DAMAGES) {
  Deno.test(`a catalog with ${what} overwritten is reported in one line with recovery advice`, async () => {
    await using temp = await TempDir.make();
    const dataDir = `${temp.path}/data`;
    await writeObject(dataDir);
    using file = await Deno.open(`${dataDir}/.index/catalog.db`, { write: true });
    await file.seek(offset, Deno.SeekMode.Start);
    await file.write(patternBytes(bytes));
    const { code, stdout, stderr } = await runProgram([`--data-dir=${dataDir}`, "--port=0"]);
    assertEquals([code, stdout], [1, ""]);
    assertMatch(
      stderr,
      /^zs3: the catalog \S+\/\.index\/catalog\.db is damaged .* move it away .*\n$/,
    );
    await Deno.rename(`${dataDir}/.index`, `${temp.path}/moved away`);
    await assertObject(dataDir);
  });
}

Deno.test("a file that SQLite can't open is named", async () => {
  await using temp = await TempDir.make();
  const path = `${temp.path}/data/.index/catalog.db`;
  await Deno.mkdir(path, { recursive: true });
  const { code, stderr } = await runProgram([`--data-dir=${temp.path}/data`, "--port=0"]);
  assertEquals(code, 1);
  assertMatch(stderr, /^zs3: the catalog \S+\/\.index\/catalog\.db can't be used: .*\n$/);
});

Deno.test("a damaged page is reported until the catalog is restored from a backup", async () => {
  expectFaults(/malformed/, / 500 InternalError/);
  await using temp = await TempDir.make();
  const dataDir = `${temp.path}/data`;
  const backup = `${temp.path}/backup`;
  const remedy = /catalog\.db is damaged.* restore \S+\.index from a backup/;
  await writeObject(dataDir, 150);
  assertEquals((await runProgram(["backup", `--data-dir=${dataDir}`, `--to=${backup}`])).code, 0);
  await zeroPagesWith(`${dataDir}/.index/catalog.db`, "text/type-75");
  await assertRefused(dataDir, [["doctor", "--port=0"]], remedy);
  for (const isRead of [true, false]) {
    await using program = await Program.start({ dataDir });
    using client = new AwsClient(program);
    if (isRead) {
      await assertRejects(() => client.send(new GetObjectCommand({ Bucket, Key: "key-75" })));
    }
    const problems = await assertStatusAgrees(program, "catalog-damaged");
    assertMatch(problems.map(describeProblem).join(), remedy);
    await program.stop();
  }
  await assertRefused(dataDir, [["check"], ["backup", `--to=${backup}`]], remedy);
  Deno.copyFileSync(`${backup}/.index/catalog.db`, `${dataDir}/.index/catalog.db`);
  await assertObject(dataDir);
});

Deno.test("all peers report a damaged page of one peer, and its commands name the remedy", async () => {
  expectFaults(/malformed/, / 500 InternalError/);
  await using group = await StockedGroup.create();
  for (const index of [0, 1, 2]) await group.launch(index);
  await group.put(20, 10, { ContentType: "text/marked" });
  await group.untilHealthy();
  const dataDir = group.dataDir(2);
  const path = `${dataDir}/.index/cluster.db`;
  const remedy = /cluster\.db is damaged.* to join as a new node/;
  await zeroPagesWith(path, "text/marked");
  await assertRefused(dataDir, [["check"], ["backup", `--to=${group.dataDir(4)}`]], remedy);
  await group.untilProblem(2, remedy);
  await group.untilProblem(0, /has found damage in its database/);
  assertEquals((await group.status(0)).failuresSurvived, 0);
  await group.stop(2);
  await assertRefused(dataDir, [["doctor", "--distributed", "--port=0"]], remedy);
  assertMatch((await assertRejects(() => group.launch(2))).message, remedy);
});

async function zeroPagesWith(path: string, text: string): Promise<void> {
  await until(() => {
    using database = new DatabaseSync(path);
    const { log, checkpointed } = database.prepare("PRAGMA wal_checkpoint").get();
    return log >= 0 && log === checkpointed;
  }, "a checkpoint");
  const bytes = readFileSync(path);
  using file = Deno.openSync(path, { write: true });
  for (let at = 0; at < bytes.length; at += PAGE_BYTES) {
    const isLeaf = (bytes[at] & 0x08) !== 0;
    if (!isLeaf || !bytes.subarray(at, at + PAGE_BYTES).includes(text)) continue;
    file.seekSync(at, Deno.SeekMode.Start);
    file.writeSync(new Uint8Array(PAGE_BYTES));
  }
}

async function assertRefused(dataDir: string, commands: string[][], remedy: RegExp): Promise<void> {
  for (const words of commands) {
    const { code, stdout, stderr } = await runProgram([...words, `--data-dir=${dataDir}`]);
    assertMatch(stdout + stderr, remedy);
    assertEquals(code, 1);
  }
}

async function writeObject(dataDir: string, others = 0): Promise<void> {
  await using program = await Program.start({ dataDir, flags: [`--buckets=${Bucket}`] });
  using client = new AwsClient(program);
  await client.send(new PutObjectCommand({ Bucket, Key: "kept", Body: "bytes" }));
  for (let n = 0; n < others; n++) {
    await client.send(
      new PutObjectCommand({
        Bucket,
        Key: `key-${n}`,
        Body: "bytes",
        ContentType: `text/type-${n}`,
      }),
    );
  }
  await program.stop();
}

async function assertObject(dataDir: string): Promise<void> {
  await using program = await Program.start({ dataDir });
  using client = new AwsClient(program);
  const { Body } = await client.send(new GetObjectCommand({ Bucket, Key: "kept" }));
  assertEquals(await Body?.transformToString(), "bytes");
  await assertStatusAgrees(program, "none");
}
