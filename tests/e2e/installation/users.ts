/** The users as whom a machine runs zs3. All can read the source tree and Deno's cache. */

import { UNPRIVILEGED } from "../../support/programs/unprivileged.ts";

/** The groups that the server's user shares with the other users of a served folder. */
export const FAMILY = 4321;
export const WORK = 4322;

/** The prefix of a command line that runs it as each user. */
export const LAUNCHERS = {
  /** The user of many containers. */
  "root": [],
  /** A user to whom permissions apply, and who sees the real owners of other users' files. */
  "root without capabilities": [
    "setpriv",
    `--groups=${FAMILY},${WORK}`,
    "--bounding-set=-all",
    "--inh-caps=-all",
  ],
  /** A user whose id is not 0, in a namespace that has no other user. */
  "an ordinary user": UNPRIVILEGED,
} as const;
