/** The only place that holds the version number. A release is the commit with the tag `vNUMBER`. */
export const VERSION_NUMBER = "1.0.0-rc.5";

/**
 * SemVer build metadata, which scripts/build/stage.ts replaces: empty for a release, and otherwise
 * the commit. It stays "dev" for a program that runs from its sources.
 */
const BUILD: string = "dev";

/** The version in the banner, status and metrics, such as `0.8.0` or `0.8.0+4cf5817a01b2`. */
export const VERSION: string = BUILD === "" ? VERSION_NUMBER : `${VERSION_NUMBER}+${BUILD}`;
