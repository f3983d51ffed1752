/**
 * Imports an erasure-coded MinIO with release 0.3.0, which scrambled multipart objects whose
 * metadata CopyObject had changed. Then finds and repairs them, with and without MinIO's drives.
 */

import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { fileURLToPath } from "node:url";
import { patternBytes, sha256 } from "../support/bytes.ts";
import { findMinio, startMinio } from "../support/services/other_servers.ts";
import { Program, runProgram } from "../support/programs/program.ts";
import { findRelease } from "../support/releases/releases.ts";
import { TempDir } from "../support/temp_dir.ts";
import { putParts, send, setVersioning } from "./minio_data_set.ts";

const SCRIPT = fileURLToPath(new URL("../../scripts/repair_minio_import.ts", import.meta.url));
const minio = findMinio();
const release = await findRelease("0.3.0");
const ignore = !minio || !release;
/** On four drives, the first four names give each order of shards. Only `b` needs no reordering. */
const PATHS = ["/data/a", "/data/b", "/data/d", "/data/g", "/history/twice"];

async function runScript(script: string, ...words: string[]) {
  const args = ["run", "-A", "--no-check", script, ...words];
  const { code, stdout, stderr } = await new Deno.Command(Deno.execPath(), { args }).output();
  return { code, text: [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes)).join("") };
}

async function readAll(url: string, paths = PATHS) {
  const answers = {};
  for (const path of paths) {
    const { bytes, headers } = await send(url, "GET", path);
    const names = ["etag", "last-modified", "x-amz-version-id", "x-amz-meta-changed"];
    answers[path] = [sha256(bytes), ...names.map((name) => headers.get(name))];
  }
  return answers;
}

Deno.test("objects that 0.3.0 scrambled are found and repaired", { ignore }, async ({ step }) => {
  await using temp = await TempDir.make();
  const drives = [1, 2, 3, 4].map((number) => `${temp.path}/drive${number}`);
  const from = `--from=${drives}`;
  const copy = (url, path, source = path) =>
    send(url, "PUT", path, {
      headers: {
        "x-amz-copy-source": source,
        "x-amz-metadata-directive": "REPLACE",
        "x-amz-meta-changed": "yes",
      },
    });
  let expected, noncurrent;
  {
    await using server = await startMinio(minio, { drives });
    const { url } = server;
    for (const bucket of ["/data", "/history"]) await send(url, "PUT", bucket);
    await setVersioning(url, "history", "Enabled");
    await send(url, "PUT", "/data/deleted", { body: "deleted later" });
    for (const [index, path] of PATHS.entries()) {
      // An odd length costs the scrambled copy one byte of a shard.
      await putParts(url, path, {}, patternBytes(70_001, index + 3), 5 * 1024 * 1024);
      if (path.startsWith("/data/")) await copy(url, path);
    }
    // In a versioned bucket, a copy shares the shards only if it names the source's version.
    const versionPath = ({ headers }) =>
      `/history/twice?versionId=${headers.get("x-amz-version-id")}`;
    const first = versionPath(await send(url, "HEAD", "/history/twice"));
    noncurrent = versionPath(await copy(url, "/history/twice", first));
    await copy(url, "/history/twice", first);
    expected = await readAll(url);
  }

  const old = `${temp.path}/old`;
  assertStringIncludes(
    (await runScript(release, "import", from, `--data-dir=${old}`)).text,
    "no problems",
  );
  const serve = (dataDir) => Program.start({ dataDir, flags: ["--console-port=off"] });
  let scrambled;
  {
    await using zs3 = await serve(old);
    const actual = await readAll(zs3.url);
    scrambled = PATHS.filter((path) => actual[path][0] !== expected[path][0]);
    assertEquals(scrambled, PATHS.toSpliced(1, 1));
    await send(zs3.url, "DELETE", "/data/deleted");
    await zs3.stop();
  }

  await step("check names exactly the scrambled objects", async () => {
    const { stdout } = await runProgram(["check", `--data-dir=${old}`]);
    const named = stdout.split("\n").filter((line) => line.includes("an earlier release imported"));
    assertEquals(
      PATHS.filter((path) => named.some((line) => line.includes(path.slice(1)))),
      scrambled,
    );
    assert(!stdout.includes("no problems"), stdout);
  });

  for (const [name, flag] of [["MinIO's drives", from], ["the stored bytes", "--erasure=2+2"]]) {
    await step(`the repair from ${name} changes nothing else`, async () => {
      await using own = await TempDir.make();
      await new Deno.Command("cp", { args: ["-aT", old, own.path] }).output();
      const saved = `${temp.path}/saved${flag.length}`;
      const flags = [`--data-dir=${own.path}`, flag, `--save-to=${saved}`];
      const { code, text } = await runScript(SCRIPT, ...flags);
      const [hash, etag] = expected["/history/twice"];
      const file = `${saved}/${JSON.parse(etag)}`;
      assertStringIncludes(
        text,
        `a noncurrent version cannot be replaced: its content is in ${file}`,
      );
      assertEquals(sha256(await Deno.readFile(file)), hash);
      assertStringIncludes(text, "4 objects: 1 problem (4 verified, 0 not verified, 0 left out, 1");
      assertEquals(code, 1);
      {
        await using zs3 = await serve(own.path);
        assertEquals(await readAll(zs3.url), expected);
        assertEquals((await send(zs3.url, "GET", "/data/deleted")).status, 404);
        await send(zs3.url, "DELETE", noncurrent);
        await zs3.stop();
      }
      const { stdout } = await runProgram(["check", `--data-dir=${own.path}`]);
      assertStringIncludes(stdout, "no problems");
    });
  }

  await step("a wrong erasure code replaces nothing", async () => {
    const { code, text } = await runScript(SCRIPT, `--data-dir=${old}`, "--erasure=1+1");
    assertEquals(code, 1);
    assertStringIncludes(
      text,
      "0 objects: 5 problems (0 verified, 0 not verified, 5 left out",
    );
  });

  await step("a new import verifies every object", async () => {
    const { stdout } = await runProgram(["import", from, `--data-dir=${temp.path}/new`]);
    assertStringIncludes(stdout, "no problems");
    for (const path of PATHS) {
      assertEquals(sha256(await Deno.readFile(`${temp.path}/new${path}`)), expected[path][0]);
    }
  });
});
