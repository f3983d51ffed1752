// Tags: soak
/** Runs the random programs on a single server with workers. */

import { randomProgramsTest } from "./programs/suite.ts";

randomProgramsTest("a server with four threads", {
  file: import.meta.url,
  engine: "standalone",
  threads: [4],
  seeds: [1, 6, 13, 14, 827365341],
});
