/** Repeats the tests of the JavaScript clients with `--http=node`. */

import "./select_listener.ts";
import "../clients/aws_sdk/objects.test.ts";
import "../clients/aws_sdk/presigned.test.ts";
import "../clients/minio_js.test.ts";
