/**
 * Holds the copies of the servers under test, except while a test waits. A forgotten wait then
 * fails every time, instead of only on a slow machine.
 */

import { rmSync, writeFileSync } from "node:fs";

const PRELOAD = new URL("./held_copies_preload.js", import.meta.url).href;

/** The number of waits and other scopes in which copies advance. */
let scopes = 0;
/** For each child process, the file that exists while its copies may advance. */
const flagFiles = new Set<string>();

Object.assign(globalThis, { zs3MayCopy: () => scopes > 0 });

/** Lets all copies advance until the result is disposed. */
export function letCopiesRun(): Disposable {
  if (++scopes === 1) flagFiles.forEach(update);
  return {
    [Symbol.dispose]() {
      if (--scopes === 0) flagFiles.forEach(update);
    },
  };
}

/** Lets the copies advance during a command that waits for them itself. */
export function letCopiesRunFor([command, action = ""]: readonly string[]): Disposable | undefined {
  const waits = command === "rekey" ||
    (command === "replication" && ["wait", "erase"].includes(action));
  return waits ? letCopiesRun() : undefined;
}

/** Returns the flag of Deno and the variable that hold the copies of a child process. */
export function holdChildCopies(flagFile: string) {
  flagFiles.add(flagFile);
  update(flagFile);
  return {
    denoFlag: `--preload=${PRELOAD}`,
    environment: { TEST_COPY_FLAG_FILE: flagFile },
    [Symbol.dispose]: () => void flagFiles.delete(flagFile),
  };
}

function update(flagFile: string): void {
  if (scopes > 0) writeFileSync(flagFile, "");
  else rmSync(flagFile, { force: true });
}
