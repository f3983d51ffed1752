// Tags: slow

/** Runs a recorder and its commands under libfaketime, with a target whose clock is right. */

import { assertEquals, assertMatch } from "@std/assert";
import { AwsClient } from "aws4fetch";
import { DAY_MS, HOUR_MS } from "../../../src/base/quantities.ts";
import { clockEnvironment, findClockObstacle } from "../../network/host_program.ts";
import { ADMIN, clientOf } from "../../support/copies/whole_server.ts";
import { Program, runProgram } from "../../support/programs/program.ts";
import { createRemoteBucket, openRemote } from "../../support/copies/remote_targets.ts";
import { findGarage, startGarage } from "../../support/services/other_servers.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { letCopiesRun } from "../../support/copies/held_copies.ts";

const ignore = Deno.build.os !== "linux" || findClockObstacle() !== undefined;
const KEYS = {
  ZS3_ACCESS_KEY: ADMIN.accessKeyId,
  ZS3_SECRET_KEY: ADMIN.secretAccessKey,
  ZS3_THREADS: "1",
};
const EXPIRY = "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/>" +
  "<Expiration><Days>30</Days></Expiration></Rule></LifecycleConfiguration>";
const signer = new AwsClient({ ...ADMIN, service: "s3", retries: 0 });

async function boot(dataDir: string, wrongMs: number, flags: string[], variables = {}) {
  const environment = { ...KEYS, ...clockEnvironment(wrongMs), ...variables };
  const program = await Program.start({ dataDir, flags, environment });
  async function send(method: string, path: string, body?: string) {
    const datetime = new Date(Date.now() + wrongMs).toISOString().replace(/[:-]|\.\d+/g, "");
    const response = await signer.fetch(program.url + path, { method, body, aws: { datetime } });
    const text = await response.text();
    assertEquals(response.status, 200, text);
    return text;
  }
  const status = async () => JSON.parse(await send("GET", "/_zs3/status"));
  return {
    send,
    status,
    async record(bucket: string, keys: string) {
      for (const key of keys) await send("PUT", `/${bucket}/${key}`, key.repeat(104_857));
    },
    list: async (bucket: string) => keysOf(await send("GET", `/${bucket}`)),
    kinds: async () => (await status()).problemDetails.map(({ kind }) => kind),
    run: (...words: string[]) =>
      runProgram([...words, `--port=${new URL(program.url).port}`], environment),
    untilExpired: () =>
      until(
        async () => (await status()).jobs.find(({ name }) => name === "lifecycle").lastSuccess,
        "a run of the lifecycle rules",
      ),
    async [Symbol.asyncDispose]() {
      await program.stop();
      await program[Symbol.asyncDispose]();
    },
  };
}

