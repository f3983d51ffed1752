// Tags: slow

/**
 * Counts what the first copy of a served folder and later moves cost, with the default settings.
 */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { hash, randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { KiB, MiB } from "../../../src/base/limits.ts";
import { trackProblems } from "../../../src/jobs/alerts/problem_tracker.ts";
import { bothCopies, settleCopies } from "../../support/copies/past_copies.ts";
import { startProviderMock } from "../../support/copies/provider_mock.ts";
import { errorReply } from "../../support/copies/provider_quirks.ts";
import { createRemoteBucket } from "../../support/copies/remote_targets.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { startSource } from "../../support/copies/whole_server.ts";
import { letCopiesRun } from "../../support/copies/held_copies.ts";

const FILES = 150;
const OF_KEY = /^own|past\/|keys\//;
const LARGE = { photo: 200 * KiB, film: 17 * MiB };
const SMALL = Array.from({ length: 30 }, (_, at) => [`${at}.txt`, 10]);

const isWatched = ({ state, currentAsOf }) => state === "current" && !currentAsOf;

Deno.test("the requests for each file of a served folder", async ({ step }) => {
  await using temp = await TempDir.make();
  await using target = await startProviderMock();
  await createRemoteBucket(target, "copy");
  const folder = `${temp.path}/folder`;
  /** Every other file is too large for an upload that precedes the lookup. */
  const fill = (path: string): void => {
    for (let at = 0; at < FILES; at++) {
      Deno.mkdirSync(`${path}/${at % 5}`, { recursive: true });
      Deno.writeFileSync(`${path}/${at % 5}/${at}`, randomBytes(at % 2 ? 10 : 65 * KiB));
    }
  };
  fill(`${folder}/m`);
  const [offSite] = bothCopies(target, "").split(",");
  await using source = await startSource({
    dataDir: `${temp.path}/data`,
    buckets: [`own:dir=${folder}`],
    flags: [`--replicate=${offSite}`],
  });
  /** Allows for a fixed cost: the listings, the lookups before them, and the bucket's records. */
  const expectRequests = async (name: string, each: number): Promise<void> => {
    await until(() => target.requests.some(({ key }) => key.startsWith(`own/${name}/`)), name);
    await until(async () => (await source.status()).replication.every(isWatched), "the copy");
    const requests = target.requests.splice(0);
    const kinds = Object.groupBy(requests, ({ method, key }) => {
      return `${method} ${OF_KEY.exec(key)?.[0] ?? "other"}`;
    });
    const counts = Object.entries(kinds).map(([kind, { length }]) => `${kind}: ${length}`);
    const others = requests.filter(({ key }) => !OF_KEY.test(key)).length;
    assert(requests.length - others < (each + 1) * FILES && others < FILES, counts.join(", "));
  };

  await step("the first copy takes one", () => expectRequests("m", 1));
  await step("a move takes a lookup, a copy and three records", async () => {
    Deno.renameSync(`${folder}/m`, `${folder}/a`);
    // The count that follows the first copy may look up each old key too.
    await expectRequests("a", 5 + 1);
  });
  await step("another move also reads the record of the first one", async () => {
    Deno.renameSync(`${folder}/a`, `${folder}/z`);
    await expectRequests("z", 6);
  });
  await step("a new file takes an upload and a record", async () => {
    fill(`${temp.path}/new`);
    Deno.renameSync(`${temp.path}/new`, `${folder}/new`);
    await expectRequests("new", 2);
  });
});

Deno.test("the cost of copying a served folder", async ({ step }) => {
  using _copies = letCopiesRun(); // The copies must race with the two halves of a move.
  await using temp = await TempDir.make();
  await using target = await startProviderMock();
  await createRemoteBucket(target, "copy");
  const folder = `${temp.path}/folder`;
  const mirror = `${temp.path}/mirror`;
  Deno.mkdirSync(`${folder}/m`, { recursive: true });
  for (const [name, size] of [...Object.entries(LARGE), ...SMALL]) {
    Deno.writeFileSync(`${folder}/m/${name}`, randomBytes(size));
  }
  const gate = Promise.withResolvers<void>();
  let uploaded = 0;
  let refused = "";
  target.faults.add(async (request, next) => {
    if (request.key === "own/m/photo") await gate.promise;
    if (request.body.length > 64 * KiB) uploaded += request.body.length;
    return request.headers[refused] ? errorReply(501, "NotImplemented") : await next(request);
  });
  await using source = await startSource({
    dataDir: `${temp.path}/data`,
    buckets: [`own:dir=${folder}`],
    flags: [`--replicate=${bothCopies(target, mirror)}`],
  });
  const inodesIn = async (name: string) => {
    const paths = [...Object.keys(LARGE), "0.txt"].map((file) => `${mirror}/own/${name}/${file}`);
    await until(() => paths.every(existsSync), "the files in the mirror");
    return paths.map((path) => Deno.statSync(path).ino);
  };
  /** The request lets the server notice one half of the move before the other. */
  const settle = async (prefix: string): Promise<void> => {
    uploaded = 0;
    await source.must("GET", `/own?prefix=${prefix}/`);
    await settleCopies(source);
  };

  await step("the first copy shows its progress, and raises no alert", async () => {
    let report;
    await until(async () => {
      report = (await source.status()).replication?.find(({ url }) => url !== mirror);
      return report?.firstCopy?.objects === 31;
    }, "all files but one").finally(gate.resolve);
    assertMatch(report.problems.join(), /31 of 32 objects, \S+ \w+ of \S+ \w+, about .+ left/);
    const tracked = [];
    trackProblems(tracked, report.problemDetails, 0, true);
    assertEquals(tracked, []);
    await settleCopies(source);
    assertEquals(uploaded, LARGE.photo + LARGE.film);
  });

  await step("a moved folder is neither sent nor stored again", async () => {
    // A small file does not wait for a search of all files, which a watch makes unnecessary.
    await until(async () => (await source.status()).replication.every(isWatched), "the watch");
    const inodes = await inodesIn("m");
    for (const [from, to, noticed] of ["maa", "aza", "zmm"]) {
      target.requests.length = 0;
      Deno.renameSync(`${folder}/${from}`, `${folder}/${to}`);
      await settle(noticed);
      assertEquals([uploaded, await inodesIn(to)], [0, inodes]);
      const isUpload = ({ method, key, headers }) =>
        method === "PUT" && key.startsWith("own/") && !headers["x-amz-copy-source"];
      assertEquals(target.requests.filter(isUpload), []);
    }
  });

  await step("without CopyObject, a large file is copied in parts", async () => {
    refused = "x-amz-metadata-directive";
    Deno.renameSync(`${folder}/m/film`, `${folder}/m/renamed`);
    await settle("m");
    assertEquals(uploaded, 0);
    refused = "";
  });

  await step("another file with the same size and time is no move", async () => {
    const { mtime } = Deno.statSync(`${folder}/m/photo`);
    Deno.removeSync(`${folder}/m/photo`);
    Deno.writeFileSync(`${folder}/m/other`, randomBytes(LARGE.photo));
    Deno.utimeSync(`${folder}/m/other`, mtime, mtime);
    await settle("m");
    assertEquals(uploaded, LARGE.photo);
  });

  await step("a moved encrypted file is neither sent nor stored again", async () => {
    const headers = { "x-amz-server-side-encryption": "AES256" };
    await source.must("PUT", "/own/m/sealed", randomBytes(LARGE.photo), headers);
    await settle("m");
    await until(
      () => [folder, `${mirror}/own`].every((it) => existsSync(`${it}/m/sealed`)),
      "both files",
    );
    const { ino } = Deno.statSync(`${mirror}/own/m/sealed`);
    Deno.renameSync(`${folder}/m/sealed`, `${folder}/m/hidden`);
    await settle("m");
    await until(() => existsSync(`${mirror}/own/m/hidden`), "the file in the mirror");
    assertEquals([uploaded, Deno.statSync(`${mirror}/own/m/hidden`).ino], [0, ino]);
    const copy = target.requests.findLast((it) => it.key === "own/m/hidden" && it.method === "PUT");
    assertEquals(copy.headers["x-amz-server-side-encryption"], "AES256");
  });

  await step("the copies are intact, and no move counted as a mass change", async () => {
    const { code, output } = await source.replication(target, "verify", "--all", "--read");
    assertEquals(code, 0, output);
    assert(!JSON.stringify(await source.status()).includes("mass-change"));
  });

  await step("a copied SSE-C object is reported as completed", async () => {
    const key = randomBytes(32);
    const name = "x-amz-server-side-encryption-customer";
    const headers = {
      [`${name}-algorithm`]: "AES256",
      [`${name}-key`]: key.toString("base64"),
      [`${name}-key-md5`]: hash("md5", key, "base64"),
    };
    await source.must("PUT", "/own/secret", "text", headers);
    await until(async () => {
      const reply = await source.must("HEAD", "/own/secret", undefined, headers);
      return reply.headers.get("x-amz-replication-status") === "COMPLETED";
    }, "the status COMPLETED");
  });
});
