/**
 * Locates the Deno executable and the bundles of the installed package. It uses `require.resolve`
 * instead of `node:fs` and `node:path`, which test suites often replace.
 */

const process = require("node:process");

/** The arguments that make Deno ignore the configuration of the user's project. */
const DENO_RUN = ["run", "--no-config", "--no-lock", "--no-prompt", "--unstable-net"];

/** Returns the executable in Deno's package for this platform. */
function locateDeno() {
  const { platform, arch } = process;
  const name = `@deno/${platform}-${arch}${platform === "linux" ? "-glibc" : ""}`;
  try {
    return require.resolve(`${name}/package.json`)
      .replace(/package\.json$/, platform === "win32" ? "deno.exe" : "deno");
  } catch (cause) {
    throw new Error(
      `the package ${name} is not installed. Install zs3 from a tarball or a git URL, with its ` +
        "optional dependencies, on macOS, Windows, or Linux with glibc.",
      { cause },
    );
  }
}

/**
 * Returns the environment without NODE_OPTIONS. Deno would load the modules that it names, such as
 * the loader of Yarn's Plug'n'Play, which are meant for Node.js.
 */
function denoEnvironment() {
  const variables = Object.entries(process.env).filter(([name]) => !/^NODE_OPTIONS$/i.test(name));
  return Object.fromEntries(variables);
}

let building;

/** Resolves when `dist/npm` exists. An installation from git without scripts builds it first. */
async function requireBuild() {
  try {
    require.resolve("../../dist/npm/zs3.js");
  } catch {
    building ??= require("./build_installed.cjs").buildInstalled(locateDeno(), denoEnvironment());
    await building;
  }
}

module.exports = { DENO_RUN, denoEnvironment, locateDeno, requireBuild };
