/** Asks the kernel whether a program has a file open for writing. */

import { unlessThrown } from "../errors.ts";
import { createAclCalls } from "./acl_calls.ts";
import { isSharedFileSystem } from "./file_system_types.ts";

const calls = createAclCalls();

/**
 * Returns undefined unless this is Linux, and the process owns the file or has CAP_LEASE. The
 * answer is also unknown for a shared file system, whose writers may be on another machine.
 */
export function hasWriter(path: string): boolean | undefined {
  if (unlessThrown(Error, () => isSharedFileSystem(path)) !== false) return undefined;
  const isGranted = calls.tryLease(path);
  return isGranted === undefined ? undefined : !isGranted;
}
