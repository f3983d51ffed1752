// Tags: slow, own-process

/** The past of an encrypted copy, and the versions that its target retains. */

import { Buffer } from "node:buffer";
import { findRecoveryKey } from "../../../src/copies/remote/seal/recovery_key.ts";
import { Seal } from "../../../src/copies/remote/seal/seal.ts";
import {
  encodeDocument,
  putBytes,
} from "../../../src/copies/replication/format/reserved_objects.ts";
import { sweepUploads } from "../../../src/copies/replication/format/unfinished_uploads.ts";
import { assert, assertEquals, assertMatch } from "@std/assert";
import { DAY, HOUR, openAgingCopies } from "../../support/copies/aging_copies.ts";
import { startProviderMock } from "../../support/copies/provider_mock.ts";
import { errorReply } from "../../support/copies/provider_quirks.ts";
import {
  createRemoteBucket,
  openRemote,
  remoteCredentials,
} from "../../support/copies/remote_targets.ts";
import { openStoredName, RECOVERY_KEY, watchTraffic } from "../../support/copies/sealed_copies.ts";
import {
  digestsOf,
  readFiles,
  SAMPLE,
  SAMPLE_WORDS,
  writeSample,
} from "../../support/copies/sealed_sample.ts";
import { ADMIN, startSource } from "../../support/copies/whole_server.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";

const COMMAND = { "x-zs3-command": "1" };

for (const attack of ["DELETE", "PUT"] as const) {
  Deno.test(`a versioned target undoes a ${attack} of every encrypted record`, async () => {
    await using temp = await TempDir.make();
    await using target = await startProviderMock();
    await createRemoteBucket(target.direct, "copy", true);
    using _watch = watchTraffic(target, SAMPLE_WORDS);
    const url = `${target.url}/copy`;
    const source = await startSource({ dataDir: `${temp.path}/data` });
    const { key } = await writeSample(source, target, url).finally(() => source.close());
    // The target's listings have whole seconds.
    const atMs = (Math.floor(Date.now() / 1000) + 1) * 1000;
    await until(() => Date.now() > atMs, "the next second");
    using remote = openRemote(target.direct, "copy");
    for (const { key } of await Array.fromAsync(remote.list(""))) {
      await remote.call(key, { method: attack, ...(attack === "PUT" && { body: "ransom" }) });
    }
    const flags = [`--from=${url}`, `--at=${new Date(atMs).toISOString()}`];
    for (const path of ["family/holiday", "family", "letters"]) {
      const to = `--to=${temp.path}/files/${path.split("/")[0]}`;
      const environment = { ...remoteCredentials(target), ZS3_RECOVERY_KEY: key };
      const { code, output } = await runInProcess(["restore", path, ...flags, to], environment);
      assertEquals(code, 0, output);
    }
    assertEquals(readFiles(`${temp.path}/files`), digestsOf(SAMPLE));
  });
}

Deno.test("the browser of the past passes over the large folders of an encrypted copy", async () => {
  await using temp = await TempDir.make();
  await using target = await startProviderMock();
  await createRemoteBucket(target.direct, "copy");
  await using server = await startSource({ dataDir: temp.path, buckets: ["bkt"] });
  const large = Array.from({ length: 140 }, (_, at) => `${at % 2 ? "big" : "large"}/${at}`);
  const keys = ["a", "b", "c", "small/a", "z", ...large];
  await Promise.all(keys.map((key) => server.must("PUT", `/bkt/${key}`, key)));
  await server.replication(target, "add", "--all", `--to=${target.url}/copy`, "--encrypt");
  await server.settle();
  const atMs = Date.now();
  await until(() => Date.now() > atMs, "the clock");
  await Promise.all(keys.map((key) => server.must("DELETE", `/bkt/${key}`)));
  await server.replication(target, "accept", "bkt");
  await untilCopied(server);
  const list = async (path: string, depth: string) => {
    const body = JSON.stringify({ bucket: "bkt", path, depth, ...(depth === "level" && { atMs }) });
    const { text } = await server.must("POST", "/_zs3/restore/list", body, COMMAND);
    return text.trim().split("\n").map((line) => JSON.parse(line)).filter((it) => it.key);
  };
  const top = (await list("", "level")).map(({ key }) => key).sort();
  assertEquals(top, ["a", "b", "big/", "c", "large/", "small/", "z"]);
  const [{ states }] = await list("big/1", "file");
  const query = `bucket=bkt&key=big/1&stateId=${encodeURIComponent(states.at(-1).stateId)}`;
  assertEquals((await server.must("GET", `/_zs3/restore/content?${query}`)).text, "big/1");
  assertMatch(
    (await server.replication(target, "verify", "--all", "--read")).output,
    /no problems/,
  );
});

