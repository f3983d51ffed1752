/** Sets up a home server whose bucket `photos` suffers an accident. Only mounts need root. */

import { Machine } from "../machine.ts";

/** The mount point of the folder's disk, the folder and the data directory, on the system disk. */
const LAYOUTS = {
  "a served folder": ["disk", "disk/my photos", "data"],
  "a served disk": ["disk", "disk", "data"],
  "a bucket's disk": ["data/photos", "data/photos", "data"],
  "the data directory": ["disk", "disk/data/photos", "disk/data"],
};
export const PLACES = Object.keys(LAYOUTS);
export const DISK_MIB = 32;

export interface Setup {
  readonly place: string;
  readonly hasMirror: boolean;
  /** Whether the backup is on the folder's disk, which the photos fill to 60%, and has links. */
  readonly isCramped: boolean;
  readonly hasCreationTimes: boolean;
}

/** Returns a machine with an empty mount point for the disks `photos`, `blank` and `older`. */
export async function openHome(setup: Setup): Promise<Machine> {
  const { place, hasMirror, isCramped, hasCreationTimes } = setup;
  const [at, folder, dataDir] = LAYOUTS[place].map((path) => `system/${path}`);
  const disk = {
    kind: "ext4",
    at,
    sizeMiB: DISK_MIB,
    lacksCreationTimes: !hasCreationTimes,
  } as const;
  const home = await Machine.open({
    user: "an ordinary user",
    disks: {
      system: { ...disk, at: "system", sizeMiB: 8 * DISK_MIB },
      photos: disk,
      blank: disk,
      older: { ...disk, isOlder: true },
    },
    plugged: ["system"],
    paths: { dataDir, folder, mirror: "mirror", backup: isCramped ? `${at}/backup` : "backup" },
    bucket: "photos",
    hasMirrorFlag: hasMirror,
    serverFlags: ["--threads=2"],
    backupFlags: isCramped ? ["--link"] : [],
  });
  home.isFolderServed = place.startsWith("a served");
  Deno.mkdirSync(home.folder, { recursive: true });
  return home;
}
