/** Tests what a served folder owes to the owner who has put files into it. */

import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { globSync, mkdirSync, readFileSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { untilCopied } from "../../support/copies/until_copied.ts";
import { ADMIN, startSource } from "../../support/copies/whole_server.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
const TAKEN = new Date("2019-07-14T20:20:30Z");

/** Serves a versioned folder. */
async function open() {
  const temp = await TempDir.make();
  const folder = `${temp.path}/home`;
  mkdirSync(folder);
  const server = await startSource({
    dataDir: `${temp.path}/data`,
    buckets: [`home:dir=${folder}`],
  });
  await server.must("PUT", "/home?versioning", VERSIONING);
  const environment = { ZS3_ACCESS_KEY: ADMIN.accessKeyId, ZS3_SECRET_KEY: ADMIN.secretAccessKey };
  return {
    ...server,
    folder,
    /** Writes a file with an old date, as `cp -p` does. */
    put(key: string, text = key): void {
      mkdirSync(dirname(`${folder}/${key}`), { recursive: true });
      writeFileSync(`${folder}/${key}`, text);
      utimesSync(`${folder}/${key}`, TAKEN, TAKEN);
    },
    read: (key: string) => readFileSync(`${folder}/${key}`, "utf8"),
    list: () =>
      globSync("**", { cwd: folder }).filter((it) => !/^(\.|%~tmp|%~versions)/.test(it)).sort(),
    async restore(...words: string[]): Promise<void> {
      const port = `--port=${new URL(server.url).port}`;
      const { code, output } = await runInProcess(
        ["restore", ...words, "--yes", port],
        environment,
      );
      assertEquals(code, 0, output);
    },
    async [Symbol.asyncDispose]() {
      await server[Symbol.asyncDispose]();
      await temp[Symbol.asyncDispose]();
    },
  };
}

/** Returns a time that is well apart from the changes before and after it. */
async function takeTime(): Promise<string> {
  const atMs = Date.now() + 30;
  await until(() => Date.now() > atMs + 30);
  return new Date(atMs).toISOString();
}

for (const isListed of [false, true]) {
  Deno.test(`a restore returns files that were ${isListed ? "listed" : "met"} after its time`, async () => {
    await using it = await open();
    const keys = ["2019/a", "2019/july/b", "2020/c"];
    keys.forEach((key) => it.put(key));
    const before = it.list();
    const at = await takeTime();
    writeFileSync(`${it.folder}/2020/later`, "later");
    if (isListed) await it.must("GET", "/home?list-type=2");
    for (const key of [...keys, "2020/later"]) await it.must("DELETE", `/home/${key}`);
    await it.restore("home", `--at=${at}`);
    assertEquals(it.list(), before);
    assertEquals(keys.map(it.read), keys);
  });
}

Deno.test("a file that is moved in with its folder comes after the key's earlier version", async () => {
  await using it = await open();
  it.put("../new/a", "moved in");
  await it.must("PUT", "/home/trip/a", "uploaded");
  const at = await takeTime();
  await it.must("DELETE", "/home/trip/a");
  rmSync(`${it.folder}/trip`, { recursive: true, force: true });
  Deno.renameSync(`${it.folder}/../new`, `${it.folder}/trip`);
  assertEquals((await it.must("GET", "/home/trip/a")).text, "moved in");
  await it.restore("home", `--at=${at}`);
  assertEquals(it.read("trip/a"), "uploaded");
});

for (const hasMirror of [false, true]) {
  Deno.test(`a restore undoes the swap of a folder ${hasMirror ? "with" : "without"} a mirror`, async () => {
    await using it = await open();
    if (hasMirror) await it.replication({}, "add", "home", `--to=${it.folder}-mirror`, "--keep=9d");
    for (const text of ["good", "good"]) await it.must("PUT", "/home/site/a", text);
    if (hasMirror) await untilCopied(it);
    for (const name of "ab") it.put(`../stage/${name}`, "bad");
    const at = await takeTime();
    Deno.renameSync(`${it.folder}/site`, `${it.folder}/../old`);
    Deno.renameSync(`${it.folder}/../stage`, `${it.folder}/site`);
    await it.must("GET", "/home?list-type=2");
    if (hasMirror) await untilCopied(it);
    await it.restore("home", `--at=${at}`, ...hasMirror ? ["--delete"] : []);
    assertEquals(it.read("site/a"), "good");
    assertEquals(it.list().includes("site/b"), !hasMirror);
  });
}

Deno.test("no client's write renames the owner's file", async () => {
  await using it = await open();
  await it.must("PUT", "/home/notes/old", "old");
  const { headers } = await it.must("DELETE", "/home/notes/old");
  await it.must("PUT", "/home/drafts/a", "a");
  it.put("notes");
  const { text } = await it.must("POST", "/home/notes/film?uploads");
  const uploadId = /<UploadId>(.*)<\/UploadId>/.exec(text)[1];
  const writes = [
    ["PUT", "/home/notes/today.txt", "today"],
    ["PUT", "/home/notes/deep/er.txt", new Uint8Array(100_000)],
    ["PUT", "/home/notes/", ""],
    ["PUT", "/home/notes/a", undefined, { "x-amz-copy-source": "home/drafts/a" }],
    ["PUT", `/home/notes/film?partNumber=1&uploadId=${uploadId}`, "part"],
    ["PUT", "/home/notes/?renameObject", undefined, { "x-amz-rename-source": "home/drafts/" }],
    ["PUT", "/home/notes/a?renameObject", undefined, { "x-amz-rename-source": "home/drafts/a" }],
    ["DELETE", `/home/notes/old?versionId=${headers.get("x-amz-version-id")}`],
  ];
  for (const isKnown of [false, true]) {
    if (isKnown) await it.must("GET", "/home/notes");
    for (const write of writes) {
      const { status, text } = await it.send(...write);
      assertEquals(status, 409, `${write[1]}: ${text}`);
      assertMatch(text, /ObjectParentIsFile.*The name notes is taken/);
    }
  }
  assertEquals(it.list(), ["drafts", "drafts/a", "notes"]);
});

Deno.test("an uploaded file gives way to a folder, until the owner edits it", async () => {
  await using it = await open();
  for (const key of ["a", "a/b", "a/c", "edited"]) await it.must("PUT", `/home/${key}`, key);
  assertEquals((await it.must("GET", "/home/a")).text, "a");
  it.put("edited", "by the owner");
  assertEquals((await it.send("PUT", "/home/edited/b", "b")).status, 409);
  assertEquals(it.list(), ["%~=a", "a", "a/b", "a/c", "edited"]);
});

Deno.test("a renamed file keeps its name, as if its owner had moved it", async () => {
  await using it = await open();
  await it.must("PUT", "/home/draft", "text");
  await it.must("PUT", "/home/notes?renameObject", undefined, {
    "x-amz-rename-source": "home/draft",
  });
  assertEquals((await it.send("PUT", "/home/notes/today", "today")).status, 409);
  assertEquals(it.list(), ["notes"]);
});

Deno.test("a restore returns a key below the name of the owner's file", async () => {
  await using it = await open();
  await it.must("PUT", "/home/notes/old", "old");
  const at = await takeTime();
  await it.must("DELETE", "/home/notes/old");
  it.put("notes");
  await it.restore("home", `--at=${at}`);
  assertEquals((await it.must("GET", "/home/notes/old")).text, "old");
  assertEquals((await it.must("GET", "/home/notes")).text, "notes");
});

Deno.test("the listing of a versioned folder has a photo's date", async () => {
  await using it = await open();
  await it.must("PUT", "/home/a.jpg", "photo", { "x-zs3-file-time": `${TAKEN.getTime() / 1000}` });
  const { text } = await it.must("GET", "/home?list-type=2&x-zs3-file-time=true");
  assertStringIncludes(text, `<FileTime>${TAKEN.toISOString()}</FileTime>`);
});
