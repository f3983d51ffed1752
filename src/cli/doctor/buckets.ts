/** Checks that each bucket's directory exists and is writable. Makes no lasting changes. */

import { existsSync } from "node:fs";
import { count } from "../../base/quantities.ts";
import { shell } from "../../base/shell.ts";
import { findUnrepairedProblems } from "../../jobs/maintenance/check_state.ts";
import { DamagedObjects } from "../../store/damaged_objects.ts";
import { systemReason } from "../../base/start_error.ts";
import { CatalogView } from "../../standalone/catalog/catalog_view.ts";
import { catalogPath } from "../../base/disk/data_dir.ts";
import { diskFiles, ifOwner } from "../../base/disk/files.ts";
import { SkippedFiles } from "../../standalone/files/skipped_files.ts";
import { BUCKET_TEMP } from "../../standalone/files/temp_files.ts";
import { SYSTEM_BUCKET } from "../../store/names.ts";
import { about, type Finding } from "./finding.ts";
import { BucketPlaces } from "../../standalone/files/bucket_places.ts";

/** Files that `doctor` opens to find unreadable ones, which takes about two seconds. */
const DOCTOR_WALK_ENTRIES_MAX = 100_000;
const NAMED_MAX = 5;

export function examineBuckets(dataDir: string): Finding {
  const places = new BucketPlaces(diskFiles, dataDir);
  const folders = places.list().filter((name) => existsSync(places.pathOf(name)));
  const recorded = readCatalog(dataDir, (view) => view.read.listBuckets());
  const missing = (recorded ?? []).map(({ name }) => name).filter((name) =>
    !folders.includes(name)
  );
  const mounted = readCatalog(dataDir, (view) => view.read.listMounted()) ?? [];
  const findProblem = (name: string): string | undefined => {
    const folder = places.pathOf(name);
    if (places.isReadOnly(name)) return undefined;
    const problem = findWriteProblem(folder, name);
    if (!mounted.includes(name) || existsSync(`${folder}/${BUCKET_TEMP}`)) return problem;
    // A read-only disk has no temp directory either.
    return `the disk of ${name} is not mounted${problem === undefined ? "" : ", or is read-only"}`;
  };
  const problems = [
    ...(recorded === undefined ? ["the catalog cannot be read, so buckets may be missing"] : []),
    ...missing.map((name) => `${name} has no directory`),
    ...folders.flatMap((name) => findProblem(name) ?? []),
  ];
  const { ok, bad } = about("buckets");
  if (problems.length === 0) {
    const or = folders.some((name) => places.isReadOnly(name)) ? " or configured as readonly" : "";
    return ok(`${folders.filter((name) => name !== SYSTEM_BUCKET).length}, all writable${or}`);
  }
  const more = problems.length > NAMED_MAX ? `, and ${problems.length - NAMED_MAX} more` : "";
  return bad(problems.slice(0, NAMED_MAX).join("; ") + more);
}

/** Returns a finding for each file or directory that a server would not serve. */
export async function examineFiles(dataDir: string): Promise<Finding[]> {
  const problems = await new SkippedFiles(diskFiles, dataDir).list(DOCTOR_WALK_ENTRIES_MAX);
  const { ok, bad } = about("files");
  if (problems.length > 0) return problems.map((problem) => bad([problem]));
  const sample = `a sample of up to ${DOCTOR_WALK_ENTRIES_MAX} can be opened`;
  return [ok(`${sample}; only zs3 check verifies their contents`)];
}

/** Reports the damage that an earlier scrub, check or read has recorded. */
export function examineKnownDamage(dataDir: string): Finding[] {
  const { size } = new DamagedObjects(dataDir);
  const damaged = `${count(size, "object is", "objects are")} damaged: zs3 status names them`;
  const unrepaired = findUnrepairedProblems(dataDir);
  return [size === 0 ? undefined : damaged, unrepaired && [unrepaired]]
    .filter((found) => found !== undefined).map(about("damage").bad);
}

/**
 * Reports the buckets that anonymous clients can list but not read. That is valid, but it is also
 * the state of a public bucket after an upgrade from the first release to the second.
 */
export function examinePublicAcls(dataDir: string): Finding[] {
  // A public bucket of the first release gets its policy when the server next starts.
  const list = (view: CatalogView) => view.version === 1 ? [] : view.read.listBuckets();
  const buckets = readCatalog(dataDir, list) ?? [];
  const listed = buckets.filter(({ acl, policy }) => acl === "public-read" && policy === null);
  return listed.map(({ name }) =>
    `the ACL public-read of ${name} allows anonymous listings only; ` +
    shell`to publish its objects, start once with --buckets=${name}:public`
  ).map(about("access").note);
}

/** Returns undefined if the catalog exists and cannot be read. */
function readCatalog<T>(dataDir: string, list: (view: CatalogView) => T[]): T[] | undefined {
  if (!existsSync(catalogPath(dataDir))) return [];
  try {
    using view = CatalogView.open(catalogPath(dataDir));
    return list(view);
  } catch {
    return undefined;
  }
}

function findWriteProblem(folder: string, name: string): string | undefined {
  try {
    const { mtime } = Deno.statSync(folder);
    // No key maps to this name.
    const probe = Deno.makeTempDirSync({ dir: folder, prefix: "%~tmp." });
    Deno.removeSync(probe);
    if (mtime !== null) ifOwner(() => Deno.utimeSync(folder, mtime, mtime));
    return undefined;
  } catch (error) {
    return `${name} is not writable: ${systemReason(error)}`;
  }
}
