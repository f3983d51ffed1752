/** Tests that the program names the cause of a refusal, and a remedy that works. */

import { assert, assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import * as s3 from "@aws-sdk/client-s3";
import { mayMount } from "../../support/disks/mount.ts";
import { findTool, runTool } from "../../support/clients/tools.ts";
import { expectFaults } from "../../support/internal_errors.ts";
import { Program, runProgram } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

const mergerfs = await mayMount() && findTool("mergerfs");

/** Returns a function that sends a command once, and resolves to its error, if any. */
function clientOf({ url }, accessKeyId = "minioadmin", secretAccessKey = "minioadmin") {
  return async (name, input) => {
    const client = new s3.S3Client({
      endpoint: url,
      region: "us-east-1",
      forcePathStyle: true,
      maxAttempts: 1,
      credentials: { accessKeyId, secretAccessKey },
    });
    return await client.send(new s3[`${name}Command`](input))
      .then(() => undefined, (error) => error).finally(() => client.destroy());
  };
}

Deno.test("refusals by policies", async ({ step }) => {
  await using temp = await TempDir.make();
  await using program = await Program.start({ flags: ["--buckets=media"] });
  const zs3 = (...words) => runProgram([...words, `--port=${new URL(program.url).port}`]);
  const put = (name, Effect, Action, Resource = "arn:aws:s3:::media/*") => {
    const Statement = [{ Effect, Action, Resource }];
    const file = `${temp.path}/${name}.json`;
    Deno.writeTextFileSync(file, JSON.stringify({ Version: "2012-10-17", Statement }));
    return zs3("policy", "put", name, file);
  };
  const added = await zs3("user", "add", "mastodon", "--can-write=media", "--json");
  const [{ key, secret }] = JSON.parse(added.stdout);
  const send = clientOf(program, key, secret);
  const object = { Bucket: "media", Key: "a" };
  const untilLogged = (text) => until(() => program.stderr.includes(text), () => program.stderr);

  await step(
    "a Deny with a misspelled action or resource does not replace one that works",
    async () => {
      assertEquals((await put("guard", "Deny", "s3:DeleteObject")).code, 0);
      await zs3("policy", "attach", "guard", "mastodon");
      const { code, stderr } = await put("guard", "Deny", "s3:DeleteObjects");
      assertEquals(code, 1);
      assertMatch(stderr, /guard\.json: The policy was not saved.*mean "s3:DeleteObject"\?/);
      const malformed = await put("guard", "Deny", "s3:DeleteObject", "arn:aws:s3::media/*");
      assertEquals(malformed.code, 1);
      assertMatch(malformed.stderr, /guard\.json: The policy was not saved.*"arn:aws:s3:::media/);
      assertEquals((await send("DeleteObject", object)).name, "AccessDenied");
      await zs3("policy", "detach", "guard", "mastodon");
    },
  );

  await step("the command and doctor name the typos in an Allow", async () => {
    const { code, stdout, stderr } = await put(
      "keep",
      "Allow",
      "s3:DeleteObjects",
      "arn:aws:s3:::Media/*",
    );
    assertEquals([code, stdout.startsWith("created policy keep")], [0, true]);
    assertMatch(stderr, /"s3:DeleteObjects" is not an S3 action.*mean "s3:DeleteObject"\?/);
    const doctor = await runProgram(["doctor", `--data-dir=${program.dataDir}`]);
    assertMatch(doctor.stdout, /note +policies +in the policy keep, "s3:DeleteObjects" is not/);
    for (const text of [stderr, doctor.stdout]) assertMatch(text, /Media\/\*" has a capital/);
  });

  await step("the log names only the missing action, and how to grant it", async () => {
    const upload = () => send("PutObject", { ...object, Body: "text", ACL: "public-read" });
    assertEquals((await upload()).name, "AccessDenied");
    await untilLogged('"s3:PutObjectAcl: not granted. To grant that');
    await untilLogged("zs3 policy put NAME FILE && zs3 policy attach NAME mastodon");
    await put("acl", "Allow", "s3:PutObjectAcl");
    await zs3("policy", "attach", "acl", "mastodon");
    assertEquals(await upload(), undefined);
  });

  await step("the log names the policy of a Deny, and the caller does not learn it", async () => {
    assertEquals((await put("keep", "Deny", "s3:DeleteObject")).stderr, "");
    await zs3("policy", "attach", "keep", "mastodon");
    const { name, message } = await send("DeleteObject", object);
    assertEquals(name, "AccessDenied");
    assertNotMatch(message, /keep|policy/);
    await untilLogged('"s3:DeleteObject: the policy keep denies it"');
  });
});

Deno.test("a bucket that root makes names its owner, the server's user and the chown", {
  ignore: Deno.build.os !== "linux" || Deno.uid() !== 0,
}, async () => {
  expectFaults(/cannot be materialized|belongs to root|Permission denied/);
  await using temp = await TempDir.make();
  Deno.chmodSync(temp.path, 0o755);
  const dataDir = `${temp.path}/data`;
  await using program = await Program.start({
    dataDir,
    flags: ["--run-as=4321:4321"],
    // The user cannot read root's module cache, from which a worker would start.
    environment: { ZS3_THREADS: "1" },
  });
  Deno.mkdirSync(`${dataDir}/later`);
  const upload = () => clientOf(program)("PutObject", { Bucket: "later", Key: "a", Body: "text" });
  const { name, message } = await upload();
  assertEquals(name, "ServiceUnavailable");
  assertMatch(message, /belongs to root, and zs3 runs as user 4321.* chown -R 4321:4321 later$/);
  assert(!message.includes(dataDir), message);
  const { stdout } = await runProgram(["status", `--port=${new URL(program.url).port}`]);
  assertMatch(stdout, /belongs to root, and zs3 runs as user 4321/);
  await new Deno.Command("sh", { args: ["-c", /chown -R .*/.exec(stdout)[0]] }).output();
  await until(async () => await upload() === undefined, "an upload");
});

Deno.test("a data directory on mergerfs works, or is refused with the mount option", {
  ignore: !mergerfs,
}, async () => {
  await using temp = await TempDir.make();
  const [disk, pool] = ["disk", "pool"].map((name) => `${temp.path}/${name}`);
  for (const path of [disk, pool]) Deno.mkdirSync(path);
  await runTool(mergerfs, ["-o", "use_ino,cache.files=off,minfreespace=1M", disk, pool]);
  await using mounts = new AsyncDisposableStack();
  mounts.defer(() => new Deno.Command("umount", { args: ["-l", pool] }).output());
  const advice = /cannot hold a data directory.*cache\.files=partial/;
  for (const flags of [[], ["--distributed"]]) {
    const dataDir = `${pool}/data${flags.length}`;
    const refusal = await Program.start({ dataDir, flags })
      .then((program) => program[Symbol.asyncDispose](), (error) => error);
    // Later releases of mergerfs can map files without the cache.
    if (refusal === undefined) continue;
    assertMatch(refusal.message, advice);
    assertMatch((await runProgram(["doctor", `--data-dir=${dataDir}`])).stdout, advice);
    assertEquals([...Deno.readDirSync(dataDir)].filter(({ name }) => /probe/.test(name)), []);
  }
});
