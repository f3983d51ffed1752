/** Tests `check`, `index` and `import` on a data directory that a server has written. */

import {
  CompleteMultipartUploadCommand,
  CreateBucketCommand,
  CreateMultipartUploadCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  HeadObjectCommand,
  ListObjectVersionsCommand,
  PutBucketVersioningCommand,
  PutObjectCommand,
  UploadPartCommand,
} from "@aws-sdk/client-s3";
import { assertEquals, assertMatch } from "@std/assert";
import { globSync } from "node:fs";
import { AwsClient } from "../../support/clients/aws_client.ts";
import { md5, patternBytes } from "../../support/bytes.ts";
import { flipByte } from "../../support/disks/flip_byte.ts";
import { POSIX_ONLY } from "../../support/platform.ts";
import { Program, runProgram, spawnProgram } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

const BODIES = {
  "a/small.txt": patternBytes(10),
  "big": patternBytes(3_000_000),
  "ü b": patternBytes(0),
};

async function fill(dataDir: string): Promise<void> {
  await using program = await Program.start({ dataDir, flags: ["--buckets=stuff"] });
  using client = new AwsClient(program);
  for (const [Key, Body] of Object.entries(BODIES)) {
    await client.send(new PutObjectCommand({ Bucket: "stuff", Key, Body }));
  }
  await program.stop();
}

Deno.test("index prints every object with its ETag and size", async () => {
  await using temp = await TempDir.make();
  await fill(temp.path);
  const { code, stdout, stderr } = await runProgram(["index", `--data-dir=${temp.path}`]);
  const lines = Object.entries(BODIES).map(([key, body]) =>
    `stuff/${key} → ${md5(body)}, ${body.length}\n`
  );
  assertEquals([code, stdout, stderr], [0, lines.join(""), ""]);
});

const SOUND =
  "checked 3 objects of 3000010 bytes in 1 bucket: no problems (3 verified, 0 not verified, 0 left out, 0 failed)\n";

Deno.test("check finds corrupt content, and passes once a good copy is restored", async () => {
  await using temp = await TempDir.make();
  await fill(temp.path);
  const check = (...flags: string[]) => runProgram(["check", `--data-dir=${temp.path}`, ...flags]);
  assertEquals(await check(), { code: 0, stdout: SOUND, stderr: "" });

  await flipByte(`${temp.path}/stuff/big`, 1_000_000);
  const report = `${temp.path}/report.json`;
  const damaged = await check(`--report=${report}`, "--repair");
  assertEquals([damaged.code, damaged.stderr], [1, ""]);
  assertMatch(damaged.stdout, /^stuff\/big: .*damaged.*\n/);
  assertMatch(damaged.stdout, /\nchecked 3 objects .*: 1 problem \(2 verified, .* 1 failed\)\n$/);
  const { isSound, problems } = JSON.parse(await Deno.readTextFile(report));
  assertEquals([isSound, problems[0].kind, problems[0].subject], [false, "damaged", "stuff/big"]);

  await Deno.writeFile(`${temp.path}/stuff/big`, BODIES.big);
  assertEquals((await check("--repair")).code, 0);
  assertEquals(await check(), { code: 0, stdout: SOUND, stderr: "" });
});

