/** Runs the ObjectStore contract through the S3 API, against an in-process, in-memory server. */

import { tmpdir } from "node:os";
import { createKeyring } from "../../src/api/auth/keyring.ts";
import { systemClock, systemRandom } from "../../src/base/async/clock.ts";
import { type Log, silentLog } from "../../src/base/log.ts";
import { Expirations } from "../../src/api/s3/expirations.ts";
import { createServer } from "../../src/api/server.ts";
import { openMemoryStore } from "../support/stores/memory_store.ts";
import { Staging } from "../../src/store/staging.ts";
import { HTTP_STORE_LACKS, HttpStore } from "./http_store.ts";
import { objectStoreSuite, type StoreFixture } from "./object_store_suite.ts";

const CREDENTIALS = {
  accessKey: "minioadmin",
  secretKey: "minioadmin",
  region: "eu-central-1",
} as const;

objectStoreSuite("HTTP to a store in memory", openStore, {
  lacks: HTTP_STORE_LACKS,
  // The suites in tests/e2e run the rest over HTTP, but cannot delete locked objects afterwards.
  only: "locks",
});

async function openStore(): Promise<StoreFixture> {
  const { accessKey, secretKey, region } = CREDENTIALS;
  const faults: unknown[] = [];
  const log: Log = { ...silentLog, fault: (_, cause) => faults.push(cause) };
  const store = await openMemoryStore();
  const keyring = createKeyring([{ accessKeyId: accessKey, secretKey, role: "admin" }]);
  const services = {
    accessLogs: { isUsed: false, updateSource: () => {}, add: () => {} },
    expirations: new Expirations(store, 86_400_000),
    store,
    staging: new Staging(tmpdir()),
    clock: systemClock,
    random: systemRandom,
    keyring,
    region,
    signedRegion: region,
    webhooks: [],
    readEvents: { areWanted: false, notify: () => {}, setNotifications: () => {} },
    listening: store.listeners,
    usesDefaultKeys: false,
    settings: { allowsKeysOverHttp: false },
    log,
  };
  const server = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen: () => {} },
    createServer({ services, domains: [] }),
  );
  const client = new HttpStore(`http://127.0.0.1:${server.addr.port}`, CREDENTIALS);
  return {
    store: client,
    async [Symbol.asyncDispose]() {
      await client[Symbol.asyncDispose]();
      await server.shutdown();
      if (faults.length > 0) throw new AggregateError(faults, "the server met faults");
    },
  };
}
