/**
 * The package's entry point for CommonJS, which runs the server in a child process. It loads no ES
 * module, because Jest by default supports neither `require` nor `import()` for those.
 */

const { DENO_RUN, locateDeno, requireBuild } = require("./runtime.cjs");

/** Returns the function that starts a server. Throws if Deno or the bundles are missing. */
function load() {
  const deno = locateDeno();
  const { startChildServer } = require("../../dist/npm/library/child_process.cjs");
  const args = [...DENO_RUN, "-A", require.resolve("./child.js")];
  return (options) => startChildServer(deno, args, options);
}

let start;
try {
  start = load(); // Later, a test may have replaced the file system or `process.platform`.
} catch {
  // `startServer` builds the bundles, or reports the error.
}

async function startServer(options = {}) {
  if (start === undefined) {
    await requireBuild();
    start = load();
  }
  return await start(options);
}

module.exports = { startServer };