Deno.test(
  "check runs while the server is running, and resumes after an interruption",
  POSIX_ONLY,
  async () => {
    await using temp = await TempDir.make();
    await using program = await Program.start({ dataDir: temp.path, flags: ["--buckets=stuff"] });
    using client = new AwsClient(program);
    // At the rate below, the check takes 30 seconds, so it can be interrupted even on a busy
    // machine.
    const large = new Uint8Array(30_000_000);
    for (const [Key, Body] of Object.entries({ ...BODIES, large })) {
      await client.send(new PutObjectCommand({ Bucket: "stuff", Key, Body }));
    }
    const sound =
      "checked 4 objects of 33000010 bytes in 1 bucket: no problems \\(4 verified, .*\\)\n";
    const state = `${temp.path}/state.json`;
    const words = ["check", `--data-dir=${temp.path}`, `--check-state=${state}`];
    const child = spawnProgram([...words, "--check-rate=1"]);
    await until(() => exists(state), "the check to note how far it is");
    child.kill("SIGINT");
    const { code, stdout } = await child.output();
    const told = new TextDecoder().decode(stdout);
    assertEquals(code, 1);
    assertMatch(
      told,
      /^interrupted \(so far \d verified, .* 0 failed\): the next check resumes here\n$/,
    );
    const resumed = await runProgram(words);
    assertEquals([resumed.code, resumed.stderr], [0, ""]);
    assertMatch(resumed.stdout, new RegExp(`^resuming the check that began at .*\\n${sound}$`));
    assertEquals(await exists(state), false);
    const json = await runProgram([...words, "--json"]);
    assertEquals([json.code, JSON.parse(json.stdout).summary.objects], [0, 4]);
  },
);

