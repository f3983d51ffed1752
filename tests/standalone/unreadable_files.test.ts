// Tags: slow

/** Entries that the server's user cannot read or serve are named, and never hide other entries. */

import {
  assert,
  assertEquals,
  assertMatch,
  assertRejects,
  assertStringIncludes,
} from "@std/assert";
import { DeleteObjectCommand } from "@aws-sdk/client-s3";
import { openFileStore } from "../../src/standalone/file_store.ts";
import minioFiles from "../cli/import/minio/fs_data_dir.json" with { type: "json" };
import { writeFiles } from "../cli/import/minio/support.ts";
import { BUCKET, createBucket, md5Of, put } from "../contract/object_store/support.ts";
import { AwsClient } from "../support/clients/aws_client.ts";
import { ChildOutput, killChild } from "../support/programs/child.ts";
import { unpack } from "../support/releases/fixtures.ts";
import { TempDir } from "../support/temp_dir.ts";
import { canRunUnprivileged, unprivilegedCommand } from "../support/programs/unprivileged.ts";

/** The entries that every command must name, relative to the data directory. */
const NAMED = [
  "My Photos",
  "linked",
  ...["secret", "recorded", "closed", "unsearchable", "caf\ufffd.txt", "d\ufffd", "pipe", "loop"]
    .map((name) => `${BUCKET}/${name}`),
];

async function shell(directory: string, script: string): Promise<void> {
  const { success, stderr } = await new Deno.Command("sh", {
    args: ["-ec", script],
    cwd: directory,
  })
    .output();
  assert(success, new TextDecoder().decode(stderr));
}

async function prepare(dataDir: string): Promise<void> {
  Deno.mkdirSync(dataDir);
  {
    await using store = await openFileStore({ dataDir, durability: "relaxed" });
    await createBucket(store, BUCKET);
    for (const key of ["recorded", "closed/known", "z"]) await put(store, key, key);
  }
  await shell(
    dataDir,
    `mkdir 'My Photos' lost+found; ln -s ${BUCKET} linked; cd ${BUCKET}
    mkdir unsearchable lost+found "$(printf 'd\\351')"; mkfifo pipe; ln -s loop loop
    for name in a secret closed/new unsearchable/x "$(printf 'caf\\351.txt')"; do
      printf text > "$name"
    done
    chmod 000 secret recorded closed lost+found ../lost+found; chmod 600 unsearchable`,
  );
}

async function run(...words: string[]): Promise<{ code: number; text: string }> {
  const { code, stdout, stderr } = await unprivilegedCommand(words).output();
  return { code, text: new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr) };
}

function assertNamesAll({ code, text }: { code: number; text: string }): void {
  for (const name of NAMED) assertMatch(text, new RegExp(`${name}(:| is not served)`));
  assert(!text.includes("lost+found"), text);
  assertEquals(code, 1, text);
}