for (const flags of [[], ["--deletions"]]) {
  Deno.test(`erasing leaves no content on a versioned target, with the flags [${flags}]`, async () => {
    await using temp = await TempDir.make();
    await using target = await startProviderMock();
    await createRemoteBucket(target.direct, "copy", true);
    using _watch = watchTraffic(target, ["holiday", "unwanted"]);
    await using server = await startSource({ dataDir: temp.path, buckets: ["bkt"] });
    const environment = { ...remoteCredentials(target), ZS3_RECOVERY_KEY: RECOVERY_KEY };
    const words = ["replication", "add", "--all", `--to=${target.url}/copy`, ...flags];
    await runInProcess([...words, `--port=${new URL(server.url).port}`], {
      ...environment,
      ZS3_ACCESS_KEY: ADMIN.accessKeyId,
      ZS3_SECRET_KEY: ADMIN.secretAccessKey,
    });
    const keys = ["small", "large"].flatMap((size) => [`${size}/replaced`, `${size}/deleted`]);
    for (const key of keys) {
      await server.must(
        "PUT",
        `/bkt/holiday/${key}`,
        "unwanted".padEnd(key[0] === "l" ? 70_000 : 0),
      );
    }
    await server.settle();
    for (const key of keys) {
      const isDeleted = key.endsWith("deleted");
      await server.must(
        isDeleted ? "DELETE" : "PUT",
        `/bkt/holiday/${key}`,
        isDeleted ? undefined : "wanted",
      );
    }
    await server.settle();
    const countUnwanted = async () => {
      using remote = openRemote(target.direct, "copy");
      const { text } = await remote.client.call({
        method: "GET",
        bucket: "copy",
        query: { versions: "" },
      });
      let count = 0;
      for (const [, key, versionId] of text.matchAll(/<Version><Key>(.*?)<.*?<VersionId>(.*?)</g)) {
        const request = { method: "GET", bucket: "copy", key, query: { versionId } } as const;
        const chunks = await remote.client.read(request, ({ body }) => Array.fromAsync(body));
        const content = new Seal(findRecoveryKey(RECOVERY_KEY), "").openRecord(
          openStoredName(key),
          Buffer.concat(chunks),
        );
        if (Buffer.from(content ?? []).includes("unwanted")) count++;
      }
      return count;
    };
    assert(await countUnwanted() >= keys.length);
    const { code, output } = await server.replication(target, "erase", "bkt/holiday", "--yes");
    assertEquals([code, await countUnwanted()], [0, 0], output);
    await server.settle();
    assertMatch(
      (await server.replication(target, "verify", "--all", "--read")).output,
      /no problems/,
    );
  });
}

