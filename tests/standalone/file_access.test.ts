// Tags: slow, own-process

/** Tests that an object's file gets the access of its folder, or of the file that it replaces. */

import { assertEquals } from "@std/assert";
import { diskFiles, type Files } from "../../src/base/disk/files.ts";
import { type FileStore, openFileStore } from "../../src/standalone/file_store.ts";
import {
  at,
  bodyOf,
  BUCKET,
  createBucket,
  listNames,
  PLAIN_META,
  put,
  readText,
} from "../contract/object_store/support.ts";
import { patternBytes } from "../support/bytes.ts";
import { TempDir } from "../support/temp_dir.ts";
import { skipUnlessRequired } from "../support/clients/tools.ts";

const LARGE = patternBytes(100_000);
const GROUP = 4321;
/** Only root can give a file to any group. */
const ignore = Deno.build.os !== "linux" || Deno.uid() !== 0;

type Upload = (store: FileStore, key: string) => Promise<unknown>;

const UPLOADS: Readonly<Record<string, Upload>> = {
  small: (store, key) => put(store, key, "text"),
  large: (store, key) => put(store, key, LARGE),
  smallCopy: (store, key) => copy(store, "small", key),
  largeCopy: (store, key) => copy(store, "large", key),
  hashedCopy: (store, key) => copy(store, "large", key, "CRC32"),
  linkedParts: (store, key) => uploadPart(store, key, 1),
  copiedParts: (store, key) => uploadPart(store, key, 3),
};

function copy(
  store: FileStore,
  from: string,
  to: string,
  checksum: "keep" | "CRC32" = "keep",
): Promise<unknown> {
  const plan = () => ({ meta: PLAIN_META, checksum });
  return store.copy({ from: at(from), to: at(to), plan });
}

async function uploadPart(
  store: FileStore,
  key: string,
  number: number,
  from?: string,
  meanwhile?: () => Promise<unknown>,
): Promise<void> {
  const init = { ...at(key), initiator: undefined, meta: PLAIN_META, checksum: undefined };
  const target = { ...at(key), uploadId: (await store.createUpload(init)).uploadId };
  const request = {
    number,
    body: bodyOf(LARGE),
    finalize: () => undefined,
    sizeHint: LARGE.length,
  };
  using source = from ? await store.open({ ...at(from), copiedTo: target }) : undefined;
  await meanwhile?.();
  await store.completeUpload({
    ...target,
    parts: [await store.putPart({ ...target, ...request, access: source?.accessOfCopy })],
  });
}

function test(
  name: string,
  run: (store: FileStore, folder: string) => Promise<void>,
  { files = diskFiles, isIgnored = ignore }: { files?: Files; isIgnored?: boolean } = {},
): void {
  Deno.test({
    name: `access: ${name}`,
    ignore: isIgnored,
    async fn() {
      await using temp = await TempDir.make();
      await using store = await openFileStore({ dataDir: temp.path, durability: "relaxed", files });
      await createBucket(store, BUCKET);
      await put(store, "small", "text");
      await put(store, "large", LARGE);
      await run(store, `${temp.path}/${BUCKET}`);
    },
  });
}

function accessOf(path: string): string {
  const { mode, uid, gid } = Deno.statSync(path);
  return `${((mode ?? 0) & 0o7777).toString(8)} ${uid}:${gid}`;
}

function setAccess(path: string, mode: number, uid = 0, gid = GROUP): void {
  Deno.chownSync(path, uid, gid);
  Deno.chmodSync(path, mode);
}

function runAclTool(program: string, ...args: string[]): string | undefined {
  try {
    const { success, stdout } = new Deno.Command(program, { args }).outputSync();
    return success ? new TextDecoder().decode(stdout) : undefined;
  } catch {
    return undefined;
  }
}

async function hasAcls(): Promise<boolean> {
  await using temp = await TempDir.make();
  if (runAclTool("setfacl", "-dm", "o::-", temp.path) !== undefined) return true;
  skipUnlessRequired("setfacl is not installed, or the temporary directory has no ACLs");
  return false;
}

test("a new file and its new folders get the group of a setgid folder", async (store, folder) => {
  Deno.mkdirSync(`${folder}/shared`);
  setAccess(`${folder}/shared`, 0o2770);
  for (const [name, upload] of Object.entries(UPLOADS)) {
    for (const key of [`shared/${name}`, `shared/new-${name}/deep/file`]) {
      await upload(store, key);
      assertEquals(Deno.statSync(`${folder}/${key}`).gid, GROUP, key);
    }
  }
  assertEquals([...Deno.readDirSync(`${folder}/shared`)].length, 2 * Object.keys(UPLOADS).length);
});

