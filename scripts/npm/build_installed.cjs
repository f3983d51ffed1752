/** Builds the bundles of a package that was installed from git without its install script. */

const { execFile } = require("node:child_process");
const { cpSync, existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } = require("node:fs");
const { tmpdir } = require("node:os");
const { dirname, join } = require("node:path");
const process = require("node:process");
const { promisify } = require("node:util");

const ROOT = join(__dirname, "..", "..");
const BUNDLES = join(ROOT, "dist", "npm");

async function buildInstalled(deno, env) {
  if (existsSync(BUNDLES)) return; // Jest's resolver caches that a file was missing.
  process.stderr.write("zs3: building the program once, because its install script did not run\n");
  mkdirSync(dirname(BUNDLES), { recursive: true });
  const output = mkdtempSync(`${BUNDLES}-`);
  // Deno refuses to run TypeScript inside node_modules, so the build uses a copy.
  const copy = mkdtempSync(join(tmpdir(), "zs3-sources-"));
  try {
    for (const name of ["LICENSE", ...require("../../package.json").files]) {
      if (name !== "dist/npm") cpSync(join(ROOT, name), join(copy, name), { recursive: true });
    }
    const built = join(output, "npm"); // Unlike `output`, it is readable by all users.
    const args = ["run", "-A", "scripts/npm/build.ts", built];
    await promisify(execFile)(deno, args, { cwd: copy, env });
    renameSync(built, BUNDLES);
  } catch (error) {
    // Test runners start several processes at once, and only the first rename succeeds.
    if (!existsSync(BUNDLES)) throw error;
  } finally {
    for (const dir of [copy, output]) rmSync(dir, { recursive: true, force: true });
  }
}

module.exports = { buildInstalled };
