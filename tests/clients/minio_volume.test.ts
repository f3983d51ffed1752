/**
 * Starts zs3 on the volume of a real MinIO, and checks that the same clients with the same
 * credentials get the same answers. The steps follow one volume from the import to the removal of
 * MinIO's files.
 */

import {
  assert,
  assertArrayIncludes,
  assertEquals,
  assertMatch,
  assertRejects,
  assertStringIncludes,
} from "@std/assert";
import { silentLog } from "../../src/base/log.ts";
import { StartError } from "../../src/base/start_error.ts";
import { removeMinioFiles } from "../../src/cli/import/minio/volume_removal.ts";
import { openVolume, withVolumeFolder } from "../../src/cli/open_volume.ts";
import { loadConfig } from "../../src/server/config/load.ts";
import { exists } from "../../src/server/deployments/data_dir.ts";
import { startServer } from "../../src/server/start_server.ts";
import { ChildOutput, killChild } from "../support/programs/child.ts";
import { flipByte } from "../support/disks/flip_byte.ts";
import { findFreePorts } from "../support/programs/free_ports.ts";
import { findMc, Mc } from "../support/clients/mc.ts";
import { findMinio, startMinio } from "../support/services/other_servers.ts";
import { Program, runProgram, spawnProgram } from "../support/programs/program.ts";
import { TempDir } from "../support/temp_dir.ts";
import { filesBelow, readTree } from "../support/disks/tree.ts";
import { findTool, tryTool } from "../support/clients/tools.ts";
import { until } from "../support/until.ts";
import { fill, KMS_KEY, readAccess, readObjects, readWithMc, send } from "./minio_data_set.ts";

const minio = findMinio();
const mcTool = findMc();
const rclone = findTool("rclone", ["version"]);

