// Tags: slow

/** Tests that a restore knows what must exist, whatever the target has lost, hidden or locked. */

import { hash } from "node:crypto";
import { assert, assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { historyNameOf } from "../../../src/copies/replication/format/key_history.ts";
import {
  decodeDocument,
  encodeDocument,
} from "../../../src/copies/replication/format/reserved_objects.ts";
import type { OtherServer } from "../../support/services/other_servers.ts";
import { settleCopies } from "../../support/copies/past_copies.ts";
import { startProviderMock } from "../../support/copies/provider_mock.ts";
import { bucketLock, errorReply } from "../../support/copies/provider_quirks.ts";
import {
  createRemoteBucket,
  findTarget,
  remoteCredentials,
  startZs3,
} from "../../support/copies/remote_targets.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { texts } from "../../support/clients/s3_client.ts";
import { readAnswers } from "../../support/releases/same_answers.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";
import { ADMIN, clientOf, restoreAll, startSource } from "../../support/copies/whole_server.ts";

const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
const DEFAULT_RETENTION =
  "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>" +
  "<Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>30</Days></DefaultRetention></Rule>" +
  "</ObjectLockConfiguration>";
const COMPLETE = /^complete as of \d{4}-.*Z$[^]*: no problems/m;

/** Starts a server with five photos and a key that has two versions. */
async function openWorld(target: OtherServer, hasLock = false) {
  const stack = new AsyncDisposableStack();
  const temp = stack.use(await TempDir.make());
  const { accessKey: accessKeyId, secretKey: secretAccessKey } = target;
  const direct = clientOf(target.url, { accessKeyId, secretAccessKey });
  await createRemoteBucket(target, "backup", hasLock);
  if (hasLock) await direct.must("PUT", "/backup?object-lock", DEFAULT_RETENTION);
  const url = `${target.url}/backup`;
  const start = async (name: string, buckets: string[] = []) =>
    stack.use(await startSource({ dataDir: `${temp.path}/${name}`, buckets }));
  const source = await start("source", ["photos", "docs"]);
  await source.must("PUT", "/docs?versioning", VERSIONING);
  for (const text of ["one", "two"]) await source.must("PUT", "/docs/a", text);
  for (const name of "abcde") await source.must("PUT", `/photos/2023/${name}`, name);
  return {
    source,
    direct,
    start,
    url,
    temp,
    async copy(...words: string[]) {
      const added = await source.replication(target, "add", "--all", `--to=${url}`, ...words);
      assertEquals(added.code, 0, added.output);
      await source.settle();
    },
    restore: (name: string, ...words: string[]) =>
      restoreAll(target, [`--from=${url}`, `--data-dir=${temp.path}/${name}`, ...words]),
    listKeys: async (pattern = /./) =>
      texts((await direct.must("GET", "/backup?list-type=2")).text, "Key")
        .filter((key) => pattern.test(key)),
    run: (...words: string[]) =>
      runInProcess(words, {
        ...remoteCredentials(target),
        ZS3_ACCESS_KEY: ADMIN.accessKeyId,
        ZS3_SECRET_KEY: ADMIN.secretAccessKey,
      }),
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

Deno.test("a restore names each item that the target has lost", async () => {
  await using target = await startProviderMock();
  await using world = await openWorld(target);
  const { source, direct } = world;
  await world.copy();
  // Changes since the manifest are not losses.
  await source.must("PUT", "/photos/2023/d", "changed");
  await source.must("DELETE", "/photos/2023/e");
  await source.must("PUT", "/docs/a", "three");
  await source.settle();
  target.requests.length = 0;
  assertMatch((await world.restore("whole", "--detached")).output, COMPLETE);
  assertEquals(target.requests.filter(({ key }) => key === "photos/2023/a").length, 1);

  const histories = await world.listKeys(/buckets\/docs\/.*\/keys\//);
  for (const key of ["photos/2023/a", "photos/2023/b", ...histories]) {
    await direct.must("DELETE", `/backup/${key}`);
  }
  await direct.must("PUT", "/backup/photos/2023/c", "from another program");
  const { code, output } = await world.restore("partial");
  assertEquals(code, 1, output);
  assertEquals(
    output.match(/^[\w/]+(?=.* is missing from the copy)/gm)?.sort(),
    ["docs/a", "docs/a", "photos/2023/a", "photos/2023/b", "photos/2023/c"],
  );
  assertNotMatch(output, /complete as of/);

  for (const key of await world.listKeys(/manifest\/\w+$/)) {
    await direct.must("DELETE", `/backup/${key}`);
  }
  const unknown = (await world.restore("unknown", "--detached")).output;
  assertMatch(unknown, /^photos: .*completeness is not verified$/m);
  assertNotMatch(unknown, /complete as of|no problems/);
});

Deno.test("a history of release 0.4.0 must agree with the manifest", async () => {
  await using target = await startProviderMock();
  await using world = await openWorld(target);
  const { source, direct, url, temp } = world;
  // These keys have no ordinary copy, so only their histories describe them.
  await source.must("PUT", "/docs/gone", "gone");
  await source.must("DELETE", "/docs/gone");
  await world.copy("--keep=off");
  await source.close();
  const [folder] = (await world.listKeys(/buckets\/docs\/.*\/keys\//))[0].split("keys/");
  const pathOf = (key: string) => `/backup/${folder}${historyNameOf(key)}`;
  const write = (history) => direct.must("PUT", pathOf(history.key), encodeDocument(history));
  const histories = [];
  for (const key of ["a", "gone"]) {
    const { origin: _, ...history } = decodeDocument((await direct.must("GET", pathOf(key))).bytes);
    histories.push(history);
    await write(history);
  }
  assertEquals(histories[1].copy, undefined);
  assertMatch((await world.restore("own", "--detached")).output, COMPLETE);

  // A later bucket with the same name had an empty object under each of these keys.
  const [version] = histories[0].versions;
  const etag = hash("md5", "");
  const foreignOf = (key: string) => {
    const info = { ...version.info, key, etag, size: 0, modifiedMs: Date.now() };
    return { key, versions: [{ kind: "object", info, savedHash: etag }] };
  };
  await write(foreignOf("stray"));
  const toFiles = ["restore", "docs", `--from=${url}`, `--to=${temp.path}/files`];
  for (
    const { output } of [await world.restore("stray", "--detached"), await world.run(...toFiles)]
  ) {
    assertMatch(output, /^docs\/stray: .*may belong to another bucket/m);
    assertNotMatch(output, /no problems/);
  }
  await write(foreignOf("gone"));
  const { code, output } = await world.restore("replaced", "--detached");
  assertEquals(code, 1);
  assertMatch(output, /^docs\/gone .* is missing from the copy/m);
});

/** Omits the date of the overwritten key, whose earlier state `--at` returns as a new write. */
function withoutDateOfB(answers: object) {
  return Object.entries(answers).map(([path, { status, headers, body }]) => ({
    path,
    status,
    headers: path.startsWith("/photos/2023/b") ? { ...headers, "last-modified": "" } : headers,
    body: body.replace(/(<Key>2023(?:\/|%2F)b<\/Key>.*?<LastModified>)[^<]*/, "$1"),
  }));
}

for (const [name, keep] of [["MinIO", "30d"], ["zs3", "off"]] as const) {
  const start = findTarget(name);
  const title = `a restore reads what ${name} retains under Object Lock, with --keep=${keep}`;
  Deno.test(title, { ignore: start === undefined }, async () => {
    assert(start);
    await using target = await start();
    await using world = await openWorld(target, true);
    const { source, direct } = world;
    await world.copy(`--keep=${keep}`);
    const expected = await readAnswers(source.url, ADMIN);
    const beforeMs = Date.now() + 1;
    await until(() => Date.now() > beforeMs, "a later time");
    await source.must("PUT", "/photos/2023/b", "garbage");
    await source.settle();
    await source.close();
    for (const key of await world.listKeys(/2023\/a|state\/|buckets\//)) {
      const headers = { "content-md5": hash("md5", "garbage", "base64") };
      await direct.must("PUT", `/backup/${key}`, "garbage", headers);
    }
    for (const key of await world.listKeys()) {
      await direct.must("DELETE", `/backup/${encodeURI(key)}`);
    }
    assertEquals(await world.listKeys(), []);

    const before = `--at=${new Date(beforeMs).toISOString()}`;
    assertMatch((await world.restore("then", before, "--detached")).output, COMPLETE);
    const restored = await world.start("then");
    const answers = await readAnswers(restored.url, ADMIN);
    assertEquals(withoutDateOfB(answers), withoutDateOfB(expected));
    // The default retention belongs to the target.
    const { headers } = await restored.must("HEAD", "/photos/2023/c");
    assertEquals(headers.get("x-amz-object-lock-mode"), null);
    await restored.must("DELETE", "/photos/2023/c");

    // A successor makes the hidden copy whole again.
    const flags = [before, `--data-dir=${world.temp.path}/heir`];
    const { output } = await world.run(
      "restore",
      "--all",
      "--yes",
      `--from=${world.url}`,
      ...flags,
    );
    assertMatch(output, COMPLETE);
    const heir = await world.start("heir");
    assertEquals((await heir.must("GET", "/photos/2023/b")).text, "b");
    await heir.settle();
    assertMatch((await world.restore("now", "--detached")).output, COMPLETE);
  });
}

for (const words of [[], ["--deletions"]]) {
  Deno.test(`a bucket lock stops neither a restart nor a change ${words}`.trim(), async () => {
    await using target = await startProviderMock();
    await using world = await openWorld(target);
    // The lock may be older or newer than the copy.
    if (words.length > 0) target.faults.add(bucketLock);
    await world.copy(...words);
    target.faults.add(bucketLock);
    await world.source.close();
    const source = await world.start("source");
    for (const text of ["second", "third"]) {
      for (const path of ["/photos/2023/a", "/docs/a"]) await source.must("PUT", path, text);
      await source.must("DELETE", "/photos/2023/b");
      await source.settle();
    }
    const verified = await source.replication(target, "verify", "--all", "--read");
    assertNotMatch(verified.output, /2023\/a|docs\/a/);
    assertMatch((await world.restore("locked", "--detached")).output, COMPLETE);
    assertEquals(
      await readAnswers((await world.start("locked")).url, ADMIN),
      await readAnswers(source.url, ADMIN),
    );

    // The locks expire, and a restored server takes the copy over.
    target.faults.clear();
    await source.must("PUT", "/docs/a", "fourth");
    await source.settle();
    const expected = await readAnswers(source.url, ADMIN);
    await source.close();
    assertMatch((await world.restore("heir")).output, COMPLETE);
    const heir = await world.start("heir");
    await heir.settle();
    assertEquals(await readAnswers(heir.url, ADMIN), expected);
    await (await world.start("source")).untilDown();
  });
}

Deno.test("a single bucket keeps its own retention, but not the target's default", async () => {
  await using target = await startZs3();
  await using world = await openWorld(target, true);
  const { source, url, temp } = world;
  await source.must("PUT", "/docs?object-lock", DEFAULT_RETENTION);
  await source.must("PUT", "/docs/locked", "locked");
  await source.replication(target, "add", "docs", `--to=${url}`);
  await untilCopied(source);
  await world.run("replication", "restore", "docs", `--from=${url}`, `--data-dir=${temp.path}/new`);
  const restored = await world.start("new");
  await restored.must("PUT", "/docs/later", "later");
  const modes = [];
  for (const key of ["a", "locked", "later"]) {
    modes.push((await restored.must("HEAD", `/docs/${key}`)).headers.get("x-amz-object-lock-mode"));
  }
  assertEquals(modes, [null, "COMPLIANCE", null]);
});

Deno.test("the restore of a folder checks that folder, and its cost ignores the others", async () => {
  await using target = await startProviderMock();
  await using world = await openWorld(target);
  const { source, direct, url, temp } = world;
  const restore = async (name: string, ...words: string[]) => {
    target.requests.length = 0;
    const to = `--to=${temp.path}/${name}`;
    const outcome = await world.run("restore", "photos/2023", `--from=${url}`, to, ...words);
    return { ...outcome, requests: [...target.requests] };
  };
  // A tag gives each of the other keys a history.
  const tagged = { "x-amz-tagging": "a=b" };
  for (let at = 0; at < 60; at++) await source.must("PUT", `/photos/2024/${at}`, "x", tagged);
  await world.copy();
  const at = `--at=${new Date().toISOString()}`;
  await source.must("PUT", "/photos/2023/b", "garbage");
  await source.settle();
  await source.close();
  await direct.must("DELETE", "/backup/photos/2024/0");
  const { output, requests } = await restore("whole", at);
  assertMatch(output, COMPLETE);
  assert(requests.length <= 30 + 5 * 5, `${requests.length} requests for 5 files`);
  assertEquals(requests.filter(({ key }) => key === "photos/2023/a").length, 1);
  const prefixes = requests.flatMap(({ query }) => query["max-keys"] ? [] : query.prefix ?? []);
  assertEquals(prefixes.filter((it) => /(?:^|photos\/|\/keys\/|\/past\/)$/.test(it)), []);

  for (const key of await world.listKeys(/2023\/a|\/past\//)) {
    await direct.must("DELETE", `/backup/${key}`);
  }
  const partial = await restore("partial", at);
  assertEquals(partial.code, 1);
  assertEquals(partial.output.match(/^[\w/]+(?=.* is missing from the copy)/gm)?.sort(), [
    "photos/2023/a",
    "photos/2023/b",
  ]);
});

Deno.test("a restore that the mirror can serve reads nothing off site", async () => {
  await using target = await startProviderMock();
  await using world = await openWorld(target);
  const { source, temp } = world;
  await world.copy();
  await source.replication(target, "add", "--all", `--to=${temp.path}/mirror`);
  const at = `--at=${new Date(await settleCopies(source)).toISOString()}`;
  await source.must("PUT", "/photos/2023/a", "garbage");
  await settleCopies(source);
  target.requests.length = 0;
  for (const flag of ["--dry-run", "--yes"]) {
    const { output } = await world.run(
      "restore",
      "photos",
      at,
      flag,
      `--port=${new URL(source.url).port}`,
    );
    assertMatch(output, /1 replaced, 4 unchanged.*no problems/);
  }
  // Replication sends the restored file. A reader would first ask for the target's versioning.
  assertEquals(
    target.requests.filter(({ key, query }) => "versioning" in query || /2023\/[b-e]/.test(key)),
    [],
  );
});

Deno.test("the command in the alert undoes a mass change that was made by hand", async () => {
  await using target = await startZs3();
  await using world = await openWorld(target);
  const { source, temp } = world;
  const paths = Array.from({ length: 34 }, (_, at) => `${temp.path}/source/photos/${at}.jpg`);
  for (const path of paths) Deno.writeTextFileSync(path, path);
  await world.copy();
  await source.replication(target, "add", "--all", `--to=${temp.path}/mirror`);
  await untilCopied(source);
  assertEquals((await source.status()).problems, []);

  for (const path of paths.slice(0, 17)) Deno.writeTextFileSync(path, "garbage");
  for (const path of paths.slice(17)) Deno.removeSync(path);
  await source.must("GET", "/photos?list-type=2");
  await until(async () => /^34 objects/.test((await source.status()).problems[0]), "the problem");
  await untilCopied(source);
  const { problems } = await source.status();
  assertEquals(problems.length, 1);
  const words = /`zs3 (restore [^`]*)`/.exec(problems[0])[1].split(" ");
  const { code, output } = await world.run(...words, "--yes", `--port=${new URL(source.url).port}`);
  assertEquals(code, 0, output);
  await source.close();
  assertEquals(paths.map((path) => Deno.readTextFileSync(path)), paths);
});

const SUCCESS = /complete as of|no problems/;

for (
  const [flags, lostCode, recordCode] of [
    ["--keep=30d", 1, 1],
    ["--deletions --keep=30d", 1, 0],
    ["--deletions", 0, 0],
  ] as const
) {
  Deno.test(`a restore names what delete markers hide, with ${flags}`, async () => {
    await using target = await startProviderMock();
    await using world = await openWorld(target);
    const { source, direct, url, temp } = world;
    await direct.must("PUT", "/backup?versioning", VERSIONING);
    await world.copy(...flags.split(" "));
    await source.must("PUT", "/photos/late", "late", { "x-amz-tagging": "a=b" });
    await source.must("PUT", "/photos/later", "later");
    await source.settle();
    // Markers have whole seconds, so one from the copy's first second might predate its past.
    const nextSecondMs = Math.ceil((Date.now() + 1) / 1000) * 1000;
    await until(() => Date.now() >= nextSecondMs, "the next second");
    const restoreBoth = async () => [
      await world.restore("all", "--detached"),
      await world.run("restore", "photos", `--from=${url}`, `--to=${temp.path}/out`),
    ];
    const expectNamed = async (wanted: number, pattern: RegExp) => {
      for (const { code, output } of await restoreBoth()) {
        assertEquals(code, wanted, output);
        assertMatch(output, pattern);
        assertNotMatch(output, SUCCESS);
      }
    };
    const whileHidden = async (key: string, wanted: number, pattern: RegExp) => {
      const { headers } = await direct.must("DELETE", `/backup/${key}`);
      await expectNamed(wanted, pattern);
      await direct.must("DELETE", `/backup/${key}?versionId=${headers.get("x-amz-version-id")}`);
    };
    await whileHidden("photos/later", lostCode, /^photos\/later: .*a delete marker .* --at=/m);
    const [history] = await world.listKeys(/buckets\/photos\/.*\/keys\//);
    await whileHidden(history, recordCode, /^photos\/late .*hides its history/m);
    if (!flags.includes("--deletions")) {
      await whileHidden((await world.listKeys(/state\//)).at(-1), 1, /hides newer buckets/);
      target.faults.add(async (request, next) =>
        "versions" in request.query ? errorReply(403, "AccessDenied") : await next(request)
      );
      await expectNamed(0, /^photos: .*versions cannot be listed.*ListBucketVersions/m);
      target.faults.clear();
    }

    // The server's own deletions since the manifest are no failures.
    await source.must("DELETE", "/photos/late");
    await source.must("DELETE", "/photos/later");
    await source.must("DELETE", "/docs/a");
    Deno.removeSync(`${temp.path}/source/photos/2023/a`);
    await source.must("GET", "/photos?list-type=2");
    await source.settle();
    await source.replication(target, "verify", "--all", "--delete-extra");
    assertEquals((await world.listKeys(/2023\/a/)).length, 0);
    if (flags.includes("--keep")) {
      const [whole, files] = await restoreBoth();
      assertMatch(whole.output, COMPLETE);
      assertMatch(
        files.output,
        /2023\/a: .* stays out[^]*^complete as of [^]*: no problems/m,
      );
    } else await expectNamed(0, /2023\/a: not verified: .*deleted since[^]*later: .*on purpose/);
  });
}

Deno.test("a hidden copy of a single bucket is named, and returns with --at", async () => {
  await using target = await startZs3();
  await using world = await openWorld(target, true);
  const { source, direct, url, temp } = world;
  await source.replication(target, "add", "photos", `--to=${url}`);
  await untilCopied(source);
  const at = `--at=${new Date().toISOString()}`;
  await source.must("DELETE", "/photos/2023/a");
  await direct.must("DELETE", "/backup/2023/a");
  const inPlace = ["restore", "photos", "--yes", `--port=${new URL(source.url).port}`];
  const released = ["replication", "restore", "photos", `--from=${url}`];
  for (const words of [inPlace, [...released, `--data-dir=${temp.path}/new`]]) {
    const { output } = await world.run(...words);
    assertMatch(output, /^photos\/2023\/a: not verified: a delete marker/m);
    assertNotMatch(output, SUCCESS);
  }
  assertEquals((await world.run(...inPlace, at)).code, 0);
  assertEquals((await source.must("GET", "/photos/2023/a")).text, "a");
});
