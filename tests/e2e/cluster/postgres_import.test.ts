/** Tests migration of versions, metadata, settings and users into a PostgreSQL cluster and back. */

import { assertEquals, assertMatch } from "@std/assert";
import { HttpStore } from "../../contract/http_store.ts";
import { flipByte } from "../../support/disks/flip_byte.ts";
import { LocalCluster } from "../../support/cluster/local_cluster.ts";
import { hasPostgres } from "../../support/cluster/postgres.ts";
import { Program, runProgram } from "../../support/programs/program.ts";
import { Scale } from "../../support/cluster/scale.ts";
import { until } from "../../support/until.ts";
import { TempDir } from "../../support/temp_dir.ts";

const KEYS = { accessKey: "minioadmin", secretKey: "minioadmin", region: "us-east-1" };
const META = {
  headers: { "content-type": "a/b" },
  user: { x: "y" },
  tags: { t: "1" },
  acl: "private",
};

const ignore = !hasPostgres();

Deno.test({
  name: "import fills a PostgreSQL cluster, and backup exports it as a standalone data directory",
  ignore,
}, async () => {
  await using scale = await Scale.start(1);
  await using dir = await TempDir.make();
  const from = `${dir.path}/from`;
  const to = `${dir.path}/to`;
  const before = await withStore(from, async (store, program) => {
    await usersOf(program, "add", "ci");
    return await fill(store);
  });
  const run = (...words: string[]) => runWith(scale, words);
  assertMatch(await run("import", `--from=${from}`), /^imported 4 objects .* into 1 bucket:/m);
  assertMatch(
    await run("import", `--from=${from}`),
    /^imported 0 objects .*4 objects already present/m,
  );
  assertEquals(await contentAt(scale.programs[0]), before);
  assertMatch(await usersOf(scale.programs[0], "list"), /^ci /m);
  await run("backup", `--to=${to}`);
  await flipByte(`${to}/kept/a`, 2_999_999);
  assertMatch(await run("backup", `--to=${to}`), /^imported 1 object .*3 objects already present/m);
  assertEquals(await withStore(to, contentOf), before);
});

Deno.test({
  name: "a running peer cluster migrates to PostgreSQL from its data directories, and back",
  ignore,
}, async () => {
  await using cluster = await LocalCluster.start({ nodes: 3 });
  await using scale = await Scale.start(1);
  await using dir = await TempDir.make();
  const single = `${dir.path}/single`;
  const node = `${dir.path}/node`;
  await using store = new HttpStore(cluster.node(1).url, KEYS);
  const before = await fill(store);
  const from = `--from=${cluster.programs.map(({ dataDir }) => dataDir).join()}`;
  assertMatch(await runWith(scale, ["import", from]), /^imported 4 objects /m);
  assertEquals(await contentAt(scale.programs[0]), before);
  await store.put({
    bucket: "kept",
    key: "late",
    body: ReadableStream.from([]),
    finalize: () => META,
  });
  assertMatch(
    await runWith(scale, ["import", from]),
    /^imported 1 object .*4 objects already present/m,
  );
  const after = await contentOf(store);
  assertEquals(await contentAt(scale.programs[0]), after);

  await runWith(scale, ["backup", `--to=${single}`]);
  const { code } = await runProgram(["import", `--from=${single}`, `--data-dir=${node}`]);
  assertEquals(code, 0);
  await using program = await Program.start({
    dataDir: node,
    flags: ["--distributed", "--discovery=off"],
  });
  assertEquals(await contentAt(program), after);
});

Deno.test({
  name: "the scrub of a PostgreSQL cluster counts inline objects, and finds objects without blocks",
  ignore,
}, async () => {
  await using scale = await Scale.start(1);
  const [{ url, dataDir }] = scale.programs;
  await using store = new HttpStore(url, KEYS);
  await fill(store);
  // An operator's repair makes the node forget a lost block, as the loss of its disk does.
  scale.programs[0].signal("SIGKILL");
  await scale.programs[0].ended();
  for (const { name } of Deno.readDirSync(`${dataDir}/.cas`)) {
    await Deno.remove(`${dataDir}/.cas/${name}`, { recursive: true });
  }
  const { code, stdout } = await runProgram(["check", "--repair", `--data-dir=${dataDir}`]);
  assertEquals([code, stdout.includes("repaired")], [1, false]);
  assertMatch(stdout, /on this node, but not the objects in PostgreSQL/);
  await using node = await Program.start({
    dataDir,
    environment: scale.environment,
    flags: ["--distributed", "--discovery=off"],
  });
  const command = async (...words: string[]) =>
    (await runProgram([...words, `--port=${new URL(node.url).port}`])).stdout;
  await command("scrub");
  let scrub;
  await until(async () => {
    ({ scrub } = JSON.parse(await command("status", "--json")));
    return scrub.lastPass !== null;
  }, "the end of the scrub");
  const { verified, failed } = scrub.lastPass.account;
  assertEquals([verified, failed, scrub.damaged.map(({ key }) => key)], [2, 1, ["a"]]);
});

async function usersOf(program: Program | undefined, ...words: readonly string[]): Promise<string> {
  const { port } = new URL(program?.url ?? "");
  const { code, stdout, stderr } = await runProgram(["user", ...words, `--port=${port}`]);
  assertEquals(code, 0, stdout + stderr);
  return stdout;
}

async function runWith({ environment }: Scale, words: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await runProgram([...words, "--distributed"], environment);
  assertEquals(code, 0, stdout + stderr);
  return stdout;
}

/** Fills the store with test data and returns its content. */
async function fill(store: HttpStore): Promise<unknown> {
  await store.createBucket("kept", { owner: "minioadmin", acl: "private" });
  await store.updateBucket("kept", { versioning: "Enabled", tags: { team: "a" } });
  for (const [key, size] of [["a", 10], ["a", 3_000_000], ["b/c", 0], ["gone", 5]] as const) {
    const body = ReadableStream.from([new Uint8Array(size).fill(size)]);
    await store.put({ bucket: "kept", key, body, finalize: () => META });
  }
  await store.delete({ bucket: "kept", key: "gone" });
  return await contentOf(store);
}

async function contentAt(program: Program | undefined): Promise<unknown> {
  await using store = new HttpStore(program?.url ?? "", KEYS);
  return await contentOf(store);
}

async function withStore<T>(
  dataDir: string,
  work: (store: HttpStore, program: Program) => Promise<T>,
): Promise<T> {
  await using program = await Program.start({ dataDir });
  await using store = new HttpStore(program.url, KEYS);
  const result = await work(store, program);
  await program.stop();
  return result;
}

/** Returns all versions with their metadata and bytes, and the bucket's settings. */
async function contentOf(store: HttpStore): Promise<unknown> {
  const query = { prefix: "", delimiter: "", after: undefined, limit: 1000 };
  const { entries } = await store.listVersions("kept", query);
  const versions = await Promise.all(entries.map(async (entry) => {
    if (entry.kind !== "object") return entry;
    const { key, versionId } = entry.object;
    using object = await store.open({ bucket: "kept", key, versionId });
    const bytes = new Uint8Array(await new Response(object.body()).arrayBuffer());
    return { ...entry, info: object.info, size: bytes.length, last: bytes.at(-1) };
  }));
  const { versioning, tags } = await store.findBucket("kept") ?? {};
  return { versions, versioning, tags };
}
