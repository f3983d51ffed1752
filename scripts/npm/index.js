/** The package's entry point. src/server/library/types.d.ts declares its exports. */

import process from "node:process";
import withChild from "./index.cjs";
import { locateDeno, requireBuild } from "./runtime.cjs";

// A child process is preferred, because it shares no globals with the test.
const IS_IN_PROCESS = process.versions.deno !== undefined && !canStartChild();

export async function startServer(options = {}) {
  if (!IS_IN_PROCESS) return await withChild.startServer(options);
  await requireBuild();
  const library = await import(new URL("../../dist/npm/library/mod.js", import.meta.url).href);
  return await library.startServer(options);
}

function canStartChild() {
  const isGranted = (name) => Deno.permissions.querySync({ name }).state === "granted";
  if (Deno.build.standalone || !["run", "env"].every(isGranted)) return false;
  try {
    locateDeno();
    return true;
  } catch {
    return false;
  }
}
