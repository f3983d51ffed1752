/** Repeats the tests of unusual, stalled and closing connections with `--http=node`. */

import "./select_listener.ts";
import "../e2e/http/expect_continue.test.ts";
import "../e2e/http/header_names.test.ts";
import "../e2e/http/shutdown.test.ts";
import "../faults/stalls.test.ts";
