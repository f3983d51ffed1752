// Tags: slow, soak
/** A restore, `verify` and the recovery script judge a copy whose parts are missing or outdated. */

import { assert, assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { LIMITS } from "../../../src/base/limits.ts";
import { catalogPath } from "../../../src/base/disk/data_dir.ts";
import { RemoteBucket } from "../../../src/copies/remote/remote_bucket.ts";
import {
  findGeneration,
  listGenerations,
  readState,
  saveState,
} from "../../../src/copies/replication/format/server_state.ts";
import {
  listLaterBuckets,
  listStateLosses,
} from "../../../src/copies/restore/sources/lost_states.ts";
import { findTool } from "../../support/clients/tools.ts";
import { texts } from "../../support/clients/s3_client.ts";
import { remoteCredentials, startZs3 } from "../../support/copies/remote_targets.ts";
import { openStoredName, RECOVERY_KEY } from "../../support/copies/sealed_copies.ts";
import { download, readFiles, runRecoveryScript } from "../../support/copies/sealed_sample.ts";
import { ADMIN, clientOf, startSource } from "../../support/copies/whole_server.ts";
import { Program } from "../../support/programs/program.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { IS_EXHAUSTIVE } from "../../support/exhaustive.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

const python = findTool("python3", ["-c", "import cryptography; print('found')"], /^found/);
const SUCCESS = /^complete as of [^]*: no problems/m;
const COMMAND = { "x-zs3-command": "1" };

/** Starts a server that has copied the photos `a`, `b` and `c`. */
async function openWorld(kind: "plain" | "encrypted", ...flags: string[]) {
  const stack = new AsyncDisposableStack();
  const { path } = stack.use(await TempDir.make());
  const target = stack.use(await startZs3({ buckets: ["copy"] }));
  const source = stack.use(await startSource({ dataDir: `${path}/data`, buckets: ["photos"] }));
  const { accessKey: accessKeyId, secretKey: secretAccessKey } = target;
  const provider = clientOf(target.url, { accessKeyId, secretAccessKey });
  const url = `${target.url}/copy`;
  const isSealed = kind === "encrypted";
  const run = (...words: string[]) =>
    runInProcess(words, {
      ...remoteCredentials(target),
      ...(isSealed && { ZS3_RECOVERY_KEY: RECOVERY_KEY }),
      ZS3_ACCESS_KEY: ADMIN.accessKeyId,
      ZS3_SECRET_KEY: ADMIN.secretAccessKey,
      ZS3_DURABILITY: "relaxed",
    });
  const replication = (...words: string[]) =>
    run("replication", ...words, `--port=${new URL(source.url).port}`);
  const list = async (pattern: RegExp) =>
    texts((await provider.must("GET", "/copy?list-type=2")).text, "Key")
      .filter((key) => pattern.test(isSealed ? openStoredName(key) : key));
  const remove = async (keys: string[]) => {
    assert(keys.length > 0);
    for (const key of keys) await provider.must("DELETE", `/copy/${key}`);
  };
  for (const key of "abc") await source.must("PUT", `/photos/${key}`, key);
  await replication("add", "--all", `--to=${url}`, ...flags);
  await source.settle();
  let runs = 0;
  return {
    path,
    url,
    source,
    provider,
    replication,
    list,
    remove,
    run,
    openRoot: () =>
      new RemoteBucket({
        url,
        accessKeyId,
        secretKey: secretAccessKey,
        ...(isSealed && { recoveryKey: RECOVERY_KEY.replaceAll("-", "") }),
      }),
    restoreAll: (...words: string[]) =>
      run(
        "restore",
        "--all",
        "--detached",
        `--from=${url}`,
        `--data-dir=${path}/${runs++}`,
        ...words,
      ),
    /** Creates a bucket, and returns the states that were saved since. */
    async create(bucket: string, ...keys: string[]) {
      const earlier = await list(/state\//);
      await source.must("PUT", `/${bucket}`);
      await source.settle();
      for (const key of keys) await source.must("PUT", `/${bucket}/${key}`, key);
      await source.settle();
      return (await list(/state\//)).slice(earlier.length);
    },
    async runScript(to: string) {
      if (!isSealed || python === undefined) return undefined;
      await download(target, "copy", `${to}/copy`);
      return await runRecoveryScript(python, RECOVERY_KEY, `${to}/copy`, `${to}/script`);
    },
    /** Returns a function that puts the present content of an object back. */
    async remember(pattern: RegExp) {
      const [key] = await list(pattern);
      const { bytes } = await provider.must("GET", `/copy/${key}`);
      return () => provider.must("PUT", `/copy/${key}`, bytes);
    },
    /** Erases `a`, which also renews the manifest. */
    async erase() {
      const states = (await list(/state\//)).length;
      await source.must("DELETE", "/photos/a");
      assertEquals((await replication("erase", "photos/a", "--yes")).code, 0);
      await until(async () => {
        await source.settle();
        return (await list(/state\//)).length > states;
      }, "the next manifest");
    },
    /** Restores the server and the plain files, and runs the script. Each must give `files`. */
    async expect(code: number, pattern: RegExp, files: string, scriptCode = code) {
      const to = `${path}/${runs++}`;
      const check = (name: string, found: number, wanted: number, output: string) => {
        assertEquals(found, wanted, output);
        if (name !== "script" || wanted !== 0) assertMatch(output, pattern);
        Deno.mkdirSync(`${to}/${name}/photos`, { recursive: true });
        assertEquals(Object.keys(readFiles(`${to}/${name}/photos`)).sort().join(""), files, output);
      };
      const forms = {
        all: ["--all", "--detached", `--data-dir=${to}/all`],
        files: ["photos", `--to=${to}/files/photos`],
      };
      for (const [name, words] of Object.entries(forms)) {
        const result = await run("restore", ...words, `--from=${url}`);
        check(name, result.code, code, result.output);
      }
      const result = await this.runScript(to);
      if (result) check("script", result.code, scriptCode, result.stderr);
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

/** Matches the object that holds a small file's content, in either kind of copy. */
function contentOf(key: string): RegExp {
  return new RegExp(`^photos/${key}$|/keys/${key.charCodeAt(0).toString(16)}\\.`);
}

for (const kind of ["plain", "encrypted"] as const) {
  Deno.test(`a lost manifest fails the restore and verify: ${kind}`, async () => {
    await using world = await openWorld(kind);
    await world.remove(await world.list(/\/manifest\//));
    const { code, output } = await world.replication("verify", "--all");
    assertEquals(code, 1, output);
    assertMatch(output, /manifest.* damaged or gone/);
    await world.source.settle();
    assertEquals((await world.replication("verify", "--all")).code, 0);
    await world.expect(0, SUCCESS, "abc");
    await world.remove(await world.list(/\/manifest\/|\/keys\/|^photos/));
    await world.expect(1, /manifest is damaged or gone/, "");
  });

  Deno.test(`a manifest counts although no state names it: ${kind}`, async () => {
    await using world = await openWorld(kind);
    await world.source.must("PUT", "/photos/d", "d");
    await world.erase();
    await world.source.close();
    await world.remove((await world.list(/state\//)).slice(1));
    await world.expect(0, SUCCESS, "bcd");
    await world.remove(await world.list(contentOf("d")));
    await world.expect(1, /photos\/d: .*missing from the copy/, "bc");
  });

  Deno.test(`the past reveals the loss of a file that no manifest lists: ${kind}`, async () => {
    await using world = await openWorld(kind);
    for (const text of ["first", "second"]) {
      await world.source.must("PUT", "/photos/d", text);
      await world.source.settle();
    }
    await world.expect(0, SUCCESS, "abcd");
    await world.remove(await world.list(contentOf("d")));
    await world.expect(1, /photos\/d: .*missing from the copy/, "abc");
  });

  Deno.test(`a photo that was deleted by hand is no problem: ${kind}`, async () => {
    await using world = await openWorld(kind);
    Deno.removeSync(`${world.path}/data/photos/b`);
    await world.source.must("GET", "/photos?list-type=2");
    await world.source.settle();
    const exact = /^photos\/b: it was .* stays out[^]*^complete as of [^]*: no problems/m;
    await world.expect(0, exact, "ac");
    await world.erase();
    await world.expect(0, exact, "c");
    assertMatch((await world.replication("verify", "--all")).output, /: no problems/);
  });
}

const COPIES = [["encrypted"], ["plain"], ["plain", "--keep=off"]] as const;

for (const [kind, ...flags] of IS_EXHAUSTIVE ? COPIES : COPIES.slice(0, 1)) {
  Deno.test(`a bucket that only lost states name fails the restore: ${[kind, ...flags]}`, async () => {
    await using world = await openWorld(kind, ...flags);
    const { source, path } = world;
    await world.create("deleted", "x");
    for (const name of ["/deleted/x", "/deleted"]) await source.must("DELETE", name);
    await source.settle();
    const before = new Date().toISOString();
    await world.remove([...await world.create("later", "d"), ...await world.create("empty")]);

    const { code, output } = await world.restoreAll();
    assertEquals(code, 1, output);
    assertMatch(output, /^later: the copy's last state is older .*zs3 restore later --from/m);
    assertMatch(output, /^empty: not verified: the copy's last state is older/m);
    assertMatch(output, /1 not verified, 0 left out, 1 failed/);
    assertNotMatch((await world.restoreAll(`--at=${before}`, "--dry-run")).output, /last state/);
    const files = await world.run("restore", "later", `--from=${world.url}`, `--to=${path}/files`);
    assertEquals([files.code, Deno.readTextFileSync(`${path}/files/d`)], [1, "d"], files.output);
    const script = await world.runScript(path);
    if (script) {
      assertEquals([script.code, Deno.readTextFileSync(`${path}/script/later/d`)], [1, "d"]);
      assertEquals(script.stderr.match(/^\w+(?=: the copy's last state)/gm), ["later", "empty"]);
    }

    assertEquals((await world.replication("verify", "--all")).code, 1);
    await source.settle();
    assertMatch((await world.restoreAll()).output, SUCCESS);
  });
}

Deno.test("an unnamed bucket whose only record is damaged does not count as empty", async () => {
  await using world = await openWorld("encrypted");
  // The record's name would reveal a short key.
  await world.remove(await world.create("later", `${"d".repeat(200)}/`.repeat(3) + "d"));
  const [history] = await world.list(/\/later\/.*\/keys\//);
  await world.provider.must("PUT", `/copy/${history}`, "damaged");
  const { code, output } = await world.restoreAll();
  assertEquals(code, 1, output);
  assertMatch(output, /^later: the copy's last state is older/m);
});

Deno.test("a bucket whose state arrives during the restore is no loss", async () => {
  await using world = await openWorld("plain");
  const { savedMs } = findGeneration((await world.list(/state\//)).at(-1));
  await world.create("later", "d");
  // The folders that precede the new one fill more than a list page.
  for (let index = 0; index < 110; index++) {
    await world.provider.must("PUT", `/copy/.zs3/buckets/large/0123456789ab/keys/${index}`, "");
  }
  using root = world.openRoot();
  await root.features();
  const state = { savedMs, buckets: [], openBucket: () => root };
  assertEquals((await listLaterBuckets(root, state, Infinity)).at(-1).name, "later");
  assertEquals(await listStateLosses(root, state, Infinity), []);
});

Deno.test("a deleted bucket does not replace its successor after the clock was set back", async () => {
  await using world = await openWorld("encrypted");
  const { source } = world;
  for (const key of ["/a", "/b", "/c", ""]) await source.must("DELETE", `/photos${key}`);
  await world.create("photos", "d");
  await source.close();
  using root = world.openRoot();
  await root.features();
  // The state of an encrypted copy needs no administrator's key.
  const state = await readState(root, (await listGenerations(root)).at(-1), undefined);
  await saveState(root, state, undefined, Date.parse("2020-01-01"));
  await world.expect(0, /: no problems/, "d");
});

Deno.test("the files of a bucket that only lost states name survive a take-over", async () => {
  await using world = await openWorld("encrypted");
  const { source, path, url, run } = world;
  const earlier = await world.list(/state\//);
  await world.create("later", "d");
  await source.close();
  await world.remove((await world.list(/state\//)).slice(earlier.length));
  const at = `--at=${new Date().toISOString()}`;
  await using next = await startSource({ dataDir: `${path}/next` });
  const port = `--port=${new URL(next.url).port}`;
  await run("replication", "add", "--all", "--take-over", "--yes", `--to=${url}`, port);
  await next.settle();
  const { code, output } = await run("restore", "later", at, `--from=${url}`, `--to=${path}/files`);
  assertEquals(code, 0, output);
  assertEquals(Deno.readTextFileSync(`${path}/files/d`), "d");
});

Deno.test("a mirror whose catalog lacks a later bucket fails the restore", async () => {
  await using temp = await TempDir.make();
  const dataDir = `${temp.path}/data`;
  const mirror = `${temp.path}/mirror`;
  const environment = { ZS3_ACCESS_KEY: ADMIN.accessKeyId, ZS3_SECRET_KEY: ADMIN.secretAccessKey };
  let catalog;
  for (const bucket of ["photos", "later"]) {
    await using source = await startSource({ dataDir, buckets: [bucket] });
    await source.must("PUT", `/${bucket}/a`, "a");
    const port = `--port=${new URL(source.url).port}`;
    await runInProcess(["replication", "add", "--all", `--to=${mirror}`, port], environment);
    await source.settle();
    await source.close();
    catalog ??= Deno.readFileSync(catalogPath(mirror));
  }
  Deno.writeFileSync(catalogPath(mirror), catalog);
  const words = ["restore", "--all", "--detached", `--from=${mirror}`];
  const { output } = await runInProcess([...words, `--data-dir=${temp.path}/new`], environment);
  assertMatch(output, /^later: the mirror's catalog is older[^]* 1 failed/m);
  assertEquals(Deno.readTextFileSync(`${temp.path}/new/later/a`), "a", output);
});

Deno.test("a restore fails if the manifests have outlived the newer states", async () => {
  await using world = await openWorld("plain");
  const { source, provider } = world;
  await source.close();
  const states = await world.list(/state\//);
  const [root] = await world.list(/manifest\/\d+-/);
  const copy = async (from: string, to: string) =>
    provider.must("PUT", `/copy/${to}`, (await provider.must("GET", `/copy/${from}`)).bytes);
  await copy(states[0], ".zs3/state/0000000001-20200101T000000.000Z");
  await world.remove(states);
  // The server may have been lost between its last manifest and the state that names it.
  await world.expect(0, SUCCESS, "abc");
  await copy(root, root.replace(/\d+-/, `${Date.parse("2020-02-01")}-`));
  await world.expect(1, /last state is older than its manifests/, "abc");
});

Deno.test("the history of an erased file is not accepted when it returns", async () => {
  await using world = await openWorld("encrypted");
  const putBack = await world.remember(contentOf("a"));
  const expectExtra = async () => {
    const { code, output } = await world.replication("verify", "--all");
    assertEquals(code, 1, output);
    assertMatch(output, /^extra: a: only the target has/m);
  };
  await world.erase();
  await putBack();
  await world.expect(1, /photos\/a: .*history has reappeared/, "bc");
  await expectExtra();
  await world.replication("verify", "--all", "--delete-extra");
  await world.expect(0, SUCCESS, "bc");

  // Without the record of its past, the history may be the last copy of a wanted file.
  await putBack();
  await world.remove(await world.list(/\/past\//));
  await world.expect(0, /photos\/a: not verified: .*manifest lacks it/, "abc", 1);
  await expectExtra();
  // A comparison records such an object, as it does after a take-over, and that ends the report.
  await world.replication("add", "--all", `--to=${world.url}`);
  await until(async () => (await world.list(/\/past\//)).length > 0, "the record");
  await world.source.settle();
  assertMatch((await world.replication("verify", "--all")).output, /: no problems/);
  await world.expect(0, /photos\/a: not verified: .* stays out/, "bc");
});

Deno.test("the download of a past file never returns the chunk of another file", async () => {
  await using world = await openWorld("encrypted");
  const { source, provider } = world;
  const size = Math.max(LIMITS.pastPreviewBytesMax, 4 << 20) + 1;
  await source.must("PUT", "/photos/private", "secret".padEnd(4 << 20));
  await source.settle();
  const [foreign] = await world.list(/versions\/\w+\.0$/);
  await source.must("PUT", "/photos/own", "own".padEnd(size));
  await source.settle();
  // A change of the tags rewrites the history without sending the chunks.
  const tags = "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>";
  await source.must("PUT", "/photos/own?tagging", tags);
  await source.settle();
  await source.must("PUT", "/photos/own", "replaced");
  await source.settle();
  const body = JSON.stringify({ bucket: "photos", path: "own", depth: "file" });
  const { text } = await source.must("POST", "/_zs3/restore/list", body, COMMAND);
  const { stateId } = text.trim().split("\n").flatMap((line) => JSON.parse(line).states ?? [])
    .find((it) => it.size === size);
  const path = `/_zs3/restore/content?bucket=photos&key=own&stateId=${encodeURIComponent(stateId)}`;
  assertEquals((await source.must("GET", path)).bytes.length, size);
  const own = (await world.list(/versions\/\w+\.0$/)).find((key) => key !== foreign);
  await provider.must(
    "PUT",
    `/copy/${own}`,
    (await provider.must("GET", `/copy/${foreign}`)).bytes,
  );
  const reply = await source.send("GET", path);
  assertEquals(reply.status, 400);
  assertMatch(reply.text, /is damaged or missing/);
});

Deno.test("a server on an unfinished mirror reports that until it is accepted", async () => {
  await using temp = await TempDir.make();
  const mirror = `${temp.path}/mirror`;
  const environment = { ZS3_ACCESS_KEY: ADMIN.accessKeyId, ZS3_SECRET_KEY: ADMIN.secretAccessKey };
  const run = (url: string, ...words: string[]) =>
    runInProcess([...words, `--port=${new URL(url).port}`], environment);
  {
    await using old = await startSource({ dataDir: `${temp.path}/data`, buckets: ["photos"] });
    await old.must("PUT", "/photos/large", new Uint8Array(2_000_000));
    await run(old.url, "replication", "add", "--all", `--to=${mirror}`, "--bandwidth=1KiB");
    await until(() => Deno.stat(`${mirror}/photos`).then(Boolean, () => false), "the bucket");
  }
  {
    await using first = await Program.start({ dataDir: mirror, environment });
    const isWarned = () =>
      /photos: its first copy .* not finished/.test(first.stdout + first.stderr);
    await until(isWarned, "the warning in the log");
    await first.stop();
  }
  const words = ["restore", "--all", "--yes", `--from=${mirror}`];
  const restored = await runInProcess([...words, `--data-dir=${temp.path}/new`], environment);
  assertEquals(restored.code, 1, restored.output);
  assertMatch(restored.output.trim(), /\d+ failed\)$/);
  await using server = await startSource({ dataDir: mirror });
  const [problem] = (await server.status()).problems;
  const [, remedy] = /photos.* first copy[^]*: zs3 (replication accept photos \S+)$/.exec(problem);
  assertMatch((await run(server.url, ...remedy.split(" "))).output, /^accepted: .*first copy/);
  assertEquals((await server.status()).problems, []);
});
