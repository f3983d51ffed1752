// Tags: soak
/** Runs the random programs on one thread. The soak tier runs the three such files in parallel. */

import { randomProgramsTest } from "./programs/suite.ts";

randomProgramsTest("a server with one thread", {
  file: import.meta.url,
  engine: "standalone",
  threads: [1],
  // Seeds 2, 3, 8 and 11 delete the two newest versions of a key in one batch.
  // Seeds 5 and 41 append, and the second one has a mirror.
  // The last seed writes below a renamed file in a served folder.
  seeds: [2, 3, 5, 8, 9, 11, 41, 186134049],
});
