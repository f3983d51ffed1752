/** The protocols of build caches, which MinIO lacks. */

import { KiB } from "../../src/base/limits.ts";
import { createCache } from "../build_cache/servers.ts";
import { singleServers } from "./deployments.ts";
import type { Suite } from "./operation.ts";
import { gets } from "./s3/transfers.ts";
import { requireBytes, runTasks } from "./session.ts";

const ENTRIES = 200;
/** A cache stores the last use of its entries every five seconds. */
const LAST_USE_REST_MS = 5500;

export const CACHES: Suite = {
  deployment: singleServers(),
  operations: [{
    name: "get-small",
    title: "GET of 1 KiB",
    count: 6000,
    restMs: LAST_USE_REST_MS, // Both rows then include the same idle time.
    prepare: gets(KiB, ENTRIES),
  }, {
    name: "cache-hit",
    title: "A cache's hit of 1 KiB, to that GET",
    count: 6000,
    restMs: LAST_USE_REST_MS,
    reference: "get-small",
    async prepare(session) {
      const cache = `${session.bucket}-cache`;
      const token = await createCache(session.run, session.subject, cache);
      const headers = { authorization: `Bearer ${token}` };
      const body = session.payload(KiB).bytes;
      const paths = session.names(ENTRIES).map((name) => `/${cache}/${name}`);
      await runTasks(
        paths.map((path) => () => session.fetch(path, { method: "PUT", headers, body })),
      );
      return Array.from({ length: session.count }, () => session.random.pick(paths))
        .map((path) => async () => requireBytes(await session.fetch(path, { headers }), body));
    },
  }],
};