test("a new file gets the default ACL of its folder", async (store, folder) => {
  const shared = `${folder}/shared`;
  Deno.mkdirSync(shared);
  runAclTool("setfacl", "-dm", "u:1234:rwx,g::-,o::-", shared);
  const aclOf = (name: string) => runAclTool("getfacl", "-cn", `${shared}/${name}`);
  Deno.writeTextFileSync(`${shared}/model`, "");
  const expected = aclOf("model");
  Deno.removeSync(`${shared}/model`);
  for (const [name, upload] of Object.entries(UPLOADS)) {
    await upload(store, "shared/file");
    assertEquals(aclOf("file"), expected, name);
    await store.delete(at("shared/file")); // This must not remove the folder and its ACL.
  }
}, { isIgnored: ignore || !await hasAcls() });

test("an overwrite keeps the mode, the owner and the group", async (store, folder) => {
  for (const [name, upload] of Object.entries(UPLOADS)) {
    await put(store, `dir/${name}`, "old");
    const path = `${folder}/dir/${name}`;
    for (const [mode, uid, gid] of [[0o600, 0, 0], [0o640, 0, GROUP], [0o4750, 77, GROUP]]) {
      setAccess(path, mode, uid, gid);
      await upload(store, `dir/${name}`);
      assertEquals(accessOf(path), `${(mode & 0o777).toString(8)} ${uid}:${gid}`, name);
    }
  }
});

test("a group that cannot be kept does not pass its rights to another", async (store, folder) => {
  for (const [before, after] of [[0o640, "600 0:0"], [0o604, "600 0:0"], [0o664, "644 0:0"]]) {
    setAccess(`${folder}/small`, before);
    await put(store, "small", "new");
    assertEquals(accessOf(`${folder}/small`), after);
  }
}, {
  files: {
    ...diskFiles,
    setOwner() {
      throw new Deno.errors.PermissionDenied();
    },
  },
});

for (const isReplacing of [false, true]) {
  const target = isReplacing ? "that replaces a readable file" : "with a new name";
  test(`a copy ${target} has the access of its private source`, async (store, folder) => {
    const copies: Record<string, Upload> = {
      small: UPLOADS.smallCopy,
      large: UPLOADS.largeCopy,
      hashed: UPLOADS.hashedCopy,
      linkedParts: (store, key) => uploadPart(store, key, 1, "large"),
      copiedParts: (store, key) => uploadPart(store, key, 3, "large"),
    };
    for (const mode of [0o700, 0o640]) {
      const access = `${(mode & 0o666).toString(8)} 77:${GROUP}`;
      for (const key of ["small", "large"]) setAccess(`${folder}/${key}`, mode, 77);
      for (const [name, upload] of Object.entries(copies)) {
        const key = `${mode}/${name}`;
        if (isReplacing) {
          await put(store, key, "old");
          setAccess(`${folder}/${key}`, 0o666, 78, 0);
        }
        await upload(store, key);
        assertEquals(accessOf(`${folder}/${key}`), access, key);
      }
      assertEquals(await readText(store, `${mode}/small`), "text");
    }
  });
}

Deno.test("access: a copy is private if a parent of the served folder hides its source", {
  ignore,
}, async () => {
  await using temp = await TempDir.make();
  const dataDir = `${temp.path}/data`;
  const path = `${temp.path}/home/photos`;
  for (const folder of [dataDir, path]) Deno.mkdirSync(folder, { recursive: true });
  Deno.chmodSync(temp.path, 0o755);
  setAccess(`${temp.path}/home`, 0o750);
  Deno.writeTextFileSync(`${path}/a`, "text");
  const folders = new Map([["photos", { path, isReadOnly: false }]]);
  await using store = await openFileStore({ dataDir, durability: "relaxed", folders });
  await createBucket(store, BUCKET);
  const plan = () => ({ meta: PLAIN_META, checksum: "keep" } as const);
  const from = { bucket: "photos", key: "a" };
  for (const to of [at("a"), { ...from, key: "b" }]) await store.copy({ from, to, plan });
  assertEquals([`${dataDir}/${BUCKET}/a`, `${path}/b`].map(accessOf), [
    "600 0:0",
    accessOf(`${path}/a`),
  ]);
});

test("a copy that leaves a private folder is private", async (store, folder) => {
  await createBucket(store, "other");
  Deno.mkdirSync(`${folder}/safe`, { mode: 0o700 });
  const plan = () => ({ meta: PLAIN_META, checksum: "keep" } as const);
  for (const key of ["small", "large"]) {
    await copy(store, key, `safe/${key}`);
    await copy(store, `safe/${key}`, `safe/${key} copy`);
    assertEquals(accessOf(`${folder}/safe/${key} copy`), accessOf(`${folder}/${key}`));
    await store.copy({ from: at(`safe/${key}`), to: { bucket: "other", key }, plan });
    assertEquals(accessOf(`${folder}/../other/${key}`), "600 0:0");
  }
});

