// Tags: slow, own-process
/** The stored format of an encrypted copy, as an independent script and other releases read it. */

import { pathToFileURL } from "node:url";
import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { SecretCipher } from "../../../src/api/access/identities/secret_cipher.ts";
import { credentialsText } from "../../../src/copies/replication/targets/target_store.ts";
import { findTool } from "../../support/clients/tools.ts";
import { startProviderMock } from "../../support/copies/provider_mock.ts";
import { bucketLock } from "../../support/copies/provider_quirks.ts";
import {
  createRemoteBucket,
  remoteCredentials,
  startZs3,
} from "../../support/copies/remote_targets.ts";
import { watchTraffic } from "../../support/copies/sealed_copies.ts";
import {
  digestsOf,
  download,
  readFiles,
  runRecoveryScript,
  SAMPLE,
  SAMPLE_WORDS,
  testSealedCopy,
  writeSample,
} from "../../support/copies/sealed_sample.ts";
import { ADMIN, clientOf, startSource } from "../../support/copies/whole_server.ts";
import { Program } from "../../support/programs/program.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { unpack } from "../../support/releases/fixtures.ts";
import { findRelease } from "../../support/releases/releases.ts";
import { TempDir } from "../../support/temp_dir.ts";

const python = findTool("python3", ["-c", "import cryptography; print('found')"], /^found/);
const release = await findRelease("0.8.0");
const withoutDigests = await findRelease("0.9.0");

Deno.test("a copy under a bucket lock is restored by zs3 and by the script", async () => {
  await using temp = await TempDir.make();
  await using target = await startProviderMock();
  target.faults.add(bucketLock);
  const key = await testSealedCopy(target, "copy");
  if (python === undefined) return;
  await download(target.direct, "copy/my copy", `${temp.path}/copy`);
  const run = await runRecoveryScript(python, key, `${temp.path}/copy`, `${temp.path}/files`);
  assertEquals(run.code, 0, run.stderr);
  assertEquals(readFiles(`${temp.path}/files`), digestsOf(SAMPLE));
});

Deno.test("the frozen copy is restored by zs3 and by the script", async () => {
  await using temp = await TempDir.make();
  await unpack("encrypted_copy_1", temp.path);
  const { key, files } = JSON.parse(Deno.readTextFileSync(`${temp.path}/expected.json`));
  const copy = `${temp.path}/copy`;
  await using target = await startZs3({ buckets: ["copy"] });
  const provider = clientOf(target.url, {
    accessKeyId: target.accessKey,
    secretAccessKey: target.secretKey,
  });
  for (const name of Object.keys(readFiles(copy))) {
    await provider.must("PUT", `/copy/${name}`, Deno.readFileSync(`${copy}/${name}`));
  }
  for (const bucket of ["family", "letters"]) {
    const words = [
      "restore",
      bucket,
      `--from=${target.url}/copy`,
      `--to=${temp.path}/zs3/${bucket}`,
    ];
    const { code, output } = await runInProcess(words, {
      ...remoteCredentials(target),
      ZS3_RECOVERY_KEY: key,
    });
    assertEquals(code, 0, output);
  }
  assertEquals(readFiles(`${temp.path}/zs3`), files);
  if (python === undefined) return;
  const recover = (to: string, typed = key) =>
    runRecoveryScript(python, typed, copy, `${temp.path}/${to}`);
  assertEquals((await recover("script")).code, 0);
  assertEquals(readFiles(`${temp.path}/script`), files);
  assertMatch((await recover("wrong", "A".repeat(40))).stderr, /the recovery key is wrong/);
  for (const name of Object.keys(readFiles(copy)).filter((it) => it.includes("/versions/"))) {
    Deno.truncateSync(`${copy}/${name}`, 60);
  }
  const damaged = await recover("damaged");
  assertEquals(damaged.code, 1);
  assertMatch(damaged.stderr, /family\/holiday\/medium: it is damaged/);
  assertEquals("family/holiday/medium" in readFiles(`${temp.path}/damaged`), false);
});

Deno.test("release 0.9.0 ignores the digests of chunks", { ignore: !withoutDigests }, async () => {
  await using temp = await TempDir.make();
  await using target = await startZs3({ buckets: ["copy"] });
  await using source = await startSource({ dataDir: `${temp.path}/data` });
  const url = `${target.url}/copy`;
  const { key } = await writeSample(source, target, url);
  const words = ["restore", "family", `--from=${url}`, `--to=${temp.path}/files/family`];
  const { code, stderr } = await new Deno.Command(Deno.execPath(), {
    args: ["run", "-A", "--no-check", withoutDigests, ...words],
    env: { ...remoteCredentials(target), ZS3_RECOVERY_KEY: key },
  }).output();
  assertEquals(code, 0, new TextDecoder().decode(stderr));
  const { "letters/versioned": _, ...family } = SAMPLE;
  assertEquals(readFiles(`${temp.path}/files`), digestsOf(family));
});

Deno.test(
  "release 0.8.0 sends nothing to an encrypted copy",
  // Depending on the random salt, 0.8.0 fails to decrypt before it has released its decipher.
  { ignore: !release, sanitizeResources: false },
  async ({ step }) => {
    await using temp = await TempDir.make();
    await using target = await startProviderMock();
    await createRemoteBucket(target.direct, "copy");
    using _watch = watchTraffic(target, SAMPLE_WORDS);
    const url = `${target.url}/copy`;
    {
      await using source = await startSource({ dataDir: `${temp.path}/new` });
      await writeSample(source, target, url);
    }

    await step("it refuses to add the copy, or to take it over", async () => {
      const environment = {
        ZS3_ACCESS_KEY: ADMIN.accessKeyId,
        ZS3_SECRET_KEY: ADMIN.secretAccessKey,
      };
      await using old = await Program.start({
        main: release,
        flags: ["--buckets=family"],
        environment,
      });
      const { replication, must } = clientOf(old.url);
      await must("PUT", "/family/holiday", "seashells");
      const add = (...flags: string[]) =>
        replication(target, "add", "--all", `--to=${url}`, ...flags);
      await assertRejects(() => add(), Error, "holds the copy of another server");
      await assertRejects(() => add("--take-over"), Error, "upgrade zs3");
      await assertRejects(() => add("--encrypt"), Error, "encrypts");
    });

    await step(
      "as a node of the same cluster, it cannot open a client for the target",
      async () => {
        const load = (path: string) => import(new URL(`src/${path}`, pathToFileURL(release)).href);
        const old = await load("api/access/identities/secret_cipher.ts");
        const { SiteClients } = await load("jobs/replication/bucket/site_clients.ts");
        const access = { accessKeyId: target.accessKey, secretKey: target.secretKey };
        const text = credentialsText({ ...access, recoveryKey: "A".repeat(40) });
        const sealed = await new SecretCipher([], "cluster secret").encrypt(text);
        const clients = new SiteClients(url, new old.SecretCipher([], "cluster secret"));
        await assertRejects(
          () => clients.open({ url, sealed }),
          Error,
          "credentials are encrypted",
        );
      },
    );
  },
);
