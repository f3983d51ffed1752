/** `zs3 rekey` on each deployment: afterwards, the new master key alone reads every version. */

import { assertEquals, assertMatch } from "@std/assert";
import { findFreePorts } from "../../support/programs/free_ports.ts";
import { startZs3 } from "../../support/copies/remote_targets.ts";
import { openTestDatabase } from "../../support/cluster/postgres.ts";
import { Program, runProgram } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { ADMIN, clientOf, restoreAll, startSource } from "../../support/copies/whole_server.ts";

const KEYS = { accessKeyId: "minioadmin", secretAccessKey: "minioadmin" };
const SSE = "x-amz-server-side-encryption";
const HEADERS = { [SSE]: "AES256", "x-amz-acl": "public-read", "x-amz-tagging": "a=b" };
const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
const database = await openTestDatabase();

const keys = (names: string[]) =>
  `--encryption-keys=${names.map((name) => `${name}:${btoa(name.padEnd(32))}`)}`;
const field = (name: string, text: string) => new RegExp(`<${name}>([^<]*)`).exec(text)[1];

/** Writes eight versions, and returns the path of an upload that stays open. */
async function fill({ must }): Promise<string> {
  const begin = async (path: string) =>
    `${path}?uploadId=${
      field("UploadId", (await must("POST", `${path}?uploads`, "", HEADERS)).text)
    }`;
  for (const bucket of ["plain", "kept"]) {
    await must("PUT", `/${bucket}/a`, "first", HEADERS);
    const upload = await begin(`/${bucket}/parts`);
    const { headers } = await must("PUT", `${upload}&partNumber=3`, "part".repeat(30_000));
    const part = `<Part><PartNumber>3</PartNumber><ETag>${headers.get("etag")}</ETag></Part>`;
    await must("POST", upload, `<CompleteMultipartUpload>${part}</CompleteMultipartUpload>`);
  }
  await must("PUT", "/plain/empty", "", HEADERS);
  await must("PUT", "/kept/null", "before versioning", HEADERS);
  await must("PUT", "/kept?versioning", VERSIONING);
  await must("PUT", "/kept/a", "second", HEADERS);
  await must("PUT", "/kept/a", "third".repeat(30_000), { ...HEADERS, [SSE]: "aws:kms" });
  await must("DELETE", "/kept/parts");
  return await begin("/plain/open");
}

/** Returns the listings, and the bytes, ACL and tags of each version. */
async function readAll({ must }): Promise<string[]> {
  const seen = [];
  for (const bucket of ["plain", "kept"]) {
    const { text } = await must("GET", `/${bucket}?versions`);
    seen.push(text);
    for (const version of text.match(/<Version>.*?<\/Version>/gs)) {
      const path = `/${bucket}/${field("Key", version)}?versionId=${field("VersionId", version)}`;
      for (const query of ["", "&acl", "&tagging"]) {
        seen.push((await must("GET", path + query)).text);
      }
    }
  }
  return seen;
}

