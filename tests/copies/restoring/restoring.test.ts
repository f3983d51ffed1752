// Tags: slow

/**
 * Runs the commands of the manual's page "Restoring" for each kind of loss, with the shipped
 * program and a real MinIO, and compares bytes, names, times and modes.
 */

import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { md5 } from "../../support/bytes.ts";
import { findMinio, startMinio } from "../../support/services/other_servers.ts";
import { Program, runProgram } from "../../support/programs/program.ts";
import { remoteCredentials } from "../../support/copies/remote_targets.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { canRunUnprivileged, UNPRIVILEGED } from "../../support/programs/unprivileged.ts";
import { until } from "../../support/until.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";
import { ADMIN, clientOf } from "../../support/copies/whole_server.ts";

const minio = findMinio();
const PAGE = Deno.readTextFileSync(new URL("../../../src/manual/restoring.md", import.meta.url));
const MODES = {
  "2023/beach.jpg": 0o644,
  "2023/private/süß 100%.jpg": 0o600,
  "2023/large.raw": 0o640,
  "2023-drafts/run.sh": 0o755,
};

Deno.test("each kind of loss is restored as the manual says", {
  ignore: minio === undefined || !canRunUnprivileged(),
}, async (t) => {
  await using stack = new AsyncDisposableStack();
  const dir = stack.use(await TempDir.make()).path;
  const target = stack.use(await startMinio(minio));
  const offsite = clientOf(target.url, {
    accessKeyId: target.accessKey,
    secretAccessKey: target.secretKey,
  });
  await offsite.must("PUT", "/copy");
  const [photos, mirror, dataDir, config] = ["Photos", "mirror", "data", "zs3.json"]
    .map((name) => `${dir}/${name}`);
  const copy = `${target.url}/copy`;
  const settings = { "data-dir": dataDir, buckets: [`photos:dir=${photos}`] };
  Deno.writeTextFileSync(config, JSON.stringify(settings));
  writePhotos(photos);
  const original = describeTree(photos);
  const environment = {
    ...remoteCredentials(target),
    ZS3_ACCESS_KEY: ADMIN.accessKeyId,
    ZS3_SECRET_KEY: ADMIN.secretAccessKey,
  };
  const start = async () => {
    const flags = [`--config=${config}`, "--console-port=off"];
    return stack.use(await Program.start({ dataDir, flags, environment, launcher: UNPRIVILEGED }));
  };
  let server = await start();
  const s3 = () => clientOf(server.url);
  const zs3 = async (line: string, wanted = 0) => {
    const words = [...line.split(" "), "--host=127.0.0.1", `--port=${new URL(server.url).port}`];
    const { code, stdout, stderr } = await runProgram(words, environment, UNPRIVILEGED);
    assertEquals(code, wanted, `zs3 ${line}: ${stdout}${stderr}`);
    return stdout + stderr;
  };
  const settle = async (targets = 2) => {
    await untilCopied(s3());
    assertEquals((await s3().status()).serverTargets.length, targets);
  };
  /** Identifies the files and their copies, so that any write to them shows. */
  const identify = async (...folders: string[]) => [
    (await offsite.must("GET", "/copy?list-type=2&prefix=photos/")).text,
    folders.map((it) => Object.keys(MODES).map((key) => Deno.statSync(`${it}/${key}`).ino)),
  ];
  const expectProtected = async (targets = 2) => {
    await settle(targets);
    assertEquals(describeTree(photos), original);
    assertStringIncludes((await s3().must("GET", "/photos/2023/beach.jpg?tagging")).text, "Crete");
    assertMatch(await zs3("replication verify --all"), /no problems/);
  };

  const tags = "<Tagging><TagSet><Tag><Key>in</Key><Value>Crete</Value></Tag></TagSet></Tagging>";
  await s3().must("PUT", "/photos/2023/beach.jpg?tagging", tags);
  await zs3(`replication add --all --to=${mirror} --keep=90d`);
  await zs3(`replication add --all --to=${copy}`);
  await settle();
  const at = new Date().toISOString();
  const commandsOf = (heading: string): string[] => {
    const section = PAGE.split("\n## ").find((text) => text.startsWith(`${heading}\n`));
    const lines = section.match(/(?<=^ {4}zs3 ).*/gm);
    assert(lines.length <= 2);
    return lines.map((line) =>
      line.replace(/--at=\S+/, `--at=${at}`).replace("/mnt/disk3/mirror", mirror)
        .replace("/etc/zs3/zs3.json", config).replace(/https:\S+/, copy)
        .replace("recovered", `${dir}/recovered`)
    );
  };

  await t.step("everything turned to garbage", async () => {
    for (const key of Object.keys(MODES)) {
      Deno.writeTextFileSync(`${photos}/${key}`, "garbage");
      const path = `/photos/${encodeURI(key)}`;
      await s3().must("HEAD", path);
      await until(async () => (await offsite.send("GET", `/copy${path}`)).text === "garbage", key);
    }
    await settle();
    const garbage = describeTree(photos);
    const [command] = commandsOf("Everything turned to garbage");
    assertMatch(await zs3(command, 1), /replace photos\/2023\/beach.jpg[^]*add --yes/);
    assertEquals(describeTree(photos), garbage);
    await zs3(`${command} --from=${copy} --to=${dir}/offsite`);
    assertEquals(describeTree(`${dir}/offsite`), original);
    const output = await zs3(`${command} --yes`);
    assertStringIncludes(output, `4 files from ${mirror}`);
    assertEquals(existsSync(`${dataDir}/.replaced`), false);
    await expectProtected();
  });

  await t.step("a file", async () => {
    await s3().must("DELETE", "/photos/2023/beach.jpg");
    await settle();
    const output = await zs3(`${commandsOf("A file")[0]} --yes --from=${copy}`);
    assertStringIncludes(output, `1 file from ${copy}`);
    await until(() => existsSync(`${photos}/2023/beach.jpg`), "the file");
    assertEquals(describeTree(photos), original);
  });

  await t.step("a folder", async () => {
    await settle();
    Deno.removeSync(`${photos}/2023`, { recursive: true });
    const [inPlace, elsewhere] = commandsOf("A folder");
    await zs3(elsewhere);
    assertEquals(existsSync(`${photos}/2023`), false);
    assertMatch(await zs3(`${inPlace} --yes`), /3 added, 0 replaced, 0 unchanged/);
    await expectProtected();
    assertEquals(describeTree(`${dir}/recovered/2023`), describeTree(`${photos}/2023`));
    assertEquals(existsSync(`${dir}/recovered/2023-drafts`), false);
  });

  await t.step("a data disk", async () => {
    const before = await identify(`${mirror}/photos`);
    replaceDisk(photos);
    assertMatch(await zs3(`${commandsOf("A data disk")[0]} --yes`), /4 added/);
    await expectProtected();
    assertEquals(await identify(`${mirror}/photos`), before);
  });

  for (const [name, from] of Object.entries({ "the mirror": mirror, "the off-site copy": copy })) {
    await t.step(`the system disk, from ${name}`, async () => {
      const before = await identify(photos, `${mirror}/photos`);
      const command = `${commandsOf("The system disk")[0].replace(mirror, from)} --yes`;
      const isFirst = from === mirror;
      if (isFirst) {
        assertMatch(await zs3(`${command} --data-dir=${dir}/trial`, 1), /a server is running/);
      }
      await server.stop("SIGKILL");
      replaceDisk(dataDir);
      if (isFirst) {
        const refusal = await zs3(`restore --all --yes --from=${from} --data-dir=${dataDir}`, 1);
        assertStringIncludes(refusal, `add photos:dir=${photos} to --buckets`);
      }
      assertMatch(await zs3(command), /4 objects already present: no problems/);
      server = await start();
      await expectProtected();
      assertEquals(await identify(photos, `${mirror}/photos`), before);
      const { serverTargets } = await s3().status();
      assertEquals(serverTargets.find(({ url }) => url === mirror).keepMs, 90 * 86_400_000);
    });
  }

  await t.step("the mirror", async () => {
    replaceDisk(mirror);
    for (const command of commandsOf("The mirror")) await zs3(command);
    await expectProtected();
    await server.stop("SIGKILL");
    await zs3(`restore photos --from=${mirror} --to=${dir}/mirrored`);
    assertEquals(describeTree(`${dir}/mirrored`), original);
  });

  await t.step("the machine", async () => {
    server = await start();
    await s3().must("PUT", "/photos/removed.jpg", "by hand");
    await until(() => existsSync(`${photos}/removed.jpg`), "the file");
    await settle();
    Deno.removeSync(`${photos}/removed.jpg`);
    await s3().must("GET", "/photos?list-type=2");
    await settle();
    await server.stop("SIGKILL");
    const before = await identify();
    for (const disk of [photos, mirror, dataDir]) replaceDisk(disk);
    assertMatch(
      await zs3(`${commandsOf("The machine")[0]} --yes`),
      /removed.jpg.* stays out[^]*--all --to=DIR[^]*complete as of [^]*: no problems/,
    );
    server = await start();
    await settle(1);
    assertEquals(describeTree(photos), original);
    assertEquals(await identify(), before);
    assertMatch(await zs3("restore photos --yes"), /1 added/);
    await settle(1);
    assertMatch(await zs3("replication verify --all"), /no problems/);
  });
});

