/** The suites of `deno task bench features`, in the order of its table. */

import { CACHES } from "./caches.ts";
import type { Suite } from "./operation.ts";
import { BODIES } from "./s3/bodies.ts";
import { SSE_C, SSE_S3 } from "./s3/encryption.ts";
import { FOLDERS } from "./s3/folders.ts";
import { UPLOADS } from "./s3/uploads.ts";
import { VERSIONS } from "./s3/versions.ts";

export const SUITES: readonly Suite[] = [BODIES, SSE_S3, SSE_C, VERSIONS, UPLOADS, FOLDERS, CACHES];
