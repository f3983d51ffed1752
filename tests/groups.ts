/**
 * Divides the tier `all` among CI's jobs, by the programs that they need and by their duration.
 * `.ci/run` always runs `quick`, `core` and one other group. `.ci/install_clients` lists the
 * programs of each group.
 */

import { TIERS } from "./tiers.ts";

const inFolder = (folder: string, ...names: string[]): string[] =>
  names.map((name) => `${folder}/${name}`);

/** The path prefixes of each group. The first match decides, and any other file is in `core`. */
export const GROUPS: Readonly<Record<string, readonly string[]>> = {
  core: inFolder("clients", "aws_sdk/", "aws4fetch", "aws_cli_2", "boto3", "rclone", "restic"),
  // The manual's commands include those of the build caches.
  "build-tools": [
    "clients/build_caches/",
    "clients/artifacts",
    "e2e/caches/",
    "e2e/packaging/readme",
  ],
  packaging: ["e2e/packaging/"],
  clusters: ["e2e/cluster/", "network/"],
  files: ["e2e/installation/accidents/", "e2e/files/", "e2e/monitoring/"],
  browsers: [
    "console/",
    "e2e/console/",
    ...inFolder(
      "clients",
      "browser",
      "embedding_page",
      "foreign_scripts",
      "uploaded_page",
      "website",
    ),
  ],
  clients: [
    "clients/",
    ...inFolder("copies/providers", "encrypted_targets", "interrupted_uploads", "provider"),
  ],
  // No break depends on these files. This group also adds the releases before the last one to the
  // upgrade tests in `core`.
  history: [
    ...inFolder(
      "e2e/upgrades",
      "cache_upgrade",
      "released_node",
      "replication_upgrade",
      "stopped_upgrade",
    ),
    ...inFolder("copies/setting_up", "replication_cost", "replication_year"),
    ...inFolder("sim", "mutations", "version_races"),
  ],
  // This group also runs ARM and Wine.
  systems: ["e2e/http/", "e2e/threads/", "node_listener/"],
};

/** The path prefixes of the sources that each group tests. The first match decides. */
export const SOURCES: Readonly<Record<string, readonly string[]>> = {
  browsers: inFolder("src", "console/", "api/console/", "api/share/"),
  "build-tools": inFolder("src", "api/cache/", "jobs/quotas/"),
  packaging: [
    ...inFolder("scripts", "appliance/", "build/", "helm/", "npm/", "python/", "release/"),
    ".github/workflows/",
    "package.json",
    "pyproject.toml",
    "src/server/library/",
  ],
  history: ["tests/fixtures/", "src/copies/replication/"],
  clusters: ["src/cluster/"],
  files: inFolder("src", "standalone/", "base/disk/", "jobs/alerts/", "server/metrics/"),
  clients: [
    ...inFolder("src/api", "s3/", "auth/", "localstack/", "minio/"),
    ...inFolder("src", "cli/mc/", "copies/minio_drives/", "copies/remote/"),
  ],
  systems: inFolder("src", "base/http/", "server/ports/", "server/workers/"),
};

/**
 * Returns the group other than `core` to which most of the changed paths belong. `turn` breaks a
 * tie, so all groups take turns if no path belongs to one.
 */
export function chooseGroup(changedPaths: readonly string[], turn: number): string {
  const owners = changedPaths.map((path) =>
    findOwner(SOURCES, path) ?? findOwner(GROUPS, path.replace(/^tests\//, ""))
  );
  const countOf = (name: string): number => owners.filter((owner) => owner === name).length;
  const names = Object.keys(GROUPS).filter((name) => name !== "core");
  const countMax = Math.max(...names.map(countOf));
  const leaders = names.filter((name) => countOf(name) === countMax);
  return leaders[turn % leaders.length] ?? "core";
}

/** Returns `quick` or a name in `GROUPS`. Takes a path relative to this folder. */
export function groupOf(file: string): string {
  return TIERS.quick?.includes(file) ? "quick" : findOwner(GROUPS, file) ?? "core";
}

function findOwner(table: typeof GROUPS, path: string): string | undefined {
  return Object.keys(table).find((name) => table[name]?.some((prefix) => path.startsWith(prefix)));
}
