/** Tests that the status of a real server raises what clients meet, and nothing else. */

import { assertEquals, assertMatch } from "@std/assert";
import { AwsClient } from "aws4fetch";
import { startZs3 } from "../../support/copies/remote_targets.ts";
import { clientOf } from "../../support/copies/whole_server.ts";
import { AWKWARD } from "../../support/advice.ts";
import { expectFaults } from "../../support/internal_errors.ts";
import { Program, runProgram } from "../../support/programs/program.ts";
import { assertStatusAgrees } from "../../support/status_agrees.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";

const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
const KEYS = { accessKeyId: "minioadmin", secretAccessKey: "minioadmin" };

async function send(
  { url, accessKey = KEYS.accessKeyId, secretKey = KEYS.secretAccessKey },
  method: string,
  path: string,
  body?: string,
) {
  const client = new AwsClient({
    accessKeyId: accessKey,
    secretAccessKey: secretKey,
    service: "s3",
    retries: 0,
  });
  const response = await client.fetch(url + path, {
    method,
    body,
    headers: { connection: "close" },
  });
  await response.body?.cancel();
  return response;
}

function run({ url }: Program, ...words: string[]) {
  return runProgram([...words, `--port=${new URL(url).port}`]);
}

Deno.test("failures without a listed cause are reported until the requests work", async () => {
  expectFaults(/ 500 InternalError/, /NotFound|NotADirectory|noncurrent/);
  await using program = await Program.start({ flags: ["--buckets=one"] });
  const signer = new AwsClient({ ...KEYS, service: "s3" });
  const upload = await signer.sign(`${program.url}/one/cut`, {
    method: "PUT",
    aws: { signQuery: true },
  });
  const { host, port, pathname, search } = new URL(upload.url);
  const head = `PUT ${pathname}${search} HTTP/1.1\r\nhost: ${host}\r\ncontent-length: 9\r\n\r\n`;
  for (let n = 1; n <= 8; n++) {
    using connection = await Deno.connect({ hostname: "127.0.0.1", port: Number(port) });
    await connection.write(new TextEncoder().encode(`${head}half`));
    await connection.closeWrite();
    await until(() => program.stderr.split("one/cut").length > n, "the interrupted upload");
  }

  await send(program, "PUT", "/one?versioning", VERSIONING);
  const { headers } = await send(program, "PUT", "/one/a", "old".repeat(100_000));
  await send(program, "PUT", "/one/a", "new");
  const path = `/one/a?versionId=${headers.get("x-amz-version-id")}`;
  const read = async () => (await send(program, "GET", path)).status;
  // The status names a version whose file is missing, but not one whose file has grown.
  const file = `${program.dataDir}/.versions/one/%~=a/${headers.get("x-amz-version-id")}`;
  Deno.renameSync(file, `${file}-away`);
  Deno.writeTextFileSync(file, "longer".repeat(100_000));
  assertEquals(await read(), 500);
  await assertStatusAgrees(program, "none");
  for (let n = 0; n < 5; n++) assertEquals(await read(), 500);
  const { code, stdout } = await run(program, "status");
  assertMatch(stdout, /! requests have kept failing .* GetObject in one with 500 .*noncurrent/);
  assertEquals(code, 1);
  Deno.renameSync(`${file}-away`, file);
  assertEquals(await read(), 200);
  await assertStatusAgrees(program, "none");
});

Deno.test("injected faults raise no problem", async () => {
  expectFaults(/ 500 InternalError/);
  await using server = await startZs3({ buckets: ["one"] });
  await server.inject({ fault: "InternalError" });
  for (let n = 0; n < 10; n++) assertEquals((await send(server, "GET", "/one/a")).status, 500);
  const keys = { accessKeyId: server.accessKey, secretAccessKey: server.secretKey };
  const status = await clientOf(server.url, keys).status();
  assertEquals(status.problemDetails.filter(({ kind }) => kind === "requests-failing"), []);
});

Deno.test("a restart with a mirror is clean, and a missing disk is one problem", async () => {
  expectFaults(/directory is missing/);
  await using temp = await TempDir.make();
  const disk = `${temp.path}/${AWKWARD}`;
  const mirror = `${temp.path}/mirror`;
  for (const path of [disk, mirror]) Deno.mkdirSync(path);
  const flags = [
    `--buckets=own:dir=${disk},one,two,three,four,five,six`,
    `--replicate=*=${mirror}`,
  ];
  const start = () => Program.start({ dataDir: `${temp.path}/data`, flags });
  {
    await using program = await start();
    await send(program, "PUT", "/own/a", "text");
    await untilCopied(program.url);
    await assertStatusAgrees(program, "none");
    await program.stop();
  }
  for (const command of [["status"], ["replication", "status"]]) {
    await using program = await start();
    const { code, stdout } = await run(program, ...command);
    assertEquals(code, 0, stdout);
    await program.stop();
  }
  Deno.renameSync(disk, `${disk}-away`);
  await using program = await start();
  assertEquals((await send(program, "GET", "/own/a")).status, 503);
  let problems;
  await until(
    async () => (problems = await assertStatusAgrees(program, "directory-outage")).length === 1,
    () => `one problem, not ${JSON.stringify(problems)}`,
  );
  const paths: string[] = [];
  const admin = new AwsClient({ ...KEYS, service: "s3", retries: 0 });
  await using proxy = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, (request) => {
    const { pathname, search } = new URL(request.url);
    paths.push(pathname);
    return admin.fetch(program.url + pathname + search);
  });
  const { code, stdout } = await runProgram(["replication", "status", `--port=${proxy.addr.port}`]);
  assertMatch(stdout, /the state of replication of own .* is unknown/);
  assertEquals([code, paths.filter((path) => path === "/_zs3/status").length], [1, 1], "no wait");
  Deno.renameSync(`${disk}-away`, disk);
  await assertStatusAgrees(program, "none");
});
