// Tags: slow

/** Tests a mirror as its operator uses it: add, repair, restore, and starting on the mirror. */

import * as s3 from "@aws-sdk/client-s3";
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { callAdminEndpoint, callIamAction } from "../../../src/cli/commands/admin_client.ts";
import { silentLog } from "../../../src/base/log.ts";
import { StartError } from "../../../src/base/start_error.ts";
import { locateMirrors } from "../../../src/server/background/mirror_settings.ts";
import { parseConfig } from "../../../src/server/config/config.ts";
import { patternBytes } from "../../support/bytes.ts";
import { describeServer } from "../../support/releases/describe_server.ts";
import { flipByte } from "../../support/disks/flip_byte.ts";
import { ObjectClient } from "../../support/clients/object_client.ts";
import { Program, runProgram } from "../../support/programs/program.ts";
import { startProviderMock } from "../../support/copies/provider_mock.ts";
import { createRemoteBucket } from "../../support/copies/remote_targets.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { whileSuspended } from "../../support/programs/threads.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";
import { restoreAll, startSource } from "../../support/copies/whole_server.ts";
import { findBytes } from "../../support/disks/read_file.ts";

const Bucket = "photos";
const portOf = ({ url }: Program) => `--port=${new URL(url).port}`;
const configOf = (server: Program) => parseConfig([portOf(server)], {});
const replication = (server: Program, ...words: string[]) =>
  runInProcess(["replication", ...words, portOf(server)]);
const exists = (path: string) => Deno.stat(path).then(Boolean, () => false);

async function awaitStatus(server: Program, isWanted: (report) => boolean): Promise<void> {
  let output = "";
  await until(async () => {
    ({ output } = await replication(server, "status", "--json"));
    const parsed = JSON.parse(output);
    const reports = parsed.targets ?? parsed;
    return reports.length > 0 && reports.every(isWanted);
  }, () => `another status than ${output}`);
}

const settle = (server: Program) => untilCopied(server.url);

async function describe(server: Program) {
  using client = new ObjectClient(server);
  const users = (await callIamAction(configOf(server), "ListUsers", {})).match(/<Users>.*Users>/s);
  return { buckets: await describeServer(client), users: users[0] };
}

