/** The second step of a start: puts the dispatcher of `api/server.ts` on top of a deployment. */

import { RequestGate } from "../api/admission/request_gate.ts";
import { createKeyring, type ReplaceableKeyring } from "../api/auth/keyring.ts";
import type { SqsUpstream } from "../api/localstack/sqs/sqs_upstream.ts";
import { ConsoleAddress } from "../api/protocol/console_address.ts";
import type { Services } from "../api/s3/call.ts";
import type { ServerOptions } from "../api/server_state.ts";
import type { TestingApi } from "../api/testing/testing_api.ts";
import { systemClock } from "../base/async/clock.ts";
import { systemTimers } from "../base/async/timers.ts";
import { reportStalls } from "../base/disk/disk.ts";
import { ignoreCodes } from "../base/errors.ts";
import { declareCaches } from "./caches.ts";
import { DEFAULT_REGION } from "./config/config.ts";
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
  const { sqs, openSqs } = createSqsServices(opened, (): AbortSignal => gate.closing);
  const api = createConfiguredServer({
    config,
    clock: testingMode?.clock,
    testing,
    configured: keyring,
    load,
    openSqs,
    readKeyUses: () => (state.running ?? failUnlistening()).keyUses.read(),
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
      sqs,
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

/**
 * Connects the request path to `--sqs-endpoint`. Only `zs3 localstack` passes calls on, and it
 * loads the code for that on first use.
 */
function createSqsServices(
  { config, log, jobs: { events: { sender } } }: OpenDeployment,
  findClosing: () => AbortSignal,
): Pick<Services, "sqs"> & Pick<ServerOptions, "openSqs"> {
  const { sqs: service, localstack, region = DEFAULT_REGION } = config;
  if (service === undefined) return {};
  if (localstack === undefined) return { sqs: sender };
  const startMs = systemTimers.elapsed();
  let upstream: Promise<SqsUpstream> | undefined;
  const openSqs = (): Promise<SqsUpstream> =>
    upstream ??= import("../api/localstack/sqs/sqs_upstream.ts").then(({ SqsUpstream }) =>
      new SqsUpstream({ service, region, sender, log, startMs, closing: findClosing() })
    );
  return {
    openSqs,
    sqs: {
      // An init script may begin with a rule for a queue that the service creates at its start.
      async sendToQueue(queue, message) {
        await (await openSqs()).awaitStart();
        return await sender.sendToQueue(queue, message);
      },
    },
  };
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