Deno.test("check rejects a directory that is not a data directory, and creates nothing", async () => {
  await using temp = await TempDir.make();
  for (const path of [temp.path, `${temp.path}/none`]) {
    const { code, stdout, stderr } = await runProgram(["check", `--data-dir=${path}`]);
    assertEquals([code, stdout], [1, ""]);
    assertMatch(stderr, /^zs3: .*(not a zs3 data directory|can't be read).*\n$/);
  }
  assertEquals(Array.from(Deno.readDirSync(temp.path)), []);
});

async function exists(path: string): Promise<boolean> {
  return await Deno.stat(path).then(() => true, () => false);
}

Deno.test("import creates a node's data directory and leaves the source unchanged", async () => {
  await using temp = await TempDir.make();
  const old = `${temp.path}/old`;
  const fresh = `${temp.path}/new`;
  await fill(old);
  const parts = await addParts(old);
  const words = ["import", `--from=${old}`, `--data-dir=${fresh}`];
  const all =
    "imported 4 objects of 3000015 bytes into 1 bucket: no problems (5 verified, 0 not verified, 0 left out, 0 failed)\n";
  const run = async () => {
    const outcome = await runProgram(words);
    return { ...outcome, stdout: outcome.stdout.replace(/^each replica .* 3.0 MB, .* free\n/, "") };
  };
  assertEquals(await run(), { code: 0, stdout: all, stderr: "" });
  const again =
    "imported 0 objects of 0 bytes into 1 bucket, 4 objects already present: no problems (5 verified, 0 not verified, 0 left out, 0 failed)\n";
  assertEquals(await run(), { code: 0, stdout: again, stderr: "" });
  // A further run replaces the copies that have been damaged since.
  for (const path of globSync(`${fresh}/.cas/*/*.blob`)) await flipByte(path, 0);
  assertMatch((await runProgram(words)).stdout, /^imported [12] objects? .*: no problems/m);

  const check = await runProgram(["check", `--data-dir=${fresh}`]);
  assertEquals([check.code, check.stderr], [0, ""]);
  assertMatch(
    check.stdout,
    /^checked \d+ blocks? of \d+ bytes and 5 records: no problems \(.*\)\n$/,
  );
  const { stdout: index } = await runProgram(["index", `--data-dir=${fresh}`]);
  assertMatch(index, /^stuff\/a\/small\.txt → [0-9a-f]{64}, 10$/m);
  const { stdout: oldIndex } = await runProgram(["index", `--data-dir=${old}`]);
  assertEquals(oldIndex.includes(`stuff/parts → ${parts.ETag?.replaceAll('"', "")}, 5\n`), true);

  const flags = ["--distributed", "--discovery=off"];
  await using node = await Program.start({ dataDir: fresh, flags });
  using client = new AwsClient(node);
  for (const [Key, body] of Object.entries(BODIES)) {
    const { Body, ETag } = await client.send(new GetObjectCommand({ Bucket: "stuff", Key }));
    assertEquals([ETag, await Body?.transformToByteArray()], [`"${md5(body)}"`, body]);
  }
  const { ETag, LastModified, Metadata } = await client.send(new HeadObjectCommand(PARTS));
  assertEquals({ ETag, LastModified, Metadata }, parts);
});

Deno.test("import preserves versions and their ids", async () => {
  await using temp = await TempDir.make();
  const old = `${temp.path}/old`;
  const fresh = `${temp.path}/new`;
  const target = { Bucket: "kept", Key: "a" };
  const versions = async (client: AwsClient) => {
    const { Versions, DeleteMarkers } = await client.send(
      new ListObjectVersionsCommand({ Bucket: "kept" }),
    );
    return { Versions, DeleteMarkers };
  };
  let before: unknown;
  {
    await using program = await Program.start({ dataDir: old });
    using client = new AwsClient(program);
    await client.send(new CreateBucketCommand({ Bucket: "kept" }));
    await client.send(new PutObjectCommand({ ...target, Body: "before" }));
    const VersioningConfiguration = { Status: "Enabled" } as const;
    await client.send(new PutBucketVersioningCommand({ Bucket: "kept", VersioningConfiguration }));
    for (const Body of ["1", "2"]) await client.send(new PutObjectCommand({ ...target, Body }));
    await client.send(new DeleteObjectCommand(target));
    await client.send(new PutObjectCommand({ ...target, Key: "b", Body: "b" }));
    before = await versions(client);
  }
  const words = ["import", `--from=${old}`, `--data-dir=${fresh}`];
  for (const count of [4, 0]) {
    const { code, stdout } = await runProgram(words);
    assertEquals([code, stdout.includes(`\nimported ${count} objects`)], [0, true], stdout);
  }
  const flags = ["--distributed", "--discovery=off"];
  await using node = await Program.start({ dataDir: fresh, flags });
  using client = new AwsClient(node);
  assertEquals(await versions(client), before);
});

Deno.test("standalone and cluster modes reject each other's data directories", async () => {
  await using temp = await TempDir.make();
  const old = `${temp.path}/old`;
  const fresh = `${temp.path}/new`;
  await fill(old);
  const usual = ["--host=127.0.0.1", "--port=0", "--discovery=off", "--distributed"];
  const misread = await runProgram([...usual, `--data-dir=${old}`]);
  assertEquals([misread.code, misread.stdout], [1, ""]);
  assertMatch(misread.stderr, /^zs3: the data directory .* standalone .*zs3 import --from=.*\n$/);
  assertEquals((await runProgram(["import", `--from=${old}`, `--data-dir=${fresh}`])).code, 0);
  const refused = await runProgram(["--host=127.0.0.1", "--port=0", `--data-dir=${fresh}`]);
  assertEquals([refused.code, refused.stdout], [1, ""]);
  assertMatch(refused.stderr, /^zs3: the data directory .* --distributed\n$/);
});

const PARTS = { Bucket: "stuff", Key: "parts" };

/** Adds a multipart object and returns its properties as a client sees them. */
async function addParts(dataDir: string) {
  await using program = await Program.start({ dataDir });
  using client = new AwsClient(program);
  const { UploadId } = await client.send(
    new CreateMultipartUploadCommand({ ...PARTS, Metadata: { colour: "red" } }),
  );
  const part = { PartNumber: 7, Body: patternBytes(5) };
  const { ETag: partETag } = await client.send(
    new UploadPartCommand({ ...PARTS, UploadId, ...part }),
  );
  const MultipartUpload = { Parts: [{ PartNumber: 7, ETag: partETag }] };
  await client.send(new CompleteMultipartUploadCommand({ ...PARTS, UploadId, MultipartUpload }));
  const { ETag, LastModified, Metadata } = await client.send(new HeadObjectCommand(PARTS));
  await program.stop();
  assertMatch(ETag ?? "", /-1"$/);
  return { ETag, LastModified, Metadata };
}
