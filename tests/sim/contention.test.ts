// Tags: soak

/** Tests that competing changes of one key do not preempt each other until they fail. */

import { IS_EXHAUSTIVE } from "../support/exhaustive.ts";
import { deleteThroughAllNodes } from "./targeted.ts";

/** The one-way latency, which stands for a distant node or an overloaded machine. */
const DELAY_MS = 60;

for (let seed = 1; seed <= (IS_EXHAUSTIVE ? 100 : 10); seed++) {
  Deno.test(
    `three slow nodes that delete the same versions all succeed, seed ${seed}`,
    () => deleteThroughAllNodes(seed, DELAY_MS),
  );
}
