// Tags: soak
/** Runs the random programs on a single server with workers. */

import { randomProgramsTest } from "./programs/suite.ts";

randomProgramsTest("a server with four threads", {
  file: import.meta.url,
  engine: "standalone",
  threads: [4],
  // Seed 133 appends to a bucket that has a copy.
  seeds: [1, 6, 13, 14, 133, 827365341],
});
