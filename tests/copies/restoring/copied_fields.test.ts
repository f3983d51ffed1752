// Tags: slow

/** Carries every field of an object's record through every kind of copy. */

import { assert, assertEquals } from "@std/assert";
import { DatabaseSync } from "node:sqlite";
import { catalogPath } from "../../../src/base/disk/data_dir.ts";
import { diskFiles } from "../../../src/base/disk/files.ts";
import { statMark } from "../../../src/copies/replication/mirror/mirror_identity.ts";
import { checksumOf } from "../../../src/base/hashes/checksum.ts";
import { openFileStore } from "../../../src/standalone/file_store.ts";
import { openLineWorld } from "../../support/copies/line_world.ts";
import { RECOVERY_KEY } from "../../support/copies/sealed_copies.ts";
import { startSource } from "../../support/copies/whole_server.ts";

const TAKEN = new Date("2019-06-01T00:00:00Z");
const PATHS = [
  "photos/old",
  "photos/dated",
  "photos/link",
  "vault/rich",
  "vault/parts",
  "vault/unheld",
  "vault/owned",
];
const EXPIRY = "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/>" +
  "<Expiration><Days>30</Days></Expiration></Rule></LifecycleConfiguration>";
/** The fields come from the declarations, so a new one fails the test until it has a sample. */
const [INFO_FIELDS, META_FIELDS] = ["ObjectInfo", "ObjectMeta"].map((name) => {
  const source = Deno.readTextFileSync(
    new URL("../../../src/store/object_store.ts", import.meta.url),
  );
  const [body] = new RegExp(`interface ${name} [^]*?\\n}`).exec(source);
  return [...body.matchAll(/^ {2}readonly (?!meta:)(\w+)/gm)].map(([, field]) => field);
});

async function fill(world): Promise<void> {
  const { must } = world.server;
  await world.write("old", new Uint8Array(3), TAKEN);
  Deno.chmodSync(`${world.folder}/old`, 0o600);
  Deno.mkdirSync(`${world.folder}/empty`, { mode: 0o700 });
  Deno.symlinkSync("old", `${world.folder}/link`);
  await must("HEAD", "/photos/link");
  await must("PUT", "/photos/dated", "photo", { "x-zs3-file-time": `${+TAKEN / 1000}` });
  await must("PUT", "/photos?lifecycle", EXPIRY);
  await must("PUT", "/vault", undefined, { "x-amz-bucket-object-lock-enabled": "true" });
  await must("PUT", "/vault/rich", "rich", {
    "cache-control": "no-cache",
    "x-amz-meta-camera": "old",
    "x-amz-tagging": "a=b",
    "x-amz-acl": "authenticated-read",
    "x-amz-object-lock-legal-hold": "ON",
    "x-amz-checksum-sha256": checksumOf("SHA256", new TextEncoder().encode("rich")),
    "x-amz-server-side-encryption": "AES256",
  });
  await must("PUT", "/vault/unheld", "free", { "x-amz-object-lock-legal-hold": "OFF" });
  const [, id] = /<UploadId>(.*?)</.exec((await must("POST", "/vault/parts?uploads")).text);
  const { headers } = await must("PUT", `/vault/parts?uploadId=${id}&partNumber=1`, "part");
  const part = `<Part><PartNumber>1</PartNumber><ETag>${headers.get("etag")}</ETag></Part>`;
  await must(
    "POST",
    `/vault/parts?uploadId=${id}`,
    `<CompleteMultipartUpload>${part}</CompleteMultipartUpload>`,
  );
  await world.stop();
  // An imported object can have another owner, and an ETag that is not its hash.
  await using store = await openFileStore({ dataDir: `${world.path}/data`, durability: "relaxed" });
  const meta = {
    headers: { "content-type": "a/b" },
    user: {},
    tags: {},
    acl: "private",
    owner: "ann",
  };
  const parts = await store.head({ bucket: "vault", key: "parts" });
  const info = { ...parts, key: "owned", etag: "0".repeat(32), partCount: undefined, meta };
  await store.restore(info, undefined, ReadableStream.from([new Uint8Array(info.size)]));
}

async function readRecords(dataDir: string, paths = PATHS) {
  await using store = await openFileStore({ dataDir, durability: "relaxed" });
  return await Array.fromAsync(paths, async (path) => {
    const [bucket, key] = path.split("/");
    const info = await store.head({ bucket, key });
    // A restore from a plain copy encrypts again, with another data key.
    const meta = { ...info.meta, encryption: info.meta.encryption?.kind };
    return Object.fromEntries([
      ["path", path],
      ...INFO_FIELDS.map((name) => [name, info[name]]),
      ...META_FIELDS.map((name) => [name, meta[name]]),
    ]);
  });
}