function writePhotos(root: string): void {
  for (const [index, [key, mode]] of Object.entries(MODES).entries()) {
    const path = `${root}/${key}`;
    Deno.mkdirSync(dirname(path), { recursive: true });
    Deno.writeTextFileSync(path, key.repeat(key.includes("large") ? 100_000 : 1), { mode });
    const time = new Date(Date.UTC(2023, index, 5));
    Deno.utimeSync(path, time, time);
  }
  Deno.mkdirSync(`${root}/2023/empty`);
  Deno.chmodSync(`${root}/2023/private`, 0o700);
}

function replaceDisk(path: string): void {
  Deno.renameSync(path, `${path}.${crypto.randomUUID()}`);
  Deno.mkdirSync(path);
}

function describeTree(root: string, prefix = ""): Record<string, Record<string, unknown>> {
  const tree = {};
  for (const { name, isFile } of Deno.readDirSync(`${root}/${prefix}`)) {
    if (name === "%~tmp") continue;
    const path = `${root}/${prefix}${name}`;
    const { mode, mtime } = Deno.statSync(path);
    const content = isFile && { mtime, hash: md5(Deno.readFileSync(path)) };
    tree[prefix + name] = { mode: mode.toString(8), ...content };
    if (!isFile) Object.assign(tree, describeTree(root, `${prefix}${name}/`));
  }
  return tree;
}
