import { findFreePorts } from "../tests/support/free_ports.ts";

/** Returns an unused port on 127.0.0.1, for programs that cannot choose one themselves. */
export function findFreePort(): number {
  return findFreePorts(1);
}
