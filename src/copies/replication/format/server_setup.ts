/** Describes how a single server runs, which its copies record for a restore on a new machine. */

import { type FileOwner, identifyUser } from "../../../base/system_users.ts";

export interface ServerSetup {
  /** The absolute path. */
  readonly dataDir: string;
  /** The user that the server runs as. It is absent on Windows. */
  readonly user?: FileOwner;
}

/** The key of the record in a mirror's system bucket. */
export const SETUP_KEY = "setup.json";

/** The process's user, cached so that an idle server does not read its system disk. */
let user: FileOwner | undefined;

export function describeSetup(dataDir: string): ServerSetup {
  const uid = Deno.uid();
  const gid = Deno.gid();
  if (uid === null || gid === null) return { dataDir };
  user ??= identifyUser({ uid, gid });
  return { dataDir, user };
}
