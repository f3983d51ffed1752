/** The last step of a start: opens the ports, starts the workers, and then the background jobs. */

import type { TestingApi } from "../api/testing/testing_api.ts";
import { sleep, systemTimers } from "../base/async/timers.ts";
import { LEAVE_PORT_MS } from "../base/http/http_port.ts";
import { splitUrl } from "../base/http/incoming_request.ts";
import { LIMITS } from "../base/limits.ts";
import { hasHostName } from "../cluster/transport/address.ts";
import { openMonitoring } from "./background/monitoring.ts";
import { type ObservedParts, observeProblems, type RunningParts } from "./server_status.ts";
import type { Config } from "./config/config.ts";
import { DEFAULT_CONSOLE_PORT } from "./config/console.ts";
import type { ServerHandler } from "./create_handler.ts";
import { retryUnavailable } from "./deployments/retry_unavailable.ts";
import { baseUrl } from "./log/banner.ts";
import { countThreads } from "./memory/thread_count.ts";
import { type Activity, watchActivity } from "./metrics/activity.ts";
import { CacheStatistics } from "./metrics/cache_statistics.ts";
import { KeyUses } from "./metrics/key_uses.ts";
import type { UsageBatch } from "./metrics/usage_counter.ts";
import { openConsole } from "./ports/console_port.ts";
import { drain } from "./ports/drain.ts";
import {
  isPortTaken,
  listen,
  type OpenPort,
  type PortOptions,
  type Serve,
} from "./ports/listen.ts";
import { followLoad } from "./workers/follow_load.ts";
import { Workers } from "./workers/workers.ts";

export interface ListenOptions {
  /** Opens the main thread's ports, unless `--http=node` is set. */
  readonly serve: Serve;
  /** Whether load adds workers. Set it only if the calling thread does no other work. */
  readonly followsLoad?: boolean;
}

export interface RunningServer extends AsyncDisposable {
  /** The address for clients on this machine, such as `http://127.0.0.1:9000`. */
  readonly url: string;
  readonly consoleUrl: string | undefined;
  /** Present only with `--testing`. */
  readonly testing: TestingApi | undefined;
  /** Drains the running requests, then closes the ports and the deployment. Idempotent. */
  close(): Promise<void>;
}

export interface ListeningServer extends RunningServer {
  /** Resolves when requests will succeed. If it rejects, the caller must close the server. */
  readonly ready: Promise<void>;
  /** Explains why a cluster node is not ready yet, in a phrase that completes "this node …". */
  findObstacle(): string | undefined;
}

/**
 * Resolves as soon as the port is open. A cluster node may then wait for its peers indefinitely,
 * and can be closed meanwhile. Throws StartError, and then has closed the deployment.
 */
export async function startListening(
  handler: ServerHandler,
  { serve, followsLoad = false }: ListenOptions,
): Promise<ListeningServer> {
  const { gate, api, keyring, console, testing } = handler;
  const { config, log, deployment, restores, moves, load } = handler.opened;
  const onFault = (error: unknown): void => log.fault("-", error);
  await using opened = new AsyncDisposableStack();
  opened.use(handler.opened);
  const serving = { serve, handler: gate.handle, onFault };
  const main = await openS3Port(config, { ...serving, counts: load.connections, loops: log.loops });
  const { port } = main.http.addr;
  const url = baseUrl(config, port);
  const { scheme, authority } = splitUrl(url);
  const workers = startWorkers(handler, main, followsLoad, opened);
  handler.state.running = watchServer(handler, main, workers, opened);
  opened.defer(async () => {
    if (await drain(main.http, gate, LIMITS.drainMsMax, workers)) return;
    const timeout = `the shutdown timeout of ${LIMITS.drainMsMax} ms`;
    onFault(new Error(`requests were cut off because they did not finish within ${timeout}`));
  });
  const consolePort = config.console && await openConsole(config, config.console, {
    s3Port: port,
    findDocuments: api.findDocuments,
    configured: keyring,
    serve,
    onFault,
    onMoved(newPort) {
      console.port = newPort;
      const moved = `the console has moved to ${console.find(scheme, authority)}`;
      log.notice(`${moved}, because another node needs port ${DEFAULT_CONSOLE_PORT}`);
    },
  });
  if (consolePort !== undefined) console.port = consolePort.http.addr.port;
  opened.defer(async () => {
    void restores.interrupt();
    void moves.interrupt();
    deployment.endStreams();
    handler.state.running?.activity.endTraces();
    testing?.endFaults();
    await consolePort?.http.shutdown();
  });
  log.shortage.onShortage = async () => {
    // The threads reopen their ports in turn, so that one port is always open. The wait is bounded
    // because the main thread may need descriptors that only the others can release.
    await Promise.race([main.http.cutConnections(), sleep(systemTimers, LEAVE_PORT_MS)]);
    await Promise.all([workers.cutConnections(), consolePort?.http.cutConnections()]);
  };

  let closing: Promise<void> | undefined;
  const ready = becomeReady(handler, port, () => closing !== undefined);
  ready.catch(() => {}); // A server that is closed before it is ready may have no caller waiting.
  const resources = opened.move();
  const close = () => closing ??= resources.disposeAsync();
  const ports = [main, workers, ...(consolePort === undefined ? [] : [consolePort])];
  handler.reloads?.attach({ keyring, threads: workers, ports });
  return {
    url,
    get consoleUrl() {
      return console.find(scheme, authority);
    },
    testing,
    ready,
    findObstacle: () => deployment.findObstacle?.(),
    close,
    [Symbol.asyncDispose]: close,
  };
}

