/** Records the calls that would block this thread if a disk hung. */

import { callsFor, Disk } from "../../../src/base/disk/disk.ts";
import { isLooking } from "../../../src/base/disk/lookups.ts";

/** The calls that go through node:fs, and so through no function of `Deno`. */
const NODE_CALLS = ["existsSync", "statfsSync", "rmdirSync"];

/** Collects the stack of each synchronous call below `roots`, except those of commands. */
export function watchDirectCalls(roots: readonly string[]) {
  const restored = new DisposableStack();
  const stacks = new Set<string>();
  const replace = (target, name: string, value) => {
    const original = target[name];
    target[name] = value;
    restored.defer(() => void (target[name] = original));
  };
  const watch = (target, name: string, isDirect = () => true) => {
    const call = target[name];
    replace(target, name, (...values) => {
      const isBelow = (root: string) => values.some((value) => `${value}`.startsWith(root));
      if (isDirect() && roots.some(isBelow)) {
        const { stackTraceLimit } = Error;
        Error.stackTraceLimit = 30;
        const { stack } = new Error(name);
        Error.stackTraceLimit = stackTraceLimit;
        if (!stack.includes("/src/cli/")) stacks.add(stack);
      }
      return call(...values);
    });
  };
  const watched = new Set();
  const watchNodeCalls = (calls) => {
    if (watched.has(calls)) return;
    watched.add(calls);
    const isLookup = (name: string) => calls !== callsFor("/") && name !== "rmdirSync";
    for (const name of NODE_CALLS) watch(calls, name, () => !(isLookup(name) && isLooking()));
  };
  for (const name of Object.keys(Deno)) if (name.endsWith("Sync")) watch(Deno, name);
  for (const path of ["/", ...roots]) watchNodeCalls(callsFor(path));
  const { setSeparate } = Disk.prototype;
  replace(Disk.prototype, "setSeparate", function (isSeparate: boolean) {
    watchNodeCalls(this.calls);
    setSeparate.call(this, isSeparate);
  });
  return Object.assign(restored, { stacks });
}
