/** The second step of a start: puts the dispatcher of `api/server.ts` on top of a deployment. */

import { RequestGate } from "../api/admission/request_gate.ts";
import { createKeyring, type ReplaceableKeyring } from "../api/auth/keyring.ts";
import { ConsoleAddress } from "../api/protocol/console_address.ts";
import type { TestingApi } from "../api/testing/testing_api.ts";
import { systemClock } from "../base/async/clock.ts";
import { reportStalls } from "../base/disk/disk.ts";
import { ignoreCodes } from "../base/errors.ts";
import { declareCaches } from "./caches.ts";
import { createConfiguredServer } from "./configured_server.ts";
import type { OpenDeployment } from "./open_deployment.ts";
import type { RunningParts } from "./server_status.ts";
import { createOperatorView } from "./operator_view.ts";
import type { Reloads } from "./reload.ts";
import { LoadMeter } from "./workers/load_meter.ts";
import { isForWorker } from "./workers/worker_handler.ts";

type Api = ReturnType<typeof createConfiguredServer>;

export interface ServerHandler {
  readonly opened: OpenDeployment;
  /** Limits the requests in flight, and passes them to the dispatcher. */
  readonly gate: RequestGate;
  /** The dispatcher and the identities. */
  readonly api: Api;
  /** The credentials from the configuration. */
  readonly keyring: ReplaceableKeyring;
  readonly meter: LoadMeter;
  readonly console: ConsoleAddress;
  readonly reloads: Reloads | undefined;
  /** Present only with `--testing`. */
  readonly testing: TestingApi | undefined;
  /** The server's progress, which the listening step fills in for the admin endpoints. */
  readonly state: { running?: RunningParts; isStarted: boolean };
  /** Loads the users, and creates those of the configuration. */
  refreshUsers(): Promise<void>;
}

/** Without `reloads`, `mc admin service restart` has no configuration to reload. */
export async function createHandler(
  opened: OpenDeployment,
  reloads?: Reloads,
): Promise<ServerHandler> {
  const { config, log, deployment, jobs, load, testingMode } = opened;
  const { store, cooperation: { listening }, cluster } = deployment;
  using _stalls = reportStalls((message) => log.notice(message));
  // A cluster node can create its buckets and users only after it has joined.
  const state: ServerHandler["state"] = { isStarted: cluster === undefined };
  const operator = createOperatorView(opened, () => state.running ?? failUnlistening(), reloads);
  const keyring = createKeyring(config.keyPairs);
  keyring.onReplace(jobs.replaceKeys);
  const console = new ConsoleAddress(config.console?.url);
  const refreshUsers = async (): Promise<void> => {
    // If the store is unavailable now, the first request of an unknown user loads the users again.
    await api.keyring.refresh?.().catch(ignoreCodes("ServiceUnavailable"))
      .catch((error) => log.fault("-", error));
    await declareUsers(opened, api);
  };
  const testing = testingMode?.createApi({ store, scheduler: jobs.scheduler, refreshUsers });
  const meter = new LoadMeter({
    countInFlight: (): number => gate.inFlight,
    isForWorker: (request) => isForWorker(request, deployment),
  });
  const api = createConfiguredServer({
    config,
    clock: testingMode?.clock,
    testing,
    configured: keyring,
    load,
    admin: { keyring, operator, cluster, isStarted: () => state.isStarted },
    services: {
      store,
      log: meter.watching(log),
      console,
      listening,
      accessLogs: jobs.accessLogs,
      readEvents: jobs.events,
      loadReplication: () => jobs.replication.load(),
      webhooks: config.webhooks,
      sqs: config.sqs && jobs.events.sender,
    },
  });
  if (config.localstack !== undefined) await api.identities.store.startEmulating();
  if (config.localstack !== undefined && config.sqs !== undefined) {
    const { activateSqsRules } = await import("../api/s3/emulator/stored_documents.ts");
    await activateSqsRules({ store, log });
  }
  // A single server is healthy as soon as it listens, so its users must exist by then.
  if (cluster === undefined) await declareUsers(opened, api);
  const gate = new RequestGate(meter.moving(api.handle), config.requestsMax, load.requests);
  return { opened, gate, api, keyring, meter, console, reloads, testing, state, refreshUsers };
}

async function declareUsers(
  { config, deployment: { store }, testingMode }: OpenDeployment,
  { identities }: Api,
): Promise<void> {
  const clock = testingMode?.clock ?? systemClock;
  if (config.declared !== undefined) {
    const { applyDeclared } = await import("../api/iam/declared_identities.ts");
    await applyDeclared(config.declared, identities.store, clock);
  }
  await declareCaches(config, { store, identities, clock });
}

function failUnlistening(): never {
  throw new TypeError("the server does not listen yet");
}