Deno.test("a mirror replaces a server that was killed", async ({ step }) => {
  await using temp = await TempDir.make();
  const dataDir = `${temp.path}/data`;
  const mirror = `${temp.path}/mirror`;
  const flags = [`--replicate=*=${mirror}`];
  await using source = await Program.start({ dataDir, flags: [`--buckets=${Bucket}`] });
  using client = new ObjectClient(source);
  let expected;

  await step("credentials alone cannot add a directory", async () => {
    await Deno.mkdir(mirror);
    for (const query of [`bucket=${Bucket}`, "all=true"]) {
      const path = `/_zs3/replication/add?${query}`;
      const body = JSON.stringify({ url: mirror });
      const adding = callAdminEndpoint(configOf(source), "POST", path, body);
      await assertRejects(() => adding, Error, "on the server's machine. The server's user must");
    }
    assertEquals(await Array.fromAsync(Deno.readDir(mirror)), []);
  });

  await step("it receives later buckets, settings, users and the master key", async () => {
    assertEquals((await replication(source, "add", "--all", `--to=${mirror}`)).code, 0);
    await client.send(
      new s3.CreateBucketCommand({ Bucket: "vault", ObjectLockEnabledForBucket: true }),
    );
    const held = { Bucket: "vault", Key: "k", ObjectLockLegalHoldStatus: "ON" };
    for (const Body of ["one", "two"]) {
      await client.send(new s3.PutObjectCommand({ ...held, Body }));
    }
    const secret = { Bucket, Key: "secret", ServerSideEncryption: "aws:kms" };
    await client.send(new s3.PutObjectCommand({ ...secret, Body: patternBytes(200_000) }));
    await client.put(Bucket, "a/plain.txt", "text");
    const Tagging = { TagSet: [{ Key: "team", Value: "a" }] };
    await client.send(new s3.PutBucketTaggingCommand({ Bucket, Tagging }));
    await callIamAction(configOf(source), "CreateUser", { UserName: "alice" });
    await until(() => exists(`${mirror}/.zs3/identities.json`), "the users");
    await settle(source);
    assertEquals(await Deno.readTextFile(`${mirror}/${Bucket}/a/plain.txt`), "text");
    assertMatch((await replication(source, "verify", Bucket, "--read")).output, /\(3 verified, 0/);
    expected = await describe(source);
  });

  await step(
    "verify finds damaged users and a lost master key, which are written again",
    async () => {
      const users = `${mirror}/.zs3/identities.json`;
      const keys = `${mirror}/.encryption-keys`;
      const intact = await Deno.readTextFile(users);
      for (const scope of ["--all", Bucket]) {
        await flipByte(users, 20);
        await Deno.remove(keys);
        const { code, output } = await replication(source, "verify", scope);
        assertMatch(output, /lacks an intact copy of .encryption-keys, .zs3.identities.json/);
        assertEquals(code, 1);
        await until(
          async () => (await replication(source, "verify", scope)).code === 0,
          "the repair",
        );
        assertEquals(await Deno.readTextFile(users), intact);
      }
    },
  );

  await step("damage on either side is repaired from the other", async () => {
    const [ours, theirs] = [dataDir, mirror].map((root) => `${root}/${Bucket}/secret`);
    const intact = await Deno.readFile(ours);
    const isIntact = (path: string) => findBytes(path)?.toHex() === intact.toHex();
    await flipByte(theirs, 100);
    assertEquals((await replication(source, "verify", Bucket, "--read")).code, 1);
    await until(() => isIntact(theirs), "the repair of the mirror");
    // A running server could see the file before its time is reset, and take that for an edit.
    await whileSuspended(source.pid, () => flipByte(ours, 100));
    assertEquals((await runProgram(["check", `--data-dir=${dataDir}`])).code, 1);
    await until(() => isIntact(ours), "the repair of the source");
    await settle(source);
    await source.stop("SIGKILL");
  });

  await using restored = await (async () => {
    const restoredDir = `${temp.path}/restored`;
    const words = ["restore", "--all", "--yes", `--from=${mirror}`, `--data-dir=${restoredDir}`];
    assertMatch((await runInProcess(words)).output, /: no problems/);
    return await Program.start({ dataDir: restoredDir, flags });
  })();

  await step("a restored server gives the same answers, and continues the mirror", async () => {
    assertEquals(await describe(restored), expected);
    await settle(restored);
    await restored.stop("SIGKILL");
  });

  await step("zs3 starts on the mirror, which no source overwrites afterwards", async () => {
    {
      await using promoted = await Program.start({ dataDir: mirror, flags });
      assertEquals(await describe(promoted), expected);
      assertMatch((await replication(promoted, "list")).output, /no replication target/);
    }
    await using old = await Program.start({ dataDir: restored.dataDir, flags });
    using oldClient = new ObjectClient(old);
    await oldClient.delete(Bucket, "a/plain.txt");
    await awaitStatus(old, ({ reason }) => /a server has been started on/.test(reason));
    assert(await exists(`${mirror}/${Bucket}/a/plain.txt`));
  });
});

Deno.test("a configured mirror is refused if it overlaps the data, and in a cluster", async () => {
  await using temp = await TempDir.make();
  const dataDir = `${temp.path}/s3`;
  await Deno.mkdir(dataDir);
  const cases = [
    [[`--replicate=*=${dataDir}/mirror`], "overlaps the data directory"],
    [[`--replicate=photos=${temp.path}`], "overlaps the data directory"],
    [["--replicate=*=/mnt/a/mirror", "--buckets=photos:dir=/mnt/a"], "or a bucket"],
    [["--replicate=*=/mnt/a", "--distributed", `--cluster-secret=${"s".repeat(32)}`], "a cluster"],
  ];
  for (const [flags, message] of cases) {
    const config = parseConfig([`--data-dir=${dataDir}`, ...flags], {});
    await assertRejects(() => locateMirrors(config, silentLog), StartError, message);
  }
});

Deno.test("a server on the mirror takes over the S3 target for --all", async () => {
  await using temp = await TempDir.make();
  await using target = await startProviderMock();
  await createRemoteBucket(target, "backup");
  const url = `${target.url}/backup`;
  const mirror = `${temp.path}/mirror`;
  const flags = [`--replicate=*=${mirror}`];
  const add = ["add", "--all", `--to=${url}`];
  {
    await using source = await startSource({
      dataDir: `${temp.path}/a`,
      buckets: [Bucket],
      flags,
    });
    await source.must("PUT", `/${Bucket}/before`, "one");
    await source.replication(target, ...add);
    await untilCopied(source);
  }
  await using promoted = await startSource({ dataDir: mirror, flags });
  await promoted.must("PUT", `/${Bucket}/after`, "two");
  await promoted.untilDown();
  assertMatch((await promoted.status()).problems.join(), /--take-over/);
  assertEquals((await promoted.replication(target, ...add, "--take-over")).code, 0);
  await promoted.settle();
  const dataDir = `${temp.path}/b`;
  assertEquals((await restoreAll(target, [`--from=${url}`, `--data-dir=${dataDir}`])).code, 0);
  await using restored = await startSource({ dataDir });
  for (const [key, text] of [["before", "one"], ["after", "two"]]) {
    assertEquals((await restored.must("GET", `/${Bucket}/${key}`)).text, text);
  }
});
