// Tags: slow

/** Tests that copies and backups hold the owners and ACLs of files and folders. */

import { assertEquals, assertMatch } from "@std/assert";
import { readdirSync } from "node:fs";
import { openRestoreWorld } from "../../contract/restore_world.ts";
import {
  FAMILY,
  getfacl,
  lacksUsers,
  readersOf,
  setfacl,
  USERS,
} from "../../support/disks/real_users.ts";
import { until } from "../../support/until.ts";

const { ann, bob, eve } = USERS;
const ENTRIES: [name: string, mode: number, uid: number, acl: string][] = [
  ["", 0o2775, bob, ""],
  ["private/", 0o700, 0, `u:${ann}:rwx`],
  ["private/photo", 0o664, 0, ""],
  ["home/", 0o700, ann, ""],
  ["home/letter", 0o600, ann, ""],
  ["diary", 0o600, bob, `u:${eve}:r`],
  ["open/", 0o755, 0, `d:u:${eve}:rwx`],
  ["open/plain/", 0o755, 0, ""],
  ["open/plain/note", 0o640, 0, ""],
  ["open/note", 0o660, 0, ""],
  ["open/named", 0o600, 0, `u:${ann}:rw`],
];

function fill(root: string): void {
  for (const [name, mode, uid, acl] of ENTRIES) {
    const path = `${root}/${name}`;
    if (name === "" || name.endsWith("/")) Deno.mkdirSync(path);
    else Deno.writeTextFileSync(path, name);
    setfacl(path, "-b");
    Deno.chownSync(path, uid, FAMILY);
    Deno.chmodSync(path, mode);
    if (acl !== "") setfacl(path, "-m", acl);
  }
}

function describe(root: string): string[] {
  return readdirSync(root, { recursive: true }).concat("").sort()
    .map((name) => `${name}: ${getfacl(`${root}/${name}`)}`);
}

for (const isMirror of [true, false]) {
  Deno.test(`${isMirror ? "a mirror" : "an S3 copy"} holds the access of files and folders`, {
    ignore: lacksUsers,
  }, async (t) => {
    await using world = await openRestoreWorld({ isMirror, isWhole: true, hasPast: true });
    const { root, zs3, from } = world;
    const share = `${root}/folder/share`;
    Deno.chmodSync(root, 0o755);
    Deno.chmodSync(`${root}/folder`, 0o711);
    fill(share);
    await world.start();
    /** Waits until the copy has recorded the changes by hand. */
    const recorded = async (): Promise<string> => {
      let at = "";
      let count = 0;
      await until(async () => {
        at = await world.settle();
        const to = `${root}/out-${Date.now()}-${count++}`;
        await zs3(`restore folder ${at} --to=${to}`);
        return await Promise.try(() => `${describe(`${to}/share`)}`).catch(() => "") ===
          `${describe(share)}`;
      }, "a restore to a directory with the same access");
      return at;
    };
    const at = await recorded();
    const before = describe(share);

    await t.step("a deleted folder returns with its access", async () => {
      Deno.removeSync(share, { recursive: true });
      await zs3(`restore folder/share/ ${at} --yes`);
      assertEquals(describe(share), before);
      const readers = ["private/photo", "home/letter", "diary", "open/note"]
        .map((name) => readersOf(`${share}/${name}`));
      assertEquals(readers, ["ann", "ann", "bob eve", "ann bob"]);
      assertMatch(await zs3(`restore folder/share/ ${at} --yes`), /\b0 not verified/);
    });

    await t.step("a restore takes a later right away, and gives none back", async () => {
      setfacl(`${share}/diary`, "--set", `u::rw,u:${ann}:r,g::-,o::-`);
      await recorded();
      assertMatch(await zs3(`restore folder/share/ ${at} --yes`), /diary: .*its ACL was/);
      assertEquals(readersOf(`${share}/diary`), "bob");
    });

    await t.step("a change of a folder's ACL alone is recorded", async () => {
      await recorded();
      setfacl(`${share}/private`, "-m", `u:${eve}:rwx`);
      await recorded();
    });

    await t.step("a restore of the whole server", async () => {
      const to = `${root}/new-folder`;
      Deno.mkdirSync(to);
      await world.whileStopped(() =>
        zs3(`restore --all --yes ${from} --data-dir=${root}/new --buckets=folder:dir=${to}`)
      );
      assertEquals(describe(`${to}/share`), describe(share));
      assertEquals(Deno.statSync(to).mode & 0o777, 0o711);
    });

    if (!isMirror) return;
    await t.step("a backup, also of a file that has only a new ACL", async () => {
      const backup = `${root}/backup`;
      for (const id of [ann, bob]) {
        setfacl(`${share}/open/named`, "--set", `u::rw,u:${id}:r,g::-,o::-`);
        await zs3(`backup --data-dir=${root}/home --to=${backup}`, 1); // It names the broken link.
        assertEquals(describe(`${backup}/folder/share`), describe(share));
        // As on another disk, the next backup finds a file of its own.
        const file = `${backup}/folder/share/open/named`;
        const { mtime } = Deno.statSync(file);
        Deno.removeSync(file);
        Deno.writeTextFileSync(file, "open/named");
        Deno.utimeSync(file, mtime, mtime);
      }
    });
  });
}
