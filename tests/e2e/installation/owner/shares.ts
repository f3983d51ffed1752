/** Draws the folders and files of a share, with the access that people give them. */

import type { SeededRandom } from "../../../support/seed.ts";
import { FAMILY, WORK } from "../users.ts";
import { USERS } from "./tree.ts";

const ALICE = USERS.alice.uid;
const CAROL = USERS.carol.uid;

/** An owner and group, a mode, and ACL entries. Each admits the server, which is user 0. */
type Access = readonly [owner: string, mode: string, acl?: string];

const FOLDERS: readonly Access[] = [
  ["0:0", "755"],
  ["0:0", "700"],
  [`0:${FAMILY}`, "750"],
  [`0:${FAMILY}`, "700", `u:${CAROL}:rx`],
  [`${ALICE}:${FAMILY}`, "770"],
  [`${ALICE}:${FAMILY}`, "2770"],
  [`${ALICE}:${FAMILY}`, "2775"],
  [`${ALICE}:${FAMILY}`, "2770", `d:g:${FAMILY}:rwx,d:o::-`],
  [`${ALICE}:${FAMILY}`, "700", `u:0:rwx,d:u:0:rwx,d:u:${ALICE}:rwx`],
  [`${CAROL}:${WORK}`, "2770", `u:${ALICE}:rx,d:u:${ALICE}:rx`],
];

const FILES: readonly Access[] = [
  ["0:0", "644"],
  ["0:0", "600"],
  [`0:${FAMILY}`, "600", `u:${CAROL}:rw`],
  [`${ALICE}:${FAMILY}`, "660"],
  [`${ALICE}:${FAMILY}`, "664"],
  [`${CAROL}:${WORK}`, "640", `u:${ALICE}:r`],
];

/**
 * Returns a script that fills a share with files from last year. Each kind of access is used for
 * two top-level folders, so that many moves stay within one kind.
 */
export function drawShare(random: SeededRandom): string {
  const lines = ["a", "b", "c"].flatMap((name) => {
    const usual = random.pick(FOLDERS);
    const folders = [1, 2].flatMap((n) => ["", "/trip", "/trip/day"].map((it) => name + n + it));
    return folders.flatMap((folder) => [
      `mkdir ${folder}`,
      setAccess(folder, folder.includes("/") && random.oneIn(5) ? random.pick(FOLDERS) : usual),
      ...["x", "y"].map((file) => `${folder}/${file}.jpg`).flatMap((path) => [
        `printf 'original ${path}' > ${path}; touch -d '1 year ago' ${path}`,
        drawFileAccess(random, path),
      ]),
    ]);
  });
  return [...lines, "ln -s x.jpg a1/near.lnk", "ln -s ../c1/x.jpg b1/far.lnk"].join("\n");
}

export function drawFolderAccess(random: SeededRandom, path: string): string {
  return setAccess(path, random.pick(FOLDERS));
}

export function drawFileAccess(random: SeededRandom, path: string): string {
  return setAccess(path, random.pick(FILES));
}

function setAccess(path: string, [owner, mode, acl]: Access): string {
  // With fewer than five digits, chmod preserves the setgid bit of a folder.
  const plain = `setfacl -b ${path}; chown ${owner} ${path}; chmod ${
    mode.padStart(5, "0")
  } ${path}`;
  return acl === undefined ? plain : `${plain}; setfacl -m ${acl} ${path}`;
}
