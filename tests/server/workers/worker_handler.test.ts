import { assertEquals } from "@std/assert";
import { loadConfig } from "../../../src/server/config/load.ts";
import { createSharedLoad } from "../../../src/api/admission/shared_load.ts";
import { silentLog } from "../../../src/base/log.ts";
import { needMainThread } from "../../../src/base/main_thread_needed.ts";
import {
  createWorkerHandler,
  isAllowedOnWorker,
} from "../../../src/server/workers/worker_handler.ts";
import { changedStore, openMemoryStore } from "../../support/stores/memory_store.ts";

Deno.test("a forwarded request counts against the limit only on the thread that handles it", async () => {
  const { config } = await loadConfig(["--max-requests=2"], {});
  const store = await openMemoryStore();
  await store.createBucket("bkt", { owner: undefined, acl: "public-read" });
  const { handle } = createWorkerHandler({
    config,
    load: createSharedLoad(),
    store: changedStore(store, { list: needMainThread, hasCurrentBuckets: () => true }),
    listeners: new Int32Array(1),
    log: silentLog,
    forward: () => Promise.resolve(new Response("from the main thread")),
  });
  const remoteAddr = { transport: "tcp", hostname: "10.0.0.5", port: 50_000 } as const;
  const completed = new Promise<void>(() => {});
  // With a limit of two requests, only one anonymous request may be in flight.
  for (let n = 0; n < 3; n++) {
    const request = new Request("http://localhost:9000/bkt");
    const response = await handle(request, { remoteAddr, completed });
    assertEquals(await response.text(), "from the main thread");
  }
});

Deno.test("a worker serves only listed operations, in buckets with only listed settings", () => {
  const readEvents = { notification: "s3:ObjectAccessed:Get" };
  const cases = [
    ["GetObject", undefined, true],
    ["PutObject", { lock: "{}", lifecycle: "{}" }, true],
    ["PutObject", { mfaDelete: "Disabled" }, true],
    ["PutObject", readEvents, true],
    ["GetObject", readEvents, false],
    ["GetObject", { quota: "{}" }, false],
    ["GetObject", { logging: "{}" }, false],
    ["GetObject", { lock: "{}", futureSetting: "{}" }, false],
    ["CopyObject", {}, false],
    ["FutureOperation", {}, false],
  ] as const;
  for (const [operation, settings, isAllowed] of cases) {
    assertEquals(isAllowedOnWorker(operation, settings), isAllowed, JSON.stringify(settings));
  }
});