Deno.test("unreadable and unsupported entries", { ignore: !canRunUnprivileged() }, async (t) => {
  await using temp = await TempDir.make();
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(() => shell(temp.path, "chmod -R u+rwX ."));
  const dataDir = `${temp.path}/data`;
  const flag = `--data-dir=${dataDir}`;
  await prepare(dataDir);

  await t.step("check names them", async () => assertNamesAll(await run("check", flag)));

  await t.step("doctor names them", async () => {
    assertNamesAll(await run("doctor", flag, "--host=127.0.0.1", "--port=0"));
  });

  await t.step("backup copies the rest", async () => {
    const to = `${temp.path}/backup`;
    const { code, text } = await run("backup", flag, `--to=${to}`);
    for (const name of NAMED) assertStringIncludes(text, `${name}: not copied`);
    assertEquals([code, Deno.readTextFileSync(`${to}/${BUCKET}/z`)], [1, "z"]);
  });

  await t.step("import copies the rest", async () => {
    const outcome = await run("import", `--from=${dataDir}`, `--data-dir=${temp.path}/node`);
    assertNamesAll(outcome);
    assertStringIncludes(outcome.text, "imported 2 objects");
  });

  const words = [flag, "--host=127.0.0.1", "--port=0", `--buckets=${BUCKET}:public`];
  const server = unprivilegedCommand(words).spawn();
  const output = new ChildOutput(server, /^zs3 ready (\S+)\n/m);
  cleanup.defer(async () => {
    killChild(server);
    await Promise.all([server.status, output.ended]);
  });
  const [, url = ""] = await output.ready;
  const get = async (path: string) => {
    const response = await fetch(`${url}/${BUCKET}${path}`);
    return { status: response.status, text: await response.text() };
  };
  const listKeys = async () =>
    Array.from((await get("")).text.matchAll(/<Key>(.*?)</g), ([, key]) => key);
  const status = () => run("status", "--host=127.0.0.1", `--port=${new URL(url).port}`);

  await t.step("the server serves the rest", async () => {
    assertEquals(await listKeys(), ["a", "closed/known", "recorded", "secret", "z"]);
    assertStringIncludes((await get("?delimiter=/")).text, "<Prefix>closed/</Prefix>");
    assertEquals(await get("/a"), { status: 200, text: "text" });
    for (const key of ["secret", "recorded", "closed/known"]) {
      const { status, text } = await get(`/${key}`);
      assertEquals(status, 403, key);
      assertStringIncludes(text, "not permitted to read the file");
    }
  });

  await t.step("a deletion in an inaccessible directory is refused", async () => {
    using client = new AwsClient({ url, authorityFile: undefined });
    const deletion = new DeleteObjectCommand({ Bucket: BUCKET, Key: "closed/known" });
    await assertRejects(() => client.send(deletion), Error, "not permitted to read the file");
  });

  await t.step("status names them", async () => assertNamesAll(await status()));

  await t.step("a chmod takes effect with the next request", async () => {
    await shell(`${dataDir}/${BUCKET}`, "chmod 700 secret recorded closed unsearchable");
    const keys = ["a", "closed/known", "closed/new", "recorded", "secret", "unsearchable/x", "z"];
    assertEquals(await listKeys(), keys);
    assertMatch((await get("?prefix=secret")).text, new RegExp(md5Of("text")));
    assert(!(await status()).text.includes("cannot be read"));
  });
});

Deno.test("unreadable blocks of a node", { ignore: !canRunUnprivileged() }, async () => {
  await using temp = await TempDir.make();
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(() => shell(temp.path, "chmod -R u+rwX ."));
  const dataDir = `${temp.path}/data`;
  Deno.mkdirSync(dataDir);
  await unpack("node", dataDir);
  await shell(`${dataDir}/.cas`, "chmod 000 ad/* bb");
  const check = await run("check", `--data-dir=${dataDir}`);
  assertMatch(check.text, /^block ad\w+: it cannot be read.*\n\.cas\/bb: it cannot be read/);
  assertMatch(check.text, /checked .*: 2 problems/);
  const backup = await run("backup", `--data-dir=${dataDir}`, `--to=${temp.path}/backup`);
  assertMatch(
    backup.text,
    /^\.cas\/bb: not copied.*\nblock .*: it cannot be read[^]* has \d+ blocks.* 1 left out, 1 failed/,
  );
  assertEquals([check.code, backup.code], [1, 1]);
});

Deno.test("unreadable entries in MinIO's data", { ignore: !canRunUnprivileged() }, async () => {
  await using temp = await TempDir.make();
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(() => shell(temp.path, "chmod -R u+rwX ."));
  await writeFiles(`${temp.path}/minio`, minioFiles);
  const words = ["import", `--from=${temp.path}/minio`, `--data-dir=${temp.path}/data`, "--delete"];
  assertEquals((await run(...words)).code, 0);
  await shell(
    `${temp.path}/minio/photos`,
    `printf text > new; mkdir "$(printf 'd\\351')"; mkfifo pipe; chmod 000 deep`,
  );
  const { code, text } = await run(...words);
  for (const name of ["deep/", "d\ufffd/", "pipe"]) {
    assertStringIncludes(text, `photos/${name}: it `);
  }
  assertMatch(text, /imported 1 object .*: 3 problems/);
  assertEquals([code, Deno.readTextFileSync(`${temp.path}/data/photos/deep/er/k`)], [1, "deep"]);
});
