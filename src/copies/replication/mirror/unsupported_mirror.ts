/** The site of a directory in a cluster, whose buckets can have imported such a target. */

import { invalidArgument } from "../../../base/errors.ts";
import { NO_MIRRORS } from "../../../store/rules/replication_targets.ts";
import { RemoteError } from "../../remote/remote_error.ts";
import type { ServerHealth, ServerSite } from "../targets/site.ts";

const HEALTH: ServerHealth = {
  mayWrite: false,
  outage: NO_MIRRORS,
  savedMs: undefined,
  isSaved: false,
};

export const UNSUPPORTED_MIRROR: ServerSite = {
  accept: () => Promise.reject(invalidArgument(NO_MIRRORS)),
  open: () => Promise.reject(invalidArgument(NO_MIRRORS)),
  start: () => Promise.resolve(),
  update() {},
  findProbe: () => ({ outage: NO_MIRRORS }),
  findHealth: () => Promise.resolve(HEALTH),
  confirmHealth: () => Promise.resolve(HEALTH),
  verifyState: () => Promise.resolve({ kind: "different", reason: NO_MIRRORS }),
  listDeleted: () => Promise.resolve([]),
  forget: () => Promise.resolve(),
  usePast: () => Promise.reject(new RemoteError("NoMirrors", NO_MIRRORS)),
  findOthers: () => Promise.resolve({ buckets: [], bytes: 0 }),
  [Symbol.asyncDispose]: () => Promise.resolve(),
};