for (const kind of ["standalone", "peers", "postgres"]) {
  Deno.test(`rekey: ${kind}`, { ignore: kind === "postgres" && !database }, async () => {
    await using temp = await TempDir.make();
    const dataDir = `${temp.path}/data`;
    const mirror = `${temp.path}/mirror`;
    const port = findFreePorts(1);
    const flags = {
      standalone: [`--replicate=*=${mirror}`],
      peers: ["--distributed", "--discovery=off"],
      postgres: ["--distributed", `--index=${database}`, "--cluster-secret=a-long-secret"],
    }[kind];
    const start = (names: string[], rest = flags) =>
      Program.start({
        dataDir,
        flags: [...rest, `--port=${port}`, "--buckets=plain,kept", keys(names)],
      });
    const zs3 = (...words: string[]) => runProgram([...words, `--port=${port}`]);
    const client = clientOf(`http://127.0.0.1:${port}`, KEYS);
    const isMirrored = async () =>
      kind !== "standalone" || (await zs3("replication", "verify", "--all")).code === 0;

    await using first = await start(["old"]);
    const upload = await fill(client);
    let before = await readAll(client);
    assertMatch((await zs3("rekey", "old")).stderr, /old is the newest master key/);
    await until(isMirrored, "the mirror");
    await first.stop();
    const backup = `${temp.path}/backup`;
    const backUp = async (...names: string[]) => {
      const words = ["backup", `--data-dir=${dataDir}`, `--to=${backup}`, keys(names)];
      const { code, stdout, stderr } = await runProgram(words);
      assertEquals(code, 0, stdout + stderr);
    };
    if (kind === "standalone") await backUp("old");

    await using second = await start(["new", "old"]);
    const { code, stdout, stderr } = await zs3("rekey", "old");
    assertMatch(
      stdout,
      /^moved 8 versions from old to new\n.*1 item.*\n.*plain\/open: /,
      stdout + stderr,
    );
    assertEquals(code, 1);
    await client.must("DELETE", upload);
    const repeated = await zs3("rekey", "old");
    assertEquals(repeated.code, 0);
    assertMatch(repeated.stdout, /^moved 0 /);
    const { text } = await client.must("GET", "/kept?versions&prefix=parts");
    const marker = field("VersionId", /<DeleteMarker>.*/s.exec(text)[0]);
    assertEquals(await readAll(client), before);
    await client.must("DELETE", `/kept/parts?versionId=${marker}`);
    before = await readAll(client);
    assertMatch((await zs3("rekey", "old")).stdout, /^moved 0 /);
    await until(isMirrored, "the mirror");
    await second.stop();

    await using third = await start(["new"]);
    assertEquals(await readAll(client), before);
    await third.stop();
    if (kind !== "standalone") return;

    await backUp("new");
    for (const dir of [dataDir, mirror, backup]) {
      const check = await runProgram(["check", `--data-dir=${dir}`, keys(["new"])]);
      assertEquals(check.code, 0, check.stdout + check.stderr);
    }
    await Deno.remove(`${dataDir}/.index`, { recursive: true });
    await using withoutIndex = await start(["new"], []);
    assertEquals((await client.must("GET", "/plain/a")).text, "first");
    await withoutIndex.stop();
    await runProgram(["check", "--repair", `--data-dir=${dataDir}`, keys(["new"])]);
    await using _repaired = await start(["new"], []);
    const versions = (await client.must("GET", "/kept?versions&prefix=a")).text;
    const texts = [];
    for (const [, id] of versions.matchAll(/<VersionId>([^<]*)/g)) {
      texts.push((await client.must("GET", `/kept/a?versionId=${id}`)).text.slice(0, 6));
    }
    assertEquals(texts, ["thirdt", "second", "first"]);
  });
}

Deno.test("after a rekey, the new key alone restores an off-site copy", async () => {
  await using temp = await TempDir.make();
  await using target = await startZs3({ buckets: ["copy"] });
  const start = (dir: string, ...names: string[]) =>
    startSource({ dataDir: `${temp.path}/${dir}`, flags: ["--buckets=plain,kept", keys(names)] });
  let before;
  {
    await using server = await start("data", "old");
    await server.must("DELETE", await fill(server));
    // The copy saves this version as ciphertext while it is noncurrent.
    const { headers } = await server.must("DELETE", "/kept/a");
    await server.replication(target, "add", "--all", `--to=${target.url}/copy`);
    await server.settle();
    await server.must("DELETE", `/kept/a?versionId=${headers.get("x-amz-version-id")}`);
    await server.settle();
    before = await readAll(server);
  }
  {
    await using server = await start("data", "new", "old");
    const environment = {
      ZS3_ACCESS_KEY: ADMIN.accessKeyId,
      ZS3_SECRET_KEY: ADMIN.secretAccessKey,
    };
    const { code } = await runProgram(
      ["rekey", "old", `--port=${new URL(server.url).port}`],
      environment,
    );
    assertEquals(code, 0);
    await server.settle();
  }
  const outcome = await restoreAll(target, [
    `--from=${target.url}/copy`,
    `--data-dir=${temp.path}/restored`,
    keys(["new"]),
  ]);
  assertEquals(outcome.code, 0, JSON.stringify(outcome));
  await using restored = await start("restored", "new");
  assertEquals(await readAll(restored), before);
});
