/**
 * Assigns the test files to CI's groups. `.ci/run` always runs `core`, and one other group in turn.
 * `.ci/install_clients` lists the programs of each group.
 */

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
  files: ["e2e/files/", "e2e/monitoring/"],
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
  minio: inFolder("clients", "mc", "minio_", "remote_", "replication_"),
  applications: ["clients/"],
  // This group also adds the releases before the last one to the upgrade tests in `core`.
  releases: inFolder(
    "e2e/upgrades",
    "cache_upgrade",
    "released_lifecycle",
    "released_node",
    "replication_upgrade",
    "stopped_upgrade",
  ),
  // No break depends on these long files.
  simulations: [
    "faults/replication_year",
    "e2e/replication/replication_cost",
    "sim/mutations",
    "sim/version_races",
  ],
  // This group also runs the tier `node`, ARM and Wine.
  systems: ["e2e/http/", "e2e/threads/"],
};

/** Takes a path relative to this folder. */
export function groupOf(file: string): string {
  const matches = (prefix: string): boolean => file.startsWith(prefix);
  return Object.keys(GROUPS).find((name) => GROUPS[name]?.some(matches)) ?? "core";
}
