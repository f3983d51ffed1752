/** Tests RenameObject on a single server, by looking at the files and at the copies. */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { AwsClient } from "aws4fetch";
import { existsSync, readdirSync } from "node:fs";
import { dirname } from "node:path";
import { bothCopies, openPasts, readPast, settleCopies } from "../../support/copies/past_copies.ts";
import { startProviderMock } from "../../support/copies/provider_mock.ts";
import { createRemoteBucket } from "../../support/copies/remote_targets.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { ADMIN, startSource } from "../../support/copies/whole_server.ts";

const GROUP = Deno.uid() === 0 ? 4321 : null;
const VERSIONED = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";

async function openWorld(isServed: boolean, flagsFor = (_path: string) => [], names?: string[]) {
  const stack = new AsyncDisposableStack();
  const { path } = stack.use(await TempDir.make());
  const root = isServed ? `${path}/folder` : `${path}/data/home`;
  Deno.mkdirSync(root, { recursive: true });
  Deno.chmodSync(root, 0o755);
  const buckets = names ?? [isServed ? `home:dir=${root}` : "home"];
  const running = stack.use(new AsyncDisposableStack());
  const server = running.use(
    await startSource({ dataDir: `${path}/data`, buckets, flags: flagsFor(path) }),
  );
  const client = new AwsClient({ ...ADMIN, service: "s3", retries: 0 });
  const modeOf = (name: string) => (Deno.lstatSync(`${root}/${name}`).mode & 0o7777).toString(8);
  return {
    ...server,
    path,
    root,
    modeOf,
    write(name: string, text = name) {
      Deno.mkdirSync(dirname(`${root}/${name}`), { recursive: true });
      Deno.writeTextFileSync(`${root}/${name}`, text);
      Deno.chmodSync(`${root}/${name}`, 0o644);
      Deno.utimeSync(`${root}/${name}`, 1e9, 1e9);
    },
    async rename(from: string, to: string, more = {}) {
      const headers = { "x-amz-rename-source": `/home/${from}`, ...more };
      const url = `${server.url}/home/${to}?renameObject`;
      const response = await client.fetch(url, { method: "PUT", headers });
      await response.body?.cancel();
      return response.status;
    },
    keys: async (query = "") =>
      [...(await server.must("GET", `/home${query}`)).text.matchAll(/<Key>(.*?)</g)]
        .map(([, key]) => key),
    stop: () => running.disposeAsync(),
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

function describeTree(folder: string, withFolderTimes: boolean) {
  return ["", ...readdirSync(folder, { recursive: true }).sort()].map((name) => {
    const { mode, gid, ino, mtime, isDirectory } = Deno.lstatSync(`${folder}/${name}`);
    return { name, mode, gid, ino, mtime: isDirectory && !withFolderTimes ? null : mtime };
  });
}

for (const isServed of [true, false]) {
  const place = isServed ? "a served folder" : "an ordinary bucket";
  Deno.test(`renames in ${place}`, async (t) => {
    await using world = await openWorld(isServed);
    const { root, write, rename, keys, must, modeOf } = world;

    await t.step("a folder keeps its modes, groups, dates, inodes and metadata", async () => {
      write("old/shared/plan");
      Deno.mkdirSync(`${root}/old/empty`, { mode: 0o750 });
      Deno.symlinkSync("shared/plan", `${root}/old/link`);
      Deno.symlinkSync("nowhere", `${root}/old/dangling`);
      Deno.chownSync(`${root}/old/shared`, null, GROUP);
      Deno.chmodSync(`${root}/old/shared`, 0o2770);
      Deno.chmodSync(`${root}/old`, 0o700);
      const headers = { "x-amz-meta-by": "Ann", "x-amz-server-side-encryption": "AES256" };
      await must("PUT", "/home/old/letter", "dear", { ...headers, "x-amz-tagging": "a=b" });
      await until(() => existsSync(`${root}/old/letter`), "the file");
      const read = async (key: string) => {
        const { headers, text } = await must("GET", `/home/${key}`);
        const names = ["etag", "last-modified", "x-amz-meta-by", "x-amz-tagging-count"];
        return [text, ...names.map((name) => headers.get(name))];
      };
      const readAll = (folder: string) =>
        Promise.all(["letter", "link", "shared/plan"].map((name) => read(`${folder}/${name}`)));
      const objects = await readAll("old");
      const tree = describeTree(`${root}/old`, isServed);
      assertEquals(await rename("old/", "new/"), 200);
      assertEquals(await keys(), ["new/letter", "new/link", "new/shared/plan"]);
      assertEquals(describeTree(`${root}/new`, isServed), tree);
      assertEquals(await readAll("new"), objects);
      assert(!existsSync(`${root}/old`));
    });

    await t.step("what leaves a private folder stays private", async () => {
      for (const name of ["new/a", "new/b", "new/sub/c", "safe/d"]) write(name);
      Deno.chmodSync(`${root}/safe`, 0o700);
      const { ino } = Deno.lstatSync(`${root}/new/a`);
      for (const [from, to] of [["new/a", "a"], ["new/b", "safe/b"], ["new/sub/", "open/sub/"]]) {
        assertEquals(await rename(from, to), 200);
      }
      assertEquals(["a", "safe/b", "open/sub"].map(modeOf), ["600", "644", "700"]);
      assertEquals(Deno.lstatSync(`${root}/a`).ino, ino);
    });

    await t.step("a merge replaces nothing, and finally removes the old folder", async () => {
      for (const name of ["x/both", "x/sub/own", "y/both", "y/sub/other"]) write(name);
      Deno.mkdirSync(`${root}/x/empty`);
      Deno.chmodSync(`${root}/x`, 0o700);
      Deno.chmodSync(`${root}/y`, 0o755);
      assertEquals([await rename("x/", "y/"), await rename("x/both", "y/both")], [412, 412]);
      assertEquals(await keys("?prefix=x"), ["x/both"]);
      assertEquals((await must("GET", "/home/y/both")).text, "y/both");
      assertEquals(["y/sub/own", "y/empty", "y/sub/other"].map(modeOf), ["600", "700", "644"]);
      assertEquals([await rename("x/both", "y/second"), await rename("x/", "y/")], [200, 200]);
      assert(!existsSync(`${root}/x`));
    });

    await t.step("a merge leaves a name that is not UTF-8, and moves the rest", async () => {
      for (const name of ["latin/own", "merged/other"]) write(name);
      const script = `: >"$1/latin/$(printf 'caf\\351')"`;
      assert(new Deno.Command("sh", { args: ["-c", script, "sh", root] }).outputSync().success);
      assertEquals(await rename("latin/", "merged/"), 200);
      assertEquals(await keys("?prefix=merged"), ["merged/other", "merged/own"]);
      assertEquals([...Deno.readDirSync(`${root}/latin`)].length, 1);
      Deno.removeSync(`${root}/latin`, { recursive: true });
    });

    await t.step("If-Match replaces the named object in one step", async () => {
      const put = async (key: string) => {
        const { headers } = await must("PUT", "/home/upload", key, { "x-amz-meta-by": key });
        assertEquals(await rename("upload", key), 200); // The file is now complete.
        return headers.get("etag");
      };
      await put("r/one");
      const etag = await put("r/two");
      Deno.chmodSync(`${root}/r/one`, 0o600);
      Deno.utimeSync(`${root}/r/one`, 1e9, 1e9);
      Deno.symlinkSync("two", `${root}/r/link`);
      Deno.linkSync(`${root}/r/two`, `${root}/r/twin`);
      const { ino } = Deno.lstatSync(`${root}/r/one`);
      const attempts = [
        ["r/one", "r/two", 412, { "if-match": '"other"' }],
        ["r/one", "r/two", 412, { "if-match": etag, "if-none-match": "*" }],
        ["r/one", "r/none", 404, { "if-match": "*" }],
        ["r/link", "r/two", 501, { "if-match": etag }],
        ["r/twin", "r/two", 501, { "if-match": etag }],
        ["r/", "y/", 400, { "if-match": "*" }],
        ["r/one", "r/two", 200, { "if-match": etag }],
      ];
      for (const [from, to, status, headers] of attempts) {
        assertEquals(await rename(from, to, headers), status, `${from} to ${to}`);
      }
      const { text, headers } = await must("GET", "/home/r/two");
      assertEquals(
        [text, headers.get("x-amz-meta-by"), modeOf("r/two"), Deno.lstatSync(`${root}/r/two`).ino],
        ["r/one", "r/one", "600", ino],
      );
      for (const name of ["r/three", "r/four"]) write(name, "a duplicate with the same date");
      assertEquals(await rename("r/three", "r/four", { "if-match": "*" }), 200);
      assertEquals(await keys("?prefix=r/"), ["r/four", "r/link", "r/twin", "r/two"]);
    });

    await t.step("a write that races with a rename is never lost", async () => {
      const names = Array.from({ length: 20 }, (_, at) => `race/${at}`);
      await must("PUT", "/home/race/first", "race/first");
      const renaming = rename("race/", "raced/");
      await Promise.all(names.map((name) => must("PUT", `/home/${name}`, name)));
      assert([200, 412].includes(await renaming));
      const found = await keys("?prefix=race");
      const texts = found.map(async (key) => (await must("GET", `/home/${key}`)).text);
      assertEquals((await Promise.all(texts)).sort(), [...names, "race/first"].sort());
    });

    await t.step("a bad request changes nothing", async () => {
      Deno.symlinkSync("../a", `${root}/y/up`);
      Deno.symlinkSync(world.path, `${root}/outside`);
      const before = await keys();
      const refused = [
        ["y/", "y/inner/", 400],
        ["y/", "file", 400],
        ["a", "a", 400],
        ["y/", "deeper/y/", 501], // This would break the link.
        ["new/", `${"long/".repeat(204)}`, 400],
        ["nothing", "b", 404],
        ["nothing/", "b/", 404],
        ["outside/", "b/", 404],
        ["a", "outside/a", 501],
        ["a", "b", 501, { "x-amz-server-side-encryption": "AES256" }],
        ["a", "b", 501, { "x-amz-object-lock-legal-hold": "ON" }],
        ["a", "b", 412, { "x-amz-rename-source-if-match": '"other"' }],
        ["a", "b", 400, { "x-amz-rename-source": "/other/a" }],
      ];
      for (const [from, to, status, headers] of refused) {
        assertEquals(await rename(from, to, headers), status, `${from} to ${to}`);
      }
      assertEquals(await keys(), before);
    });

    await t.step("a Deny for one key refuses the whole folder", async () => {
      const denied = [["Get", "y/sub/own"], ["Delete", "y/sub/own"], ["Put", "z/sub/own"]];
      for (const [verb, key] of denied) {
        const Action = `s3:${verb}Object`;
        const Resource = `arn:aws:s3:::home/${key}`;
        const Statement = [{ Effect: "Deny", Principal: "*", Action, Resource }];
        await must("PUT", "/home?policy", JSON.stringify({ Version: "2012-10-17", Statement }));
        assertEquals(await rename("y/", "z/"), 403, verb);
        assert(!existsSync(`${root}/z`));
      }
    });
  });
}

Deno.test("a user who is limited to one prefix renames folders only within it", async () => {
  await using world = await openWorld(false);
  const { must, write, keys } = world;
  for (const name of ["ann/old/a", "bob/old/b"]) write(name);
  const Action = ["Get", "Put", "Delete"].map((verb) => `s3:${verb}Object`);
  const Statement = [{
    Effect: "Allow",
    Principal: "*",
    Action,
    Resource: "arn:aws:s3:::home/ann/*",
  }];
  await must("PUT", "/home?policy", JSON.stringify({ Version: "2012-10-17", Statement }));
  const renames = [["bob/old/", "ann/x/", 403], ["ann/old/", "bob/x/", 403], [
    "ann/old/",
    "ann/x/",
    200,
  ]];
  for (const [from, to, status] of renames) {
    const headers = { "x-amz-rename-source": `home/${from}` };
    const response = await fetch(`${world.url}/home/${to}?renameObject`, {
      method: "PUT",
      headers,
    });
    assertEquals(response.status, status, await response.text());
  }
  assertEquals(await keys(), ["ann/x/a", "bob/old/b"]);
});

Deno.test("policy conditions see the renamed object, and not the request's headers", async () => {
  await using world = await openWorld(false);
  const { must, rename, keys } = world;
  const deny = (folder: string, Condition: object) => {
    const Resource = `arn:aws:s3:::home/${folder}/*`;
    return { Effect: "Deny", Principal: "*", Action: "s3:PutObject", Resource, Condition };
  };
  const Statement = [
    deny("sealed", { Null: { "s3:x-amz-server-side-encryption": "true" } }),
    deny("public", { StringLike: { "s3:x-amz-copy-source": "home/secret/*" } }),
  ];
  const encrypted = { "x-amz-server-side-encryption": "AES256" };
  await must("PUT", "/home?policy", JSON.stringify({ Version: "2012-10-17", Statement }));
  await must("PUT", "/home/secret/plain", "a");
  await must("PUT", "/home/encrypted", "a", encrypted);
  const statuses = [
    await rename("secret/plain", "sealed/a", encrypted),
    await rename("secret/", "public/x/"),
    await rename("encrypted", "sealed/b", encrypted),
    // The console sends no encryption header.
    await rename("secret/plain", "sealed/a"),
    await rename("secret/", "sealed/x/"),
    await rename("sealed/b", "sealed/old/b"),
    await rename("sealed/old/", "sealed/new/"),
  ];
  assertEquals(statuses, [403, 403, 200, 403, 403, 200, 200]);
  assertEquals(await keys(), ["sealed/new/b", "secret/plain"]);
});

Deno.test("each object of a folder gets its own budget for evaluating policies", async () => {
  await using world = await openWorld(false);
  const name = "a".repeat(200);
  for (let at = 0; at < 100; at++) world.write(`old/${name}${at}`);
  // Each pattern costs about 10,000 steps for each key.
  const Resource = [1, 2, 3, 4].map((at) => `arn:aws:s3:::home/*${"?".repeat(100)}b${at}`);
  const Statement = [{ Effect: "Deny", Principal: "*", Action: "s3:*", Resource }];
  await world.must("PUT", "/home?policy", JSON.stringify({ Version: "2012-10-17", Statement }));
  assertEquals(await world.rename("old/", "new/"), 200);
});

Deno.test("a rename respects versions, locks and quotas", async () => {
  await using world = await openWorld(false);
  const { must, send, rename, keys } = world;
  const setQuota = (bytes: number) =>
    must("PUT", "/home?quota", `<Quota><StorageQuota>${bytes}</StorageQuota></Quota>`);
  await setQuota(150);
  await must("PUT", "/home/first/a", "1".repeat(100));
  assertEquals(await rename("first/", "old/"), 200);
  assertEquals((await send("PUT", "/home/more", "x".repeat(100))).status, 400);
  await must("PUT", "/home?versioning", VERSIONED);
  const versionId = (await must("PUT", "/home/old/b", "b")).headers.get("x-amz-version-id");
  await must("PUT", "/home/old/b", "newer");
  assertEquals(await rename("old/", "new/"), 200);
  assertEquals(await keys(), ["new/a", "new/b"]);
  assertEquals((await must("GET", `/home/old/b?versionId=${versionId}`)).text, "b");
  assertEquals((await must("GET", "/home/new/a")).text.length, 100);
  assertEquals((await must("GET", "/home?versions")).text.match(/<DeleteMarker>/g).length, 2);
  assertEquals(await rename("new/a", "new/b", { "if-match": "*" }), 501);
  // This key has changed since the object was written, so the old key would retain a copy.
  await must("PUT", "/home/used", "x");
  await must("DELETE", "/home/used");
  assertEquals(await rename("new/b", "used"), 501);
  assertEquals(await keys(), ["new/a", "new/b"]);
  const lock = "<ObjectLockEnabled>Enabled</ObjectLockEnabled>";
  await must(
    "PUT",
    "/home?object-lock",
    `<ObjectLockConfiguration>${lock}</ObjectLockConfiguration>`,
  );
  await must("PUT", "/home/new/b?legal-hold", "<LegalHold><Status>ON</Status></LegalHold>");
  assertEquals(await rename("new/", "newer/"), 501);
  assertEquals(await keys(), ["new/a", "new/b"]);
});

Deno.test("no noncurrent version shares the file of a renamed object", async () => {
  await using world = await openWorld(false);
  const { must, send, rename, root } = world;
  await must("PUT", "/home?versioning", VERSIONED);
  const put = async (key: string, text: string) =>
    (await must("PUT", `/home/${key}`, text)).headers.get("x-amz-version-id");
  const draft = await put("old/a", "draft");
  const moved = await put("old/a", "final");
  // A version that becomes current again retains its link in `.versions`.
  await put("old/promoted", "first");
  await must("DELETE", `/home/old/promoted?versionId=${await put("old/promoted", "second")}`);
  assertEquals(await rename("old/", "new/"), 200);
  await until(
    () => ["a", "promoted"].every((name) => Deno.statSync(`${root}/new/${name}`).nlink === 1),
    "files with one name",
  );
  Deno.writeTextFileSync(`${root}/new/a`, " edit", { append: true });
  assertEquals((await must("GET", "/home/new/a")).text, "final edit");
  assertEquals((await must("GET", `/home/old/a?versionId=${draft}`)).text, "draft");
  assertEquals((await send("GET", `/home/old/a?versionId=${moved}`)).status, 404);
});

Deno.test("a user who may not delete a version must copy it instead", async () => {
  await using world = await openWorld(false);
  const { must, rename, keys } = world;
  await must("PUT", "/home/old/a", "a");
  const Action = "s3:DeleteObjectVersion";
  const Resource = "arn:aws:s3:::home/*/a";
  const Statement = [{ Effect: "Deny", Principal: "*", Action, Resource }];
  await must("PUT", "/home?policy", JSON.stringify({ Version: "2012-10-17", Statement }));
  assertEquals(await rename("old/", "new/"), 200);
  await must("PUT", "/home?versioning", VERSIONED);
  assertEquals([await rename("new/", "newer/"), await keys()], [501, ["new/a"]]);
});

Deno.test("a user who may not set an object's ACL must copy it instead", async () => {
  await using world = await openWorld(false);
  const { must, rename, keys } = world;
  await must("PUT", "/home/a", "a", { "x-amz-acl": "public-read" });
  const Action = "s3:PutObjectAcl";
  const Resource = "arn:aws:s3:::home/*";
  const Statement = [{ Effect: "Deny", Principal: "*", Action, Resource }];
  await must("PUT", "/home?policy", JSON.stringify({ Version: "2012-10-17", Statement }));
  assertEquals([await rename("a", "b"), await keys()], [501, ["a"]]);
});

Deno.test("a multipart copy of a private file is private", async () => {
  await using world = await openWorld(true, () => ["--threads=2"]);
  const { must, write, root, modeOf } = world;
  for (const name of ["secret", "open"]) write(name);
  Deno.chmodSync(`${root}/secret`, 0o600);
  const [, id] = /<UploadId>(.*?)</.exec((await must("POST", "/home/open?uploads")).text);
  const path = `/home/open?uploadId=${id}`;
  const source = { "x-amz-copy-source": "home/secret" };
  const [etag] = /<ETag>.*<.ETag>/.exec(
    (await must("PUT", `${path}&partNumber=1`, "", source)).text,
  );
  const part = `<Part><PartNumber>1</PartNumber>${etag}</Part>`;
  await must("POST", path, `<CompleteMultipartUpload>${part}</CompleteMultipartUpload>`);
  assertEquals([Deno.readTextFileSync(`${root}/open`), modeOf("open")], ["secret", "600"]);
});

for (const isVersioned of [false, true]) {
  Deno.test(`the copies treat a rename as a move, with versioning ${isVersioned}`, async () => {
    await using target = await startProviderMock();
    await createRemoteBucket(target.direct, "copy");
    const flagsFor = (path: string) => [`--replicate=${bothCopies(target, `${path}/mirror`)}`];
    await using world = await openWorld(!isVersioned, flagsFor);
    const names = Array.from({ length: 32 }, (_, at) => String(at));
    if (isVersioned) await world.must("PUT", "/home?versioning", VERSIONED);
    for (const name of names) await world.must("PUT", `/home/old/${name}`, name.padEnd(70_000));
    const beforeMs = await settleCopies(world);
    const inodeOf = (key: string) => Deno.statSync(`${world.path}/mirror/home/${key}`).ino;
    const inode = inodeOf("old/0");
    target.requests.length = 0;
    assertEquals(await world.rename("old/", "new/"), 200);
    const afterMs = await settleCopies(world);
    const puts = target.requests.filter((it) => it.method === "PUT" && /^home\/new\//.test(it.key));
    assertEquals(puts.map((it) => "x-amz-copy-source" in it.headers), names.map(() => true));
    assertEquals(inodeOf("new/0"), inode);
    assert(!JSON.stringify(await world.status()).includes("unusually large"));
    assertMatch((await world.replication(target, "verify", "--all")).output, /no problems/);
    await world.stop();
    const stateOf = (folder: string) => Object.fromEntries(names.map((it) => [folder + it, it]));
    for await (const past of openPasts(target, `${world.path}/mirror`, "home")) {
      assertEquals(await readPast(past, "", beforeMs), stateOf("old/"));
      assertEquals(await readPast(past, "", afterMs), stateOf("new/"));
    }
  });
}

Deno.test("a copy without a past drops the old names", async () => {
  await using target = await startProviderMock();
  await createRemoteBucket(target.direct, "copy");
  await using world = await openWorld(false);
  await world.must("PUT", "/home/old/a", "a");
  await world.replication(target, "add", "home", `--to=${target.url}/copy`, "--deletions");
  const hasSeen = (method: string, key: string) =>
    until(() => target.requests.some((it) => it.method === method && it.key === key), key);
  await hasSeen("PUT", "old/a");
  assertEquals(await world.rename("old/", "new/"), 200);
  await Promise.all([hasSeen("PUT", "new/a"), hasSeen("DELETE", "old/a")]);
  await world.must("PUT", "/home/b", "b");
  await hasSeen("PUT", "b");
  Deno.utimeSync(`${world.root}/new/a`, 1e9, 1e9); // Equal times would prevent the rename.
  target.requests.length = 0;
  assertEquals(await world.rename("b", "new/a", { "if-match": "*" }), 200);
  await Promise.all([hasSeen("PUT", "new/a"), hasSeen("DELETE", "b")]);
  assert(!target.requests.some((it) => it.method === "DELETE" && it.key === "new/a"));
});

Deno.test("workers pass a rename on, and no longer serve the old name", async () => {
  await using world = await openWorld(false, () => ["--threads=2"]);
  const read = (key: string) =>
    Promise.all(Array.from({ length: 8 }, () => world.send("GET", `/home/${key}`)));
  await world.must("PUT", "/home/0/a", "a");
  for (let at = 0; at < 4; at++) {
    assertEquals(new Set((await read(`${at}/a`)).map(({ text }) => text)), new Set(["a"]));
    assertEquals(await world.rename(`${at}/`, `${at + 1}/`), 200);
    assertEquals(new Set((await read(`${at}/a`)).map(({ status }) => status)), new Set([404]));
  }
});

Deno.test("a cluster tells the client to copy and delete", async () => {
  await using world = await openWorld(true, () => ["--distributed", "--discovery=off"], ["home"]);
  await world.must("PUT", "/home/a", "a");
  assertEquals([await world.rename("a", "b"), await world.keys()], [501, ["a"]]);
});
