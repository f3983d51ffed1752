/** Finds the disks that the system expects, but that are not mounted. */

import { dirname } from "node:path";
import { findDevice } from "./disk_usage.ts";
import { isWithin } from "./paths.ts";

export const FSTAB_PATH = "/etc/fstab";

/** Returns a mount point in fstab that is or contains the real path `path`, and is not mounted. */
export function findUnmounted(path: string, fstabPath: string): string | undefined {
  return listMountPoints(fstabPath).find((mountPoint) => {
    const device = isWithin(mountPoint, path) ? findDevice(mountPoint) : undefined;
    return device !== undefined && device === findDevice(dirname(mountPoint));
  });
}

/** Omits the root directory and bind mounts, which can have the device number of their parent. */
function listMountPoints(fstabPath: string): string[] {
  let text: string;
  try {
    text = Deno.readTextFileSync(fstabPath);
  } catch {
    return []; // Many systems have no such file.
  }
  return text.split("\n").flatMap((line) => {
    const [source = "", target = "", , options = ""] = line.trim().split(/\s+/);
    const mountPoint = target.replaceAll("\\040", " ").replace(/\/+$/, "");
    const isBind = options.split(",").some((option) => option === "bind" || option === "rbind");
    return source.startsWith("#") || !mountPoint.startsWith("/") || isBind ? [] : [mountPoint];
  });
}
