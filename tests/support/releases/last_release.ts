/** The release that is the control for this one. */
export const LAST_RELEASE = { version: "0.9.0", commit: "6e57073f" } as const;

/**
 * Returns whether to test against a release, which is named by its version or its commit. CI sets
 * `ZS3_TEST_RELEASES=last` unless it is the turn of the earlier ones.
 */
export function isTestedRelease(name: string): boolean {
  return Deno.env.get("ZS3_TEST_RELEASES") !== "last" ||
    name === LAST_RELEASE.version || name === LAST_RELEASE.commit;
}
