/** Tests the checks and permissions of the directories that zs3 writes to, on real mounts. */

import { assert, assertEquals, assertMatch } from "@std/assert";
import * as s3 from "@aws-sdk/client-s3";
import { existsSync } from "node:fs";
import { ChildOutput, killChild, scriptOptions } from "../support/programs/child.ts";
import { mayMount, Mount } from "../support/disks/mount.ts";
import { ObjectClient } from "../support/clients/object_client.ts";
import { Program, programCommand, runProgram } from "../support/programs/program.ts";
import { isMountable, SmallDisk } from "../support/disks/small_disk.ts";
import { TempDir } from "../support/temp_dir.ts";
import { canRunUnprivileged } from "../support/programs/unprivileged.ts";
import { until } from "../support/until.ts";

const ignore = !await mayMount() || !canRunUnprivileged();
const LISTEN = ["--host=127.0.0.1", "--port=0"];

/** Runs the program with its shipped permissions, in the namespaces of `unshare NAMESPACE`. */
function unshared(namespace: string[]) {
  const command = (words: string[]) =>
    new Deno.Command("unshare", {
      ...scriptOptions("", [], { ZS3_DISK_ALERT: "100" }),
      args: [...namespace, ...programCommand(), ...words],
    });
  return {
    async run(...words: string[]) {
      const { code, stdout, stderr } = await command(words).output();
      return { code, text: [stdout, stderr].map((it) => new TextDecoder().decode(it)).join("") };
    },
    async serve(...words: string[]) {
      const child = command([...LISTEN, ...words]).spawn();
      const output = new ChildOutput(child, /^zs3 ready (\S+)\n/m);
      const [, url] = await output.ready;
      const ended = () => Promise.all([child.status, output.ended]);
      const stop = () => (child.kill(), ended());
      return { url, output, stop, [Symbol.asyncDispose]: () => (killChild(child), ended()) };
    },
  };
}

async function expectStatus(url: string, text: string): Promise<void> {
  let stdout = "";
  await until(async () => {
    ({ stdout } = await runProgram(["status", "--host=127.0.0.1", `--port=${new URL(url).port}`]));
    return stdout.includes(text);
  }, () => `${text} in ${stdout}`);
}

Deno.test(
  "nothing is created below a mount point of fstab until it is mounted",
  { ignore },
  async () => {
    await using temp = await TempDir.make();
    const [disk, etc, data] = ["disk", "etc", "data"].map((name) => `${temp.path}/${name}`);
    for (const path of [disk, etc]) await Deno.mkdir(path);
    await Deno.writeTextFile(`${etc}/fstab`, `UUID=1 ${disk} ext4 nofail 0 2\n`);
    // Only the program's own mount namespace gets this /etc.
    const zs3 = unshared(["-m", "/bin/sh", "-c", `mount --bind ${etc} /etc && exec "$@"`, "sh"]);
    const reason = `is not mounted: mount ${disk}`;
    await using server = await zs3.serve(
      `--data-dir=${data}`,
      "--buckets=own",
      `--replicate=*=${disk}/mirror`,
    );
    await expectStatus(server.url, reason);
    for (
      const words of [
        ["backup", `--data-dir=${data}`, `--to=${disk}/backups/zs3`],
        [...LISTEN, `--data-dir=${disk}/data`],
        [
          ...LISTEN,
          `--data-dir=${data}2`,
          "--distributed",
          "--discovery=off",
          `--block-dirs=${disk}`,
        ],
      ]
    ) {
      const { code, text } = await zs3.run(...words);
      assert(code === 1 && text.includes(reason), text);
    }
    assertEquals([...Deno.readDirSync(disk)], []);
    await using _mount = await Mount.at(disk, ["-t", "tmpfs", "zs3-test"]);
    assertEquals((await zs3.run("backup", `--data-dir=${data}`, `--to=${disk}/zs3`)).code, 0);
  },
);

Deno.test("a node does not claim a new disk before it is mounted", { ignore }, async () => {
  await using temp = await TempDir.make();
  const [disk, etc, data] = ["disk", "etc", "data"].map((name) => `${temp.path}/${name}`);
  for (const path of [disk, etc]) await Deno.mkdir(path);
  const zs3 = unshared(["-m", "/bin/sh", "-c", `mount --bind ${etc} /etc && exec "$@"`, "sh"]);
  const flags = [
    `--data-dir=${data}`,
    "--distributed",
    "--discovery=off",
    `--block-dirs=${data},${disk}`,
  ];
  await (await zs3.serve(...flags))[Symbol.asyncDispose]();
  await Deno.writeTextFile(`${etc}/fstab`, `UUID=1 ${disk} ext4 nofail 0 2\n`);
  await Deno.remove(disk, { recursive: true });
  await Deno.mkdir(disk);
  await Deno.writeTextFile(`${disk}/.disk_id`, "");
  await using node = await zs3.serve(...flags);
  await expectStatus(node.url, `is not mounted: mount ${disk}`);
  assertEquals([[...Deno.readDirSync(disk)].length, Deno.statSync(`${disk}/.disk_id`).size], [
    1,
    0,
  ]);
});

