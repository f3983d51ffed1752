/** Runs the nights of an installation with any release. */

import { assertEquals } from "@std/assert";
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { MiB } from "../../../../src/base/limits.ts";
import type { Installation } from "./installations.ts";
import type { Incident, Plan } from "./live_nights.ts";
import { Machine } from "../machine.ts";

const SCRIPT = "e2e/installation/nights/live_nights.ts";
const IMPORTS = [
  "e2e/installation/nights/workloads.ts",
  "e2e/installation/outcome.ts",
  "e2e/installation/requests.ts",
  "support/simulated_clock.ts",
  "support/until.ts",
  "support/copies/held_copies.ts",
];
const OTHER_USER = 1234;

/** `main` is the `main.ts` of an earlier release. */
export async function runNights(row: Installation, nights: number, main?: string) {
  if (main !== undefined) copyScript(dirname(main));
  const isServerDisk = row.disk === "the server's disk";
  // A server's disk counts as full with less than about 7 MiB left, whatever its size.
  // Where the data grows past the tenth that a backup spares, that must be well below the tenth.
  const diskMiB = !isServerDisk ? 16 : row.data === "cleaned up" ? 128 : 64;
  await using machine = await Machine.open({
    main,
    user: row.isRoot ? "root" : "root without capabilities",
    disks: {
      small: { kind: row.disk === "exFAT" ? "exfat" : "tmpfs", at: "small", sizeMiB: diskMiB },
      large: { kind: "tmpfs", at: "large", sizeMiB: 1024 },
    },
    plugged: ["small", "large"],
    paths: {
      dataDir: isServerDisk ? "small/data" : "large/data",
      folder: "large/photos",
      mirror: "large/mirror",
      backup: "small/backup",
    },
    bucket: "photos",
    otherBuckets: ["jobs"],
    hasDiskAlert: true,
  });
  const { folder, mirror, backup, root } = machine;
  const plan: Plan = {
    paths: { photos: folder, backup, mirror, offSite: `${root}/large/off-site` },
    backupWords: machine.backupWords(),
    workload: row.data,
    dataBytes: diskMiB * MiB * row.percent / 100,
    nights,
    // The past of 30 days would not fit into memory.
    copyFlags: isServerDisk ? ["--keep=5d"] : [],
  };
  writePhotos(folder, row.isRoot ? 3 : 30);
  const { code, text } = await machine.runScript(`tests/${SCRIPT}`, JSON.stringify(plan));
  assertEquals(code, 0, text);
  return text.split("\n").filter((line) => line.startsWith('{"night":')).map((line): Incident =>
    JSON.parse(line)
  );
}

function copyScript(release: string): void {
  // Releases up to 1.0.0-rc.1 have replication in `jobs`.
  const layer = existsSync(`${release}/src/copies`) ? "/src/copies/" : "/src/jobs/";
  for (const file of [SCRIPT, ...IMPORTS]) {
    const source = Deno.readTextFileSync(new URL(`../../../${file}`, import.meta.url));
    const path = `${release}/tests/${file}`;
    Deno.mkdirSync(dirname(path), { recursive: true });
    Deno.writeTextFileSync(path, source.replaceAll("/src/copies/", layer));
  }
}

/** Fills a served folder with another user's files, which everyone may read. */
function writePhotos(folder: string, count: number): void {
  Deno.mkdirSync(folder);
  for (let n = 0; n < count; n++) {
    const path = `${folder}/${n}.jpg`;
    Deno.writeTextFileSync(path, `photo ${n}`, { mode: 0o644 });
    Deno.utimeSync(path, 1e9, 1e9);
    Deno.chownSync(path, OTHER_USER, OTHER_USER);
  }
}