/** Removes the times of arrival, which earlier releases did not write to a mirror. */
function removeArrivals(dataDir: string): void {
  const catalog = new DatabaseSync(catalogPath(dataDir));
  catalog.exec("UPDATE objects SET meta = json_remove(meta, '$.r')");
  catalog.close();
}

function assertAttributes(folder: string): void {
  assertEquals(Deno.statSync(`${folder}/dated`).mtime, TAKEN);
  const modes = ["old", "empty"].map((name) => Deno.statSync(`${folder}/${name}`).mode & 0o777);
  assertEquals(modes, [0o600, 0o700]);
}

Deno.test("every field of a record survives every kind of copy", async ({ step }) => {
  await using world = await openLineWorld("plain");
  const { path, url, zs3 } = world;
  await fill(world);
  await world.start();
  const copies = { mirror: `${path}/mirror`, plain: `${url}/plain`, encrypted: `${url}/sealed` };
  const keyOf = (kind: string) => kind === "encrypted" ? ` --recovery-key=${RECOVERY_KEY}` : "";
  for (const [kind, to] of Object.entries(copies)) {
    await zs3(`replication add --all --to=${to}${keyOf(kind)}`);
  }
  await zs3(`replication add photos --to=${url}/single`);
  await world.settle();
  await zs3("replication verify --all");
  await world.stop();
  await zs3(`backup --data-dir=${path}/data --to=${path}/backup`);
  const originals = await readRecords(`${path}/data`);
  for (const name of [...INFO_FIELDS, ...META_FIELDS]) {
    assert(originals.some((record) => record[name] !== undefined), `no object has ${name}`);
  }
  const compare = async (name: string, paths = PATHS): Promise<void> => {
    for (
      const [at, { arrivedMs = 0, ...copy }] of (await readRecords(`${path}/${name}`, paths))
        .entries()
    ) {
      const { arrivedMs: earliestMs = 0, ...original } = originals[at];
      // The provider of a plain copy may add a checksum.
      assertEquals(copy, { ...original, checksum: original.checksum ?? copy.checksum });
      assert(arrivedMs >= earliestMs, `${copy.path} would expire early`);
    }
  };

  for (const name of ["mirror", "backup"]) await step(`the ${name}`, () => compare(name));

  const restore = async (kind: string, name: string, folder: string, flags = ""): Promise<void> => {
    const from = copies[kind] ?? `${path}/backup`;
    const place = `--data-dir=${path}/${name} --buckets=photos:dir=${folder}`;
    await zs3(`restore --all --yes --from=${from} ${place}${keyOf(kind)}${flags}`);
    await compare(name);
    assertAttributes(folder);
  };
  for (const kind of [...Object.keys(copies), "backup"]) {
    Deno.mkdirSync(`${path}/${kind}-folder`);
    await step(
      `a restore from the ${kind} copy`,
      () => restore(kind, `from-${kind}`, `${path}/${kind}-folder`, " --detached"),
    );
  }

  await step("a restore of plain files from the backup", async () => {
    await zs3(`restore photos --from=${path}/backup --to=${path}/files`);
    assertAttributes(`${path}/files`);
    await zs3(`restore photos/old --from=${path}/backup --to=${path}/file`);
    assertEquals(Deno.statSync(`${path}/file/old`).mode & 0o777, 0o600);
  });

  await step(
    "a restore that adopts the files of a surviving folder",
    () => restore("mirror", "adopted", world.folder),
  );

  await step(
    "a restore from the copy of one bucket, which holds no versions or links",
    async () => {
      await zs3(`replication restore photos --from=${url}/single --data-dir=${path}/single`);
      await compare("single", PATHS.slice(0, 2));
    },
  );

  removeArrivals(copies.mirror);

  await step("a backup of a mirror that lacks the times of arrival", async () => {
    await zs3(`backup --data-dir=${copies.mirror} --to=${path}/mirror-backup`);
    await compare("mirror-backup");
  });

  await step(
    "a served mirror that lacks the times of arrival",
    async () => {
      const { sync } = diskFiles;
      const synced = [];
      diskFiles.sync = (path, ...rest) => {
        if (statMark(copies.mirror)) synced.push(path);
        return sync(path, ...rest);
      };
      const starting = startSource({ dataDir: copies.mirror }).finally(() => diskFiles.sync = sync);
      await (await starting).close();
      assert(synced.at(-1)?.endsWith("-wal"), "the mirror ended before the times were durable");
      await compare("mirror");
    },
  );

  await step("a served backup that an earlier release made of a mirror", async () => {
    removeArrivals(`${path}/mirror-backup`);
    await (await startSource({ dataDir: `${path}/mirror-backup` })).close();
    await compare("mirror-backup");
  });

  await step("a second start on the former mirror or its backup keeps the ages", async () => {
    for (const dataDir of [copies.mirror, `${path}/mirror-backup`]) {
      const before = await readRecords(dataDir);
      await (await startSource({ dataDir })).close();
      assertEquals(await readRecords(dataDir), before);
    }
  });
});
