/** Checks the Deno version, because the sources and `zs3.js` can be run with any installed Deno. */

import { StartError } from "../base/start_error.ts";

/**
 * The oldest Deno release that has every API in use. Later releases are assumed to be compatible.
 */
const OLDEST = [2, 9] as const;

/**
 * The Deno release that zs3 is tested and shipped with. tests/scripts/deno_version.test.ts lists
 * every file that must repeat it. Both npm and PyPI must have the release.
 */
export const DENO_VERSION = "2.9.10";

/**
 * The first release without known holes in TLS. Earlier ones trust the roots of RUSTSEC-2026-0381
 * and RUSTSEC-2026-0382, do not verify a certificate of X.509 version 1, or have a faulty rustls.
 */
const FIRST_SAFE = "2.9.10";

/** Returns a warning if zs3 runs on this Deno version only with a known fault. */
export function findRuntimeWarning(version: string = Deno.version.deno): string | undefined {
  if (version.localeCompare(FIRST_SAFE, "en", { numeric: true }) >= 0) return undefined;
  return `Deno ${version} has known security holes, and may trust a forged HTTPS certificate. ` +
    `Use Deno ${DENO_VERSION} or later`;
}

/** Throws StartError if the Deno version is too old. */
export function checkRuntime(version: string = Deno.version.deno): void {
  const [major = 0, minor = 0] = version.split(".").map(Number);
  const [oldestMajor, oldestMinor] = OLDEST;
  if (major > oldestMajor || (major === oldestMajor && minor >= oldestMinor)) return;
  throw new StartError(`Deno ${OLDEST.join(".")} or later is needed, and this is Deno ${version}`);
}
