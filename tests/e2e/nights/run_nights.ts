/** Builds the disks of an installation, and runs its nights with any release. */

import { assertEquals } from "@std/assert";
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { DENO_FLAGS } from "../../../scripts/build/compile.ts";
import { MiB } from "../../../src/base/limits.ts";
import { SmallDisk } from "../../support/disks/small_disk.ts";
import { scriptOptions } from "../../support/programs/child.ts";
import { MAIN } from "../../support/programs/program.ts";
import type { Installation } from "./installations.ts";
import type { Incident, Plan } from "./live_nights.ts";

const SCRIPT = "e2e/nights/live_nights.ts";
const IMPORTS = [
  "e2e/nights/workloads.ts",
  "support/simulated_clock.ts",
  "support/until.ts",
  "support/copies/held_copies.ts",
];
/** Without capabilities, root is an ordinary user who can still read the source tree. */
const UNPRIVILEGED = ["--bounding-set=-all", "--inh-caps=-all"];
const OTHER_USER = 1234;

/** `main` is the `main.ts` of an earlier release. */
export async function runNights(row: Installation, nights: number, main = MAIN) {
  const tests = `${dirname(main)}/tests`;
  if (main !== MAIN) copyScript(dirname(main));
  const isServerDisk = row.disk === "the server's disk";
  // A server's disk counts as full with less than about 7 MiB left, whatever its size.
  // Where the data grows past the tenth that a backup spares, that must be well below the tenth.
  const diskMiB = !isServerDisk ? 16 : row.data === "cleaned up" ? 128 : 64;
  await using disk = await SmallDisk.mount(row.disk === "exFAT" ? "exfat" : "tmpfs", diskMiB);
  await using large = await SmallDisk.mount("tmpfs", 1024);
  const plan: Plan = {
    paths: {
      data: `${(isServerDisk ? disk : large).path}/data`,
      photos: `${large.path}/photos`,
      backup: `${disk.path}/backup`,
      mirror: `${large.path}/mirror`,
      offSite: `${large.path}/off-site`,
    },
    workload: row.data,
    dataBytes: diskMiB * MiB * row.percent / 100,
    nights,
    // The past of 30 days would not fit into memory.
    copyFlags: isServerDisk ? ["--keep=5d"] : [],
  };
  writePhotos(plan.paths.photos, row.isRoot ? 3 : 30);
  const deno = [Deno.execPath(), "run", "--quiet", ...DENO_FLAGS, `${tests}/${SCRIPT}`];
  const args = [...row.isRoot ? [] : UNPRIVILEGED, ...deno, JSON.stringify(plan)];
  const result = await new Deno.Command("setpriv", { ...scriptOptions(main, [], {}), args })
    .output();
  const [stdout, stderr] = [result.stdout, result.stderr].map((it) => new TextDecoder().decode(it));
  assertEquals(result.code, 0, stdout + stderr);
  return stdout.split("\n").filter(Boolean).map((line): Incident => JSON.parse(line));
}

function copyScript(release: string): void {
  // Releases up to 1.0.0-rc.1 have replication in `jobs`.
  const layer = existsSync(`${release}/src/copies`) ? "/src/copies/" : "/src/jobs/";
  for (const file of [SCRIPT, ...IMPORTS]) {
    const source = Deno.readTextFileSync(new URL(`../../${file}`, import.meta.url));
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
