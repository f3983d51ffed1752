/** Repeats the tests of a cluster, of links and of several threads with `--http=node`. */

import "./select_listener.ts";
import "../e2e/cluster/cluster_smoke.test.ts";
import "../e2e/commands/share.test.ts";
import "../e2e/threads/follow_load.test.ts";
