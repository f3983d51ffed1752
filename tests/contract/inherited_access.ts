/**
 * Restores each kind of entry in each kind of parent, and throws if its access has changed. It is a
 * program, because the umask applies to a whole process. Arguments: `mirror` or `s3`, and the
 * umask.
 */

import { assertEquals } from "@std/assert";
import { execFileSync } from "node:child_process";
import { programCommand } from "../support/programs/program.ts";
import { openRestoreWorld } from "./restore_world.ts";
import { RELEASE_ENVIRONMENT } from "../support/releases/release_data.ts";
import { FAMILY, setfacl, USERS } from "../support/disks/real_users.ts";

interface Access {
  readonly folder: number;
  readonly file?: number;
  readonly gid: number;
  readonly acl?: string;
}

const ACCESS: Record<string, Access> = {
  usual: { folder: 0o755, file: 0o644, gid: 0 },
  private: { folder: 0o700, file: 0o600, gid: 0, acl: `u:${USERS.ann}:r` },
  setgid: { folder: 0o2755, gid: 0 },
  shared: { folder: 0o2770, file: 0o664, gid: 0 },
  family: { folder: 0o2770, file: 0o644, gid: FAMILY },
  default: { folder: 0o755, gid: 0, acl: `d:u:${USERS.eve}:rwx` },
};

/** Creates each kind of entry in each kind of parent. Returns the paths of the entries. */
function fill(root: string): string[] {
  const made: [path: string, mode: number, access: Access][] = [];
  const addFolder = (path: string, access: Access): void => {
    Deno.mkdirSync(path);
    made.push([path, access.folder, access]);
  };
  const addFile = (path: string, access: Access): void => {
    if (access.file === undefined) return;
    Deno.writeTextFileSync(path, "content");
    made.push([path, access.file, access]);
  };
  addFolder(root, ACCESS.usual);
  for (const [parent, outer] of Object.entries(ACCESS)) {
    addFolder(`${root}/${parent}`, outer);
    for (const [name, access] of Object.entries(ACCESS)) {
      const path = `${root}/${parent}/${name}`;
      addFile(`${path}.txt`, access);
      addFolder(path, access);
      addFolder(`${path}/nested`, ACCESS.usual);
      addFile(`${path}/nested/file`, ACCESS.usual);
    }
  }
  // The access is set last, so that no entry inherits any.
  for (const [path, mode, { gid, acl }] of made) {
    Deno.chownSync(path, null, gid);
    Deno.chmodSync(path, mode);
    if (acl !== undefined) setfacl(path, "-m", acl);
  }
  return made.map(([path]) => path.slice(root.length + 1));
}

/** Returns the owner, group, mode, ACL and default ACL of each path. */
function describe(cwd: string, paths: readonly string[]): string[] {
  return execFileSync("getfacl", ["-n", ...paths.map((it) => `./${it}`)], { cwd, encoding: "utf8" })
    .split("\n\n").map((it) => it.replaceAll("\n", " "));
}

Deno.umask(parseInt(Deno.args[1], 8));
const isMirror = Deno.args[0] === "mirror";
await using world = await openRestoreWorld({ isMirror, isWhole: true, hasPast: true });
const { root, zs3, from } = world;
const share = `${root}/folder/share`;
const paths = fill(share);
const before = describe(share, paths);
const changes: string[] = [];
const compare = (step: string, folder: string): void =>
  describe(folder, paths).forEach((now, at) => {
    if (now !== before[at]) changes.push(`${step}: ${before[at]} became ${now}`);
  });
await world.start();
const at = await world.settle();

const to = `${root}/new-folder`;
Deno.mkdirSync(to);
await world.whileStopped(() =>
  zs3(`restore --all --yes ${from} --data-dir=${root}/new --buckets=folder:dir=${to}`)
);
compare("whole server", `${to}/share`);

// The copy has no record of a usual folder, which another umask must not narrow.
if (isMirror && Deno.args[1] === "022") {
  const restore = (line: string) =>
    execFileSync("sh", [
      "-c",
      `umask 077; "$@" restore ${line} ${from} --port=0`,
      "sh",
      ...programCommand(),
    ], { env: { ...Deno.env.toObject(), ...RELEASE_ENVIRONMENT } });
  Deno.mkdirSync(`${root}/strict`);
  await world.whileStopped(() => {
    restore(`--all --yes --detached --data-dir=${root}/other --buckets=folder:dir=${root}/strict`);
    restore(`folder --to=${root}/files`);
  });
  for (const name of ["strict", "files"]) compare(`umask 077, ${name}`, `${root}/${name}/share`);
}

if (isMirror) {
  // The backup names the world's broken link.
  await zs3(`backup --data-dir=${root}/home --to=${root}/backup`, 1);
  compare("backup", `${root}/backup/folder/share`);
}

for (const path of paths.filter((it) => it.split("/").length === 2)) {
  Deno.removeSync(`${share}/${path}`, { recursive: true });
}
await zs3(`restore folder/share/ ${at} --yes`);
compare("existing parents", share);
assertEquals(changes, []);