Deno.test("zs3 takes over MinIO's volume", { ignore: !minio || !mcTool }, async ({ step }) => {
  await using temp = await TempDir.make();
  await using hook = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen() {} },
    () => new Response(),
  );
  const volume = `${temp.path}/volume`;
  const folder = `${volume}/.zs3-data`;
  const environment = {
    MINIO_KMS_SECRET_KEY: KMS_KEY,
    MINIO_NOTIFY_WEBHOOK_ENABLE_hook: "on",
    MINIO_NOTIFY_WEBHOOK_ENDPOINT_hook: `http://127.0.0.1:${hook.addr.port}/`,
  };
  const compression = { MINIO_COMPRESSION_ENABLE: "on", MINIO_COMPRESSION_ALLOW_ENCRYPTION: "on" };
  // All servers use one port, because a bucket replicates to another bucket of the same server.
  const port = findFreePorts(1);
  const openMinio = () =>
    startMinio(minio, { port, drives: [volume], environment: { ...environment, ...compression } });
  const words = ["minio", "server", `--address=127.0.0.1:${port}`, "--console-port=off", volume];
  const openZs3 = () =>
    Program.start({
      dataDir: volume,
      flags: ["server", `--port=${port}`, "--console-port=off"],
      environment,
    });
  const mcFor = (alias, url) =>
    new Mc(mcTool, temp.path, {
      [alias]: { url },
      [`${alias}_reader`]: { url, accessKey: "reader", secretKey: "reader-secret" },
    });
  // Unless it is configured for SSE-KMS, rclone takes every ETag of 32 digits for an MD5.
  const readWithRclone = async (url) => {
    const accepted = {};
    for (const [key, sse] of [["kms", ""], ["kms", "aws:kms"], ["packed.log", ""]]) {
      const environment = {
        RCLONE_S3_PROVIDER: "Minio",
        RCLONE_S3_ENDPOINT: url,
        RCLONE_S3_ACCESS_KEY_ID: "minioadmin",
        RCLONE_S3_SECRET_ACCESS_KEY: "minioadmin",
        RCLONE_S3_SERVER_SIDE_ENCRYPTION: sse,
      };
      const words = ["copyto", "-I", "--retries=1", `:s3:secret/${key}`, `${temp.path}/download`];
      accepted[`${key} ${sse}`] = (await tryTool(rclone, words, { environment })).code === 0;
    }
    assert(accepted["kms aws:kms"] && accepted["packed.log "]);
    return accepted;
  };
  const readAll = async (url) => ({
    objects: await readObjects(url),
    access: await readAccess(url),
    policy: JSON.parse((await send(url, "GET", "/plain?policy")).text).Statement.length,
    rclone: rclone && await readWithRclone(url),
    mc: await readWithMc(mcFor("any", url), "any"),
  });
  const readMinioFiles = async () =>
    [...await readTree(volume)].filter(([path]) => !path.startsWith(".zs3-data/"));

  let expected;
  {
    await using server = await openMinio();
    await fill(server.url, mcFor("old", server.url));
    await send(server.url, "PUT", "/spare");
    expected = await readAll(server.url);
  }
  const files = await readMinioFiles();

  const configOf = async (words, environment) => (await loadConfig(words, environment)).config;
  const open = async (environment, log = silentLog) =>
    await openVolume(await configOf(words, environment), log);
  const remove = async (...flags) => {
    const given = await configOf(["rm-minio", `--data-dir=${volume}`, ...flags], environment);
    const config = await withVolumeFolder(given);
    return await removeMinioFiles({ config, log: silentLog, print: (line) => printed.push(line) });
  };
  const printed = [];

  await step("it is alive but not ready, and copies nothing without the master key", async () => {
    // The import blocks while it reads this named pipe.
    const blocking = `${volume}/.minio.sys/config/site-replication`;
    await Deno.mkdir(`${blocking}/state.json`, { recursive: true });
    await new Deno.Command("mkfifo", { args: [`${blocking}/state.json/xl.meta`] }).output();
    const faults = [];
    const opening = open({}, { ...silentLog, fault: (_, text) => faults.push(text) });
    const refusal = assertRejects(() => opening, StartError, "ZS3_ACCEPT_INCOMPLETE_IMPORT");
    {
      using _pipe = await Deno.open(`${blocking}/state.json/xl.meta`, { write: true });
      const paths = ["/minio/health/live", "/minio/health/ready", "/_zs3/health", "/plain/empty"];
      const replies = paths.map((path) => send(`http://127.0.0.1:${port}`, "GET", path));
      assertEquals((await Promise.all(replies)).map(({ status }) => status), [200, 503, 503, 503]);
    }
    await refusal;
    await Deno.remove(blocking, { recursive: true });
    const advice = 'MinIO encrypted it with the key "volume-key": set MINIO_KMS_SECRET_KEY';
    assertArrayIncludes(faults, [
      `secret/kms: ${advice}`,
      `user reader is not imported: ${advice}`,
    ]);
    assertEquals(await exists(`${folder}/plain`), false);
    await assertRejects(() => remove(), StartError, "is not complete");
  });

  await step("a killed import resumes, and the server gives MinIO's answers", async () => {
    const child = spawnProgram(words, environment);
    const output = new ChildOutput(child, /importing MinIO's data: \d/);
    await output.ready.finally(() => killChild(child));
    await Promise.all([child.status, output.ended]);

    await using zs3 = await openZs3();
    const actual = await readAll(zs3.url);
    for (const name in expected) assertEquals(actual[name], expected[name], name);
    assertEquals(await readMinioFiles(), files);
    for await (const path of filesBelow(folder)) {
      const text = await Deno.readTextFile(`${folder}/${path}`).catch(() => "");
      assert(!text.includes("confidential"), path);
    }

    // MinIO's names also work in requests that change something.
    const [, [, marker], [, version]] = expected.objects["/history/gone"];
    const source = { "x-amz-copy-source": `/history//gone?versionId=${version}` };
    await send(zs3.url, "PUT", "/plain//copy", { headers: source });
    assertEquals((await send(zs3.url, "GET", "/plain/copy")).text, "gone");
    const body =
      `<Delete><Object><Key>/gone</Key><VersionId>${marker}</VersionId></Object></Delete>`;
    const deleted = await send(zs3.url, "POST", "/history?delete", { body });
    assertStringIncludes(deleted.text, `<DeleteMarkerVersionId>${marker}<`);
    assertEquals((await send(zs3.url, "GET", "/history/gone")).text, "gone");
    assertEquals((await send(zs3.url, "GET", `/history/gone?versionId=${marker}`)).status, 404);

    await send(zs3.url, "PUT", "/origin/docs/new", { body: "new" });
    const isReplicated = async () =>
      (await send(zs3.url, "GET", "/replica/docs/new")).text === "new";
    await until(isReplicated, "the imported replication rule to copy an object");
    await zs3.stop();
  });

  await step("a folder that is made in the volume is named, with a remedy that works", async () => {
    await Deno.mkdir(`${volume}/later`);
    await using zs3 = await openZs3();
    const status = async () => (await runProgram(["status", `--port=${port}`])).stdout;
    assertStringIncludes(zs3.stdout + zs3.stderr, `${volume}/later is not served`);
    // MinIO's folder of a deleted bucket is not a new one.
    assertEquals((await send(zs3.url, "DELETE", "/spare")).status, 204);
    const notes = [...(await status()).matchAll(/is not served.*run: (.*)/g)];
    assertEquals(notes.map(([, command]) => command), [`mv ${volume}/later ${folder}/`]);
    await new Deno.Command("sh", { args: ["-c", notes[0][1]] }).output();
    assertEquals((await send(zs3.url, "PUT", "/later/key", { body: "text" })).status, 200);
    assert(!(await status()).includes("is not served"));
    await send(zs3.url, "PUT", "/spare");
  });

  await step(
    "MinIO still works on the volume, and zs3 then refuses its outdated copy",
    async () => {
      await open(environment);
      {
        await using server = await openMinio();
        assertEquals(await readObjects(server.url), expected.objects);
        await assertRejects(() => remove(), StartError, "MinIO has used");
      }
      await assertRejects(() => open(environment), StartError, "MinIO has used");
      await Deno.remove(`${folder}/.minio-import`);
      assertEquals((await open(environment)).dataDir, folder);
    },
  );

  await step("rm-minio deletes MinIO's files only if the copy is intact", async () => {
    await flipByte(`${folder}/plain/packed.log`, 10);
    await assertRejects(() => remove("--force"), StartError, "the copy of 1 version is damaged");
    await flipByte(`${folder}/plain/packed.log`, 10);
    await Deno.writeTextFile(`${volume}/history/notes.txt`, "copied in by hand");
    await assertRejects(() => remove(), StartError, "only MinIO has 2 items");
    assertStringIncludes(printed.at(-3), "history/notes.txt: this file is not part of an object");
    assertMatch(
      printed.at(-2),
      /^history\/gone \(version [\da-f-]{36} of .*\): zs3 does not have this version/,
    );
    assertMatch(
      printed.at(-1),
      /: 2 problems \(\d+ verified, 0 not verified, 2 left out, 0 failed/,
    );

    const { code } = await runProgram(["rm-minio", `--data-dir=${volume}`, "--force"], environment);
    assertEquals([code, [...Deno.readDirSync(volume)].map(({ name }) => name)], [0, [".zs3-data"]]);
    await using zs3 = await startServer(await open(environment));
    assertEquals((await send(zs3.url, "GET", "/plain/copy")).text, "gone");
  });
});
