/** Identifies a build, so that it can be told apart from the release with the same number. */

import { VERSION_NUMBER } from "../../src/base/version.ts";

const RELEASE_TAG = `v${VERSION_NUMBER}`;
const SOURCES = ["main.ts", "src", "deno.json", "deno.lock"];

/**
 * Returns "" for the unmodified release tag, otherwise the commit, with ".dirty" if the sources are
 * modified. `given` names the commit or tag where git cannot, as in a container build.
 */
export async function findBuildId(root: string | URL, given: string | undefined): Promise<string> {
  if (given) return given === RELEASE_TAG ? "" : given.replace(/[^0-9A-Za-z.-]/g, "-");
  const commit = await git(root, "rev-parse", "--short=12", "HEAD");
  if (commit === undefined) return "dev";
  if (await git(root, "status", "--porcelain", "--", ...SOURCES) !== "") return `${commit}.dirty`;
  const tags = await git(root, "tag", "--points-at", "HEAD") ?? "";
  return tags.split("\n").includes(RELEASE_TAG) ? "" : commit;
}

/** Returns whether the build with this id was made from the sources that `root` has now. */
export async function isCurrentBuild(root: string | URL, buildId: string): Promise<boolean> {
  if (!/^[0-9a-f]*$/.test(buildId)) return false;
  return await git(root, "diff", "--name-only", buildId || RELEASE_TAG, "--", ...SOURCES) === "";
}

async function git(cwd: string | URL, ...args: string[]): Promise<string | undefined> {
  try {
    const { success, stdout } = await new Deno.Command("git", { args, cwd, stderr: "null" })
      .output();
    return success ? new TextDecoder().decode(stdout).trim() : undefined;
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return undefined;
    throw error;
  }
}
