/** Runs one `mc` init script against the real MinIO and against zs3, and compares the results. */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { AwsClient } from "aws4fetch";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { startServer } from "../../src/mod.ts";
import { findMc, Mc } from "../support/clients/mc.ts";
import { findMinio, startMinio } from "../support/services/other_servers.ts";
import { Program } from "../support/programs/program.ts";
import { TempDir } from "../support/temp_dir.ts";
import { ENVIRONMENT, runTool } from "../support/clients/tools.ts";

const SCRIPT = fileURLToPath(new URL("mc_admin_init.sh", import.meta.url));
const tool = findMc();
const minio = findMinio();

/** The fields that hold times and the wording of errors. */
const VARYING = /^(?:[Mm]essage|timestamp|updatedAt|(?:Create|Update)Date)$/;

async function runScript(url: string): Promise<string[]> {
  await using dir = await TempDir.make();
  const users = ["ann", "bob", "app", "job"]
    .map((name) => [name, { url, accessKey: name, secretKey: `${name}-secret-1` }]);
  const mc = new Mc(tool, dir.path, { root: { url }, ...Object.fromEntries(users) });
  const environment = { ...mc.environment, PATH: `${dirname(tool.path)}:${ENVIRONMENT.PATH}` };
  const { stdout } = await runTool({ ...tool, path: "sh" }, [SCRIPT], {
    environment,
    cwd: dir.path,
  });
  // MinIO lists users, policies and actions in the random order of Go's maps.
  return stdout.split(/^(?=\$ |allowed|refused)/m).map((step) =>
    step.trim().split("\n").map((line) =>
      line.startsWith("{") ? JSON.stringify(JSON.parse(line, normalize)) : line
    ).sort().join("\n")
  );
}

function normalize(name: string, value: unknown): unknown {
  if (VARYING.test(name)) return undefined;
  if (Array.isArray(value)) return value.sort();
  if (value === null || typeof value !== "object") return value;
  if ("Code" in value) return value.Code;
  return Object.fromEntries(Object.entries(value).sort());
}

Deno.test({
  name: "an init script for MinIO has the same results on zs3",
  ignore: tool === undefined || minio === undefined,
  async fn() {
    await using theirs = await startMinio(minio);
    await using ours = await startServer();
    const [expected, actual] = await Promise.all([runScript(theirs.url), runScript(ours.url)]);
    assertEquals(actual, expected);
    for (const step of ["allowed: ls app/data", "refused: ls ann/secret"]) {
      assert(actual.includes(step), step);
    }

    await using dir = await TempDir.make();
    const mc = new Mc(tool, dir.path, { z: { url: ours.url } });
    assertMatch(await mc.run("admin", "info", "z"), /Version: zs3 .*2 Buckets, 3 Objects/s);
    assertMatch((await mc.try("admin", "config", "get", "z", "api")).stderr, /zs3 help settings/);
  },
});

Deno.test({
  name: "mc admin service restart reloads the configuration, and fails if that is not enough",
  ignore: tool === undefined,
  async fn() {
    await using dir = await TempDir.make();
    const file = `${dir.path}/zs3.json`;
    const write = (settings: object) => {
      const root = { "access-key": "root", "secret-key": "root-secret" };
      return Deno.writeTextFile(file, JSON.stringify({ ...root, ...settings }));
    };
    await write({});
    await using program = await Program.start({ flags: [`--config=${file}`] });
    const aliases = ["root", "reader"]
      .map((name) => [name, { url: program.url, accessKey: name, secretKey: `${name}-secret` }]);
    const mc = new Mc(tool, dir.path, Object.fromEntries(aliases));
    // Bitnami's provisioning job runs this command.
    const restart = (alias: string, ...flags: string[]) =>
      mc.try("admin", "service", "restart", alias, "--wait", "--json", ...flags);
    const isReaderKnown = async () => (await mc.try("ls", "reader")).code === 0;

    await write({ acl: ["reader:reader:reader-secret"] });
    assertEquals([(await restart("root", "--dry-run")).code, await isReaderKnown()], [0, false]);
    const root = new AwsClient({
      accessKeyId: "root",
      secretAccessKey: "root-secret",
      service: "s3",
      retries: 0,
    });
    for (const spelling of ["True", "1", "yes"]) {
      const url = `${program.url}/minio/admin/v3/service?action=restart&dry-run=${spelling}`;
      const { dryRun } = await (await root.fetch(url, { method: "POST" })).json();
      assertEquals([dryRun, await isReaderKnown()], [true, false]);
    }
    assertEquals([(await restart("root")).code, await isReaderKnown()], [0, true]);
    assertMatch((await restart("reader")).stdout, /not authorized to perform admin:ServiceRestart/);

    await write({ region: "eu-west-1" });
    const partial = await restart("root");
    assertEquals(partial.code, 1);
    assertMatch(partial.stdout, /restart the server to apply the changes to region/);
    await Deno.writeTextFile(file, "{");
    assertMatch((await restart("root")).stdout, /reload failed, and nothing changed/);
    assertMatch((await mc.try("admin", "service", "stop", "root")).stderr, /service manager/);
    await mc.run("ls", "root");
  },
});