Deno.test(
  "copies are closed to other users, and a full mirror is reported",
  { ignore },
  async () => {
    await using temp = await TempDir.make();
    await using disk = await SmallDisk.mount("tmpfs", 64);
    const dataDir = `${temp.path}/data`;
    const mirror = disk.path;
    const backup = `${temp.path}/backup`;
    const options = {
      dataDir,
      flags: ["--buckets=own", `--replicate=*=${mirror}`, "--disk-alert=50"],
    };
    const isClosed = (path: string) => (Deno.statSync(path).mode & 0o777) === 0o700;
    const copies = [mirror, `${mirror}/own`, `${dataDir}/.versions`];
    {
      await using program = await Program.start(options);
      using client = new ObjectClient(program);
      await enableVersioning(client, "own");
      for (const body of ["one", "two"]) assertEquals(await client.put("own", "key", body), "ok");
      await until(() => existsSync(`${mirror}/own/key`), "the copy");
      assertEquals(copies.filter(isClosed), copies);
      await program.stop();
    }
    for (const path of copies) await Deno.chmod(path, 0o755); // Earlier releases left them like this.
    await Deno.writeFile(`${mirror}/filler`, new Uint8Array(40 << 20));
    await using program = await Program.start(options);
    await until(() => copies.every(isClosed), "closed directories");
    await expectStatus(program.url, `the disk of the mirror ${mirror} is 6`);
    await runProgram(["backup", `--data-dir=${dataDir}`, `--to=${backup}`]);
    assert(isClosed(backup));
    const full = await runProgram(["backup", `--data-dir=${dataDir}`, `--to=${disk.path}/.copy`], {
      ZS3_DISK_ALERT: "50",
    });
    assertMatch(full.stdout + full.stderr, /the disk of the backup is 6\d% full/);
  },
);

Deno.test("a folder, a mirror and a backup work on exFAT that is mounted for another user", {
  ignore: ignore || !await isMountable("exfat"),
}, async () => {
  await using temp = await TempDir.make();
  const image = `${temp.path}/image`;
  const disk = `${temp.path}/disk`;
  await Deno.mkdir(disk);
  await Deno.writeFile(image, new Uint8Array());
  await Deno.truncate(image, 256 << 20);
  assert((await new Deno.Command("mkfs.exfat", { args: [image] }).output()).success);
  await using _mount = await Mount.at(disk, [
    "-t",
    "exfat-fuse",
    "-o",
    "loop,uid=4321,gid=4321,umask=0",
    image,
  ]);
  await Deno.mkdir(`${disk}/Photos`);
  const zs3 = unshared(["--user", "--map-user=1000", "--map-group=1000"]);
  const data = `--data-dir=${temp.path}/data`;
  const bodies = { "a/small": "small", "b/large": "large".repeat(200_000), copy: "small" };
  const Bucket = "photos";
  const Metadata = { kept: "yes" };
  const expectObjects = async (client: ObjectClient) => {
    for (const [Key, body] of Object.entries(bodies)) {
      const got = await client.send(new s3.GetObjectCommand({ Bucket, Key }));
      assert(await got.Body.transformToString() === body, Key);
      assertEquals(got.Metadata, Metadata);
    }
  };
  {
    await using server = await zs3.serve(
      data,
      `--buckets=photos:dir=${disk}/Photos`,
      `--replicate=*=${disk}/mirror`,
    );
    using client = new ObjectClient(server);
    await enableVersioning(client, Bucket);
    for (const [Key, Body] of Object.entries(bodies)) {
      await client.send(new s3.PutObjectCommand({ Bucket, Key, Body, Metadata }));
    }
    await client.send(
      new s3.CopyObjectCommand({ Bucket, Key: "copy", CopySource: "photos/b/large" }),
    );
    bodies.copy = bodies["b/large"];
    const { VersionId } = await client.send(new s3.DeleteObjectCommand({ Bucket, Key: "a/small" }));
    await client.send(new s3.DeleteObjectCommand({ Bucket, Key: "a/small", VersionId }));
    await expectObjects(client);
    for (const [key, body] of Object.entries(bodies)) {
      for (const path of [`${disk}/Photos/${key}`, `${disk}/mirror/photos/${key}`]) {
        await until(
          async () => await Deno.readTextFile(path).catch(() => "") === body,
          () => path + server.output.stderr,
        );
      }
    }
    await expectStatus(server.url, "nothing has failed");
    await server.stop();
    assertMatch(server.output.stdout + server.output.stderr, /other users can read the mirror/);
  }
  for (const words of [["check"], ["backup", `--to=${disk}/backup`]]) {
    const { code, text } = await zs3.run(...words, data);
    assertEquals(code, 0, text);
    assertEquals(text.includes("other users can read the backup"), words[0] === "backup", text);
  }
  for (const copy of ["mirror", "backup"]) {
    await using server = await zs3.serve(`--data-dir=${disk}/${copy}`);
    using client = new ObjectClient(server);
    await expectObjects(client);
  }
});

function enableVersioning(client: ObjectClient, Bucket: string) {
  const VersioningConfiguration = { Status: "Enabled" };
  return client.send(new s3.PutBucketVersioningCommand({ Bucket, VersioningConfiguration }));
}
