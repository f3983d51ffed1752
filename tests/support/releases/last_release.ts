/** The commit of each release, oldest first. Fixtures are named after these commits. */
export const COMMITS = {
  "0.1.0": "b3b3913",
  "0.2.0": "f50f774",
  "0.3.0": "08be8c23",
  "0.4.0": "323d37fe",
  "0.5.0": "19cf3e73",
  "0.6.0": "fa7876f3",
  "0.7.0": "89bd82df",
  "0.8.0": "dafe2c2a",
  "0.9.0": "6e57073f",
  "1.0.0-rc.1": "40b66da2",
  "1.0.0-rc.2": "3edf0db3",
  "1.0.0-rc.3": "6176c525",
  "1.0.0-rc.4": "a95eeefb4",
} as const;

export type Version = keyof typeof COMMITS;

export const VERSIONS = Object.keys(COMMITS) as Version[];

/** The release that is the control for this one. */
export const LAST_RELEASE: Version = "1.0.0-rc.4";

/** Returns `first` and all later releases. */
export function releasesSince(first: Version): Version[] {
  return VERSIONS.slice(VERSIONS.indexOf(first));
}

/** Returns whether to test against a release. CI tests the earlier ones in the group `history`. */
export function isTestedRelease(version: Version): boolean {
  return Deno.env.get("ZS3_TEST_RELEASES") !== "last" || version === LAST_RELEASE;
}
