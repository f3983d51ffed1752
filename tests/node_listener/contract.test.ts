/** Repeats the ObjectStore contract with `--http=node`. */

import "./select_listener.ts";
import "../e2e/http/object_store_http.test.ts";