/** A cluster node claims its port if the default console of another node may hold it. */
async function openS3Port(config: Config, options: PortOptions): Promise<OpenPort> {
  const open = () => listen(config, options);
  try {
    return await open();
  } catch (error) {
    const mayClaim = config.cluster !== undefined && config.port === DEFAULT_CONSOLE_PORT;
    if (!mayClaim || !isPortTaken(error)) throw error;
    return await (await import("./ports/console_claim.ts")).claimPort(config, open);
  }
}

function startWorkers(
  { opened: { config, log, deployment, load }, api, gate, meter }: ServerHandler,
  main: OpenPort,
  followsLoad: boolean,
  opened: AsyncDisposableStack,
): Workers {
  const threads = countThreads(config);
  const workers = opened.use(
    new Workers({
      count: threads.atStart - 1,
      start: {
        config: { ...config, port: main.http.addr.port },
        tls: main.tls,
        load,
        get sharing() {
          return deployment.sharing;
        },
      },
      handle: api.handle,
      openWriter: deployment.openWriter,
      log,
    }),
  );
  if (followsLoad && threads.max > threads.atStart) {
    const cores = navigator.hardwareConcurrency;
    const countInFlight = (): number => gate.inFlight;
    const following = { threadsMax: threads.max, cores, meter, workers, countInFlight };
    opened.use(followLoad({ ...following, timers: systemTimers, loops: log.loops }));
  }
  return workers;
}

/** Starts the statistics and the alerts. */
function watchServer(
  handler: ServerHandler,
  main: OpenPort,
  workers: Workers,
  opened: AsyncDisposableStack,
): RunningParts {
  const { opened: { config, log, deployment, jobs }, gate, api, keyring, reloads, state } = handler;
  const measure = async (linesMax?: number) =>
    (await workers.measure(linesMax)).concat(log.metrics.measure(linesMax));
  const statistics = new CacheStatistics({
    store: deployment.store,
    quotas: jobs.quotas,
    peers: deployment.cooperation.usage,
    collect: () => activity.count(),
    timers: systemTimers,
  });
  const onUsage = (batches: readonly UsageBatch[]): void => {
    for (const batch of batches) keyUses.add(batch.keyUses);
    statistics.add(batches).catch((error) => log.fault("-", error));
  };
  const onFailure = (): void => void monitoring.refresh();
  const activity: Activity = opened.use(
    watchActivity(measure, systemTimers, onUsage, log.loops, onFailure),
  );
  let pairs = config.keyPairs;
  keyring.onReplace((next) => pairs = next);
  const keyUses = opened.use(
    new KeyUses({
      dataDir: config.dataDir,
      identities: api.identities.store,
      listConfigured: () => pairs,
      peers: deployment.cooperation.usage,
      isStarted: () => state.isStarted,
      collect: () => activity.count(),
      timers: systemTimers,
      loops: log.loops,
    }),
  );
  const parts: ObservedParts = {
    main,
    gate,
    activity,
    statistics,
    keyUses,
    findKeyringProblem: () => api.keyring.findProblem?.(),
    findReloadProblem: () => reloads?.findProblem(),
  };
  const observe = () => observeProblems(handler.opened, parts);
  const monitoring = opened.use(openMonitoring(config, main.http.addr.port, observe, log));
  return { ...parts, monitoring };
}

/** Joins the cluster, if there is one, applies the configuration, and starts the jobs. */
async function becomeReady(
  { opened: { config, log, deployment, keys, jobs }, api, state, refreshUsers }: ServerHandler,
  port: number,
  isClosing: () => boolean,
): Promise<void> {
  const onFault = (error: unknown): void => log.fault("-", error);
  await deployment.start(port);
  await (deployment.configure?.(refreshUsers) ?? refreshUsers());
  if (config.previousSecret !== undefined) {
    const { renewSecrets } = await import("./renew_secrets.ts");
    const renew = async () => {
      if (!isClosing()) {
        await renewSecrets(deployment.store, api.identities.store, jobs.cipher, log);
      }
    };
    // A single server is unavailable if a directory is missing, which a retry does not change.
    await (config.cluster === undefined ? renew() : retryUnavailable(renew)).catch(onFault);
  }
  // Only a name can resolve to an outdated address.
  const advertise = config.cluster?.advertise;
  if (advertise !== undefined && hasHostName(advertise)) await deployment.awaitDirectLinks?.();
  await keys.start().catch(onFault);
  state.isStarted = true;
  jobs.scheduler.start();
}