test("a folder with its own access outlives its last object", async (store, folder) => {
  for (const key of ["private/dir/a", "plain/dir/a"]) await put(store, key, "text");
  Deno.chmodSync(`${folder}/private`, 0o710);
  for (const key of ["private/dir/a", "plain/dir/a"]) await store.delete(at(key));
  assertEquals(accessOf(`${folder}/private`), "710 0:0");
  assertEquals([`${folder}/private/dir`, `${folder}/plain`].map(diskFiles.stat), [
    undefined,
    undefined,
  ]);
  assertEquals(await listNames(store, { delimiter: "/" }), ["large", "small"]);
});

for (
  const [kind, files] of [["linked", diskFiles], ["copied", {
    ...diskFiles,
    link: () => false,
  }]]
) {
  test(`a ${kind} version is restored with no more access than it had`, async (store, folder) => {
    const path = `${folder}/file`;
    await store.updateBucket(BUCKET, { versioning: "Enabled" });
    const cases = [[0o640, 0o666, "640"], [0o644, 0o600, "600"]] as const;
    for (const [older, newer, restored] of cases) {
      await put(store, "file", "older");
      setAccess(path, older);
      const { versionId } = await put(store, "file", "newer");
      setAccess(path, newer, 0, 0);
      await store.delete({ ...at("file"), versionId });
      assertEquals(accessOf(path), `${restored} 0:${GROUP}`);
    }
  }, { files });
}

test("other users cannot read objects through zs3's own directories", async (store, folder) => {
  await store.updateBucket(BUCKET, { versioning: "Enabled" });
  await put(store, "small", "new");
  for (const name of [".index", ".tmp", ".versions"]) {
    assertEquals(accessOf(`${folder}/../${name}`), "700 0:0", name);
  }
});

test("a file that a crash left in a folder blocks nothing", async (store, folder) => {
  const leave = () => Deno.writeTextFileSync(`${folder}/%~tmp.new`, "left");
  leave();
  await put(store, "small", "new");
  assertEquals(Deno.readTextFileSync(`${folder}/small`), "new");
  for (const key of ["small", "large"]) await store.delete(at(key));
  leave();
  await store.deleteBucket(BUCKET);
  assertEquals(await store.listBuckets(), []);
}, { isIgnored: false });

test(
  "an overwrite that moves a file back to its plain name keeps its mode",
  async (store, folder) => {
    for (const key of ["dir/name/below", "dir/name"]) await put(store, key, "old");
    await store.delete(at("dir/name/below"));
    Deno.chmodSync(`${folder}/dir/%~=name`, 0o600);
    await put(store, "dir/name", "new");
    assertEquals(await store.findOutage("buckets"), undefined);
    assertEquals(Deno.readTextFileSync(`${folder}/dir/name`), "new");
    assertEquals(accessOf(`${folder}/dir/name`), "600 0:0");
  },
);

const calls: string[] = [];

test("an ordinary PUT and DELETE do not probe their folder", async (store, folder) => {
  await put(store, "a/b/other", "text");
  calls.length = 0;
  await put(store, "a/b/key", "text");
  assertEquals(calls.splice(0), ["create", "setMtime"]);
  await store.delete(at("a/b/key"));
  assertEquals(calls.splice(0), ["setMtime"]);
  await store.delete(at("a/b/other"));
  assertEquals(diskFiles.stat(`${folder}/a`), undefined);
}, {
  isIgnored: Deno.build.os !== "linux",
  files: {
    ...diskFiles,
    create: (path, mode) => (calls.push("create"), diskFiles.create(path, mode)),
    setMtime: (path, mtimeMs) => (calls.push("setMtime"), diskFiles.setMtime(path, mtimeMs)),
    removeDirectory: (path) => (calls.push("removeDirectory"), diskFiles.removeDirectory(path)),
  },
});

test("a copied part stays private if its source is replaced meanwhile", async (store, folder) => {
  await store.index.tree.flush();
  Deno.chmodSync(`${folder}/large`, 0o600);
  await uploadPart(store, "copy", 1, "large", async () => {
    await store.delete(at("large"));
    await store.index.tree.flush();
    await put(store, "large", "public");
  });
  await store.index.tree.flush();
  assertEquals(Deno.statSync(`${folder}/copy`).mode & 0o777, 0o600);
});