function replicateTo({ url }: Program) {
  return `--replicate=rec=${
    url.replace("//", `//${ADMIN.accessKeyId}:${ADMIN.secretAccessKey}@`)
  }/copy`;
}

function keysOf(listing: string) {
  return [...listing.matchAll(/<Key>(.*?)<\/Key>/g)].map(([, key]) => key).join("");
}

Deno.test("one boot that is 400 days late loses no recording", { ignore }, async () => {
  await using dir = await TempDir.make();
  const flags = ["--buckets=rec:size=1M:evict,month"];
  {
    await using box = await boot(dir.path, 0, flags);
    await box.record("rec", "abcdefghij");
    await box.send("PUT", "/month?lifecycle", EXPIRY);
  }
  {
    await using box = await boot(dir.path, -400 * DAY_MS, flags);
    for (const bucket of ["rec", "month"]) await box.record(bucket, "123456");
    assertEquals(await box.list("rec"), "123456ghij");
    const { code, stdout } = await box.run("status");
    assertEquals(
      [code, stdout.match(/the clock went back by (?:399|400) days/g)?.length],
      [1, 1],
      stdout,
    );
  }
  await using box = await boot(dir.path, 0, flags);
  await box.untilExpired();
  assertEquals([await box.list("month"), await box.kinds()], ["123456", []]);
});

Deno.test("a box copies and evicts although its target's clock differs", { ignore }, async () => {
  using _copies = letCopiesRun(); // A write to the full bucket waits for the copy.
  await using dir = await TempDir.make();
  await using target = await Program.start({ flags: ["--buckets=copy"], environment: KEYS });
  const flags = ["--buckets=rec:size=1M:evict", replicateTo(target)];
  const untilCopied = (keys: string) =>
    until(
      async () => keysOf((await clientOf(target.url).must("GET", "/copy")).text) === keys,
      keys,
    );
  {
    await using box = await boot(dir.path, -HOUR_MS, flags);
    await box.send("PUT", "/rec?lifecycle", EXPIRY);
    await box.record("rec", "abcdefghi");
    await untilCopied("abcdefghi");
    await box.record("rec", "jklmnopqrstu");
    await untilCopied("abcdefghijklmnopqrstu");
    const { problemDetails } = await box.status();
    assertEquals(problemDetails.map(({ kind }) => kind), ["target-clock"]);
    assertMatch(problemDetails[0].message, /clock is 1 hour behind that of http/);
  }
  {
    await using box = await boot(dir.path, 400 * DAY_MS, flags);
    await box.untilExpired();
    assertMatch(await box.list("rec"), /mnopqrstu$/);
    assertMatch((await box.status()).problems.join(), /clock is 400 days ahead of that of http/);
  }
  await using box = await boot(dir.path, 0, flags);
  assertMatch((await box.run("replication", "accept")).stdout, /^accepted: the clock went back/);
  assertEquals((await box.kinds()).filter((kind) => kind.includes("clock")), []);
});

const garage = findGarage();

Deno.test(
  "a box that is three days late copies to Garage",
  { ignore: ignore || !garage },
  async () => {
    await using dir = await TempDir.make();
    await using target = await startGarage(garage);
    await createRemoteBucket(target, "copy");
    const address = target.url.replace("//", `//${target.accessKey}:${target.secretKey}@`);
    const flags = ["--buckets=rec", `--replicate=rec=${address}/copy`];
    await using box = await boot(dir.path, -3 * DAY_MS, flags);
    await box.record("rec", "ab");
    const { code, stdout } = await box.run("replication", "wait", "rec", "--timeout=1m");
    assertEquals(code, 0, stdout);
    using remote = openRemote(target, "copy");
    assertEquals(await Array.fromAsync(remote.list(""), ({ key }) => key), ["a", "b"]);
    assertEquals(await box.kinds(), ["target-clock"]);
  },
);

Deno.test("a certificate that fails because of the clock says so", { ignore }, async () => {
  await using dir = await TempDir.make();
  await using center = await TempDir.make();
  const options = {
    dataDir: center.path,
    flags: ["--buckets=copy"],
    environment: KEYS,
    isTls: true,
  };
  await using target = await Program.start(options);
  const flags = ["--buckets=rec", replicateTo(target)];
  const trust = { NODE_EXTRA_CA_CERTS: target.authorityFile };
  {
    await using box = await boot(dir.path, 0, flags, trust);
    await box.send("PUT", "/rec?lifecycle", EXPIRY);
    await box.record("rec", "a");
    assertEquals((await box.run("replication", "wait", "rec")).code, 0);
  }
  for (const [days, words] of [[400, "has expired"], [-400, "is not valid yet"]]) {
    await using box = await boot(dir.path, days * DAY_MS, flags, trust);
    let problems = "";
    await until(async () => {
      problems = (await box.status()).problems.join();
      return problems.includes(`${words} according to this machine's clock`);
    }, () => problems);
    await box.untilExpired();
    assertEquals(await box.list("rec"), "a");
    assertMatch(
      (await box.status()).problems.join(),
      /certificate of .*, so nothing expires by age/,
    );
    if (days < 0) await box.record("rec", "b");
  }
  // The recording has waited for the right time.
  await using box = await boot(dir.path, 0, flags, trust);
  assertEquals((await box.run("replication", "wait", "rec", "--timeout=1m")).code, 0);
  assertEquals(Deno.statSync(`${options.dataDir}/copy/b`).size, 104_857);
});
