/** The suites of `deno task bench features`, in the order of its table. */

import type { Flags } from "../harness/flags.ts";
import { ADMIN } from "./admin.ts";
import { CACHES } from "./caches.ts";
import { COMMANDS } from "./commands.ts";
import { CONSOLE } from "./console.ts";
import { clusters } from "./deployments.ts";
import { IAM } from "./iam.ts";
import { LIBRARY } from "./library.ts";
import type { Operation, Suite } from "./operation.ts";
import { BODIES } from "./s3/bodies.ts";
import { BUCKETS } from "./s3/buckets.ts";
import { SSE_C, SSE_S3 } from "./s3/encryption.ts";
import { FOLDERS } from "./s3/folders.ts";
import { OBJECT_SETTINGS } from "./s3/object_settings.ts";
import { OBJECTS } from "./s3/objects.ts";
import { UPLOADS } from "./s3/uploads.ts";
import { VERSIONS } from "./s3/versions.ts";
import { WEB } from "./s3/web.ts";
import { SERVICES } from "./services.ts";

export const SINGLE: readonly Suite[] = [
  BODIES,
  OBJECTS,
  OBJECT_SETTINGS,
  SSE_S3,
  SSE_C,
  VERSIONS,
  UPLOADS,
  FOLDERS,
  BUCKETS,
  WEB,
  SERVICES,
  IAM,
  CACHES,
  ADMIN,
  COMMANDS,
  LIBRARY,
  CONSOLE,
];

/** The rows that also run on clusters. `bench cluster` has the plain PUT, GET and LIST. */
const ON_CLUSTERS =
  /^s3-(?:copy|range|delete-objects|tags-put|versions-(?:overwrite|marker|list)|complete|parts-list)/;
/** The share of a row's tasks that a cluster runs, because each write costs it more. */
const CLUSTER_SHARE = 1 / 3;

export const CLUSTER: Suite = {
  deployment: clusters,
  operations: SINGLE.flatMap((suite) => suite.operations)
    .filter(({ name }) => ON_CLUSTERS.test(name))
    .map((operation) => ({
      ...operation,
      name: `cluster-${operation.name}`,
      reference: operation.name,
      count: Math.ceil(operation.count * CLUSTER_SHARE),
      ...operation.tenth && { tenth: `cluster-${operation.tenth}` },
    })),
};

export const OPERATIONS: readonly Operation[] = [...SINGLE, CLUSTER].flatMap((suite) =>
  suite.operations
);

/** Returns the names that `--only` selects, and the plain operations that those rows refer to. */
export function selectRows(flags: Flags): Set<string> {
  return new Set(
    flags.select(OPERATIONS).flatMap(({ name, reference = name }) => [name, reference]),
  );
}