Deno.test("replaced, deleted and moved content expires from an encrypted copy", async () => {
  await using world = await openAgingCopies();
  const { clock, copies: [mirror, offsite] } = world;
  const count = async (folder: string) =>
    (await world.listRemote()).filter(({ key }) => key.includes(`/${folder}/`)).length;
  await world.start();
  for (const [size, padding] of [["small", 0], ["large", 70_000]] as const) {
    for (const name of ["replaced", "deleted", "removed", "moved"]) {
      await world.writeFile(`${size}/${name}`, name.padEnd(padding));
    }
  }
  await world.run("add", "--all", `--to=${mirror}`, "--keep=2d");
  await world.run("add", "--all", `--to=${offsite}`, "--keep=2d", "--encrypt");
  await world.settle();
  assertEquals([await count("keys"), await count("versions")], [8, 4]);
  clock.advance(HOUR);
  for (const size of ["small", "large"]) {
    await world.writeFile(`${size}/replaced`, "new");
    await world.server.must("DELETE", `/photos/${size}/deleted`);
    Deno.removeSync(`${world.folder}/${size}/removed`);
    Deno.renameSync(`${world.folder}/${size}/moved`, `${world.folder}/${size}/arrived`);
    for (const name of ["removed", "moved", "arrived"]) await world.notice(`${size}/${name}`);
  }
  await world.settle();
  assertEquals(await count("versions"), 9);
  for (let day = 0; day < 4; day++) {
    clock.advance(DAY - HOUR);
    await world.settle();
  }
  await world.until(async () => await count("versions") === 1, "the expiry");
  assertEquals(await count("keys"), 4);
  assert((await world.run("verify", "--all", "--read")).includes("no problems"));
});

Deno.test("the expiry deletes the chunks of interrupted uploads, and no others", async () => {
  await using world = await openAgingCopies();
  const { clock, target, copies: [mirror, offsite] } = world;
  const count = async (folder: string) =>
    (await world.listRemote()).filter(({ key }) => key.includes(`/${folder}/`)).length;
  await world.start();
  await world.run("add", "--all", `--to=${mirror}`);
  await world.run("add", "--all", `--to=${offsite}`, "--encrypt");
  await world.settle();
  let chunksLeft = 12;
  const fault = (request, next) => {
    const { method, key } = request;
    const isRefused = method === "DELETE"
      ? key.includes("/uploads/")
      : method === "PUT" && key.includes("/versions/") && chunksLeft-- <= 0;
    return isRefused ? errorReply(method === "PUT" ? 503 : 403, "Refused") : next(request);
  };
  target.faults.add(fault);
  // These uploads have five chunks each. They are finished, but their records stay.
  await world.writeFile("unchanged", "c".repeat(17 * 2 ** 20));
  await world.writeFile("finished", "a".repeat(17 * 2 ** 20));
  await world.settle();
  await world.writeFile("interrupted", "b".repeat(17 * 2 ** 20));
  await world.until(() => chunksLeft < 0, "the interruption");
  await world.stop();
  target.faults.delete(fault);
  assertEquals([await count("versions"), await count("uploads")], [12, 3]);
  clock.advance(HOUR);
  Deno.removeSync(`${world.folder}/interrupted`);
  await world.start();
  await world.writeFile("finished", "new");
  await world.settle();
  clock.advance(2 * DAY);
  await world.until(async () => await count("uploads") === 0, "the expiry");
  const chunks = (await world.listRemote()).filter(({ size }) => size > 2 ** 20);
  assertEquals(chunks.length, 10, "the finished uploads stay");
  assertMatch(await world.run("verify", "--all", "--read"), /no problems/);
});

Deno.test("the expiry reads few records of uploads while the target refuses deletions", async () => {
  await using target = await startProviderMock();
  await createRemoteBucket(target.direct, "copy");
  using root = openRemote(target, "copy");
  for (let id = 0; id < 20; id++) {
    await putBytes(root, `uploads/${id}`, encodeDocument({ id: `${id}`, key: "key", size: 1 }));
  }
  const sweep = async () => {
    let read = 0;
    await sweepUploads({ place: { root, path: "" } }, () => Promise.resolve(++read > 0));
    return [read, (await Array.fromAsync(root.list("uploads/"))).length];
  };
  const fault = (request, next) =>
    request.method === "DELETE" ? errorReply(403, "AccessDenied") : next(request);
  target.faults.add(fault);
  assertEquals(await sweep(), [8, 20]);
  target.faults.delete(fault);
  assertEquals(await sweep(), [20, 0]);
});
