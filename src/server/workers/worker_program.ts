/**
 * The program of a worker. A worker listens on the server's port, handles the requests that it can,
 * and forwards the rest to the main thread.
 */

import { sleep, systemTimers } from "../../base/async/timers.ts";
import type { SharedLoad } from "../../api/admission/shared_load.ts";
import { limitMemory, setThreadCount } from "../memory/limit_memory.ts";
import { LineWriter } from "../log/line_writer.ts";
import { OpenPort } from "../ports/listen.ts";
import { findDeploymentKind } from "../deployments/deployment_kinds.ts";
import { createServerLog } from "../log/server_log.ts";
import type { TlsPem } from "../ports/tls_files.ts";
import type { Config } from "../config/config.ts";
import { RequestGate } from "../../api/admission/request_gate.ts";
import type { ServerMetrics, WorkerMeasurements } from "../metrics/server_metrics.ts";
import type { KeyPair } from "../../api/auth/keyring.ts";
import type { WorkerStore } from "../../store/worker_store.ts";
import type { StoreWriter } from "../../standalone/workers/store_writer.ts";
import { createWorkerHandler, type WorkerHandler } from "./worker_handler.ts";
import { keepBlockingThread } from "./keep_blocking_thread.ts";
import { LoadMeter, type ThreadLoad } from "./load_meter.ts";
import { Channel, type Port } from "./channel.ts";
import { type PackedError, packError } from "./packed_error.ts";
import { type AnsweringThread, createForwarder } from "./forwarded_request.ts";
import { SharedStreams, type StreamMethods } from "./shared_streams.ts";
import { RESTART_BACKOFF_MS_MAX } from "../../base/async/backoff.ts";
import type { LoopTracker } from "../../base/async/run_record.ts";
import { messageOf } from "../../base/errors.ts";
import type { Sharing } from "../deployments/deployment.ts";
import { catchStrayErrors } from "../log/stray_errors.ts";

/** The entry module of workers: this file, or the bundle that contains it. */
export const WORKER_MODULE = import.meta.url;
export const WORKER_NAME = "zs3 server";
/** The shortest interval at which a worker reports the successful runs of one loop. */
const LOOP_REPORT_INTERVAL_MS = 3_000;

/** The methods that the main thread exposes to workers. */
export interface MainThread extends AnsweringThread, StoreWriter {
  /** Returns the settings for opening the store, which may take a long time. */
  prepare(): WorkerStart;
  /**
   * Registers the worker for reloads and metrics collection, and returns the current credentials
   * and certificate. Never resolves if the server is stopping.
   */
  start(): WorkerStart | Promise<never>;
  /** Writes formatted log lines. */
  writeLog(lines: string): void;
  /** Reports a shortage of file descriptors, which all threads share. */
  noteShortage(): void;
  /** Records a run of a background loop. All threads share one record for each name. */
  noteRun(name: string, failure: string | undefined): void;
  /** Terminates this worker, which cannot serve, and starts another one after a delay. */
  restart(cause: PackedError): void;
}

export interface WorkerStart {
  /** The configuration, with the port number that was actually bound. */
  readonly config: Config;
  readonly tls: TlsPem | undefined;
  readonly load: SharedLoad;
  /** The shared state, or undefined if the main thread handles all requests. */
  readonly sharing: Sharing | undefined;
}

/** The methods that a worker exposes to the main thread. */
export interface WorkerMethods extends StreamMethods {
  renewTls(tls: TlsPem): Promise<void>;
  replaceKeys(pairs: readonly KeyPair[]): Promise<void>;
  cutConnections(): Promise<void>;
  measure(linesMax?: number): Promise<WorkerMeasurements>;
  /** See `LoadMeter.sample`. `threads` is the server's current number of threads. */
  sampleLoad(threads: number): Promise<ThreadLoad>;
  /** See `LoadMeter.move`. */
  move(count: number): void;
  /** Rejects new requests with 503, and resolves when the last response has been sent. */
  stop(): Promise<void>;
}

/** Serves requests until the main thread terminates the worker. */
function runWorker(port: Port): void {
  const streams = new SharedStreams();
  const thread: WorkerMethods = {
    ...streams.methods,
    async renewTls(tls) {
      const port = await (await server).port;
      if (port.isNewTls(tls)) await port.renewTls(tls);
    },
    replaceKeys: async (pairs) => (await server).own?.keyring.replace(pairs),
    cutConnections: async () => await (await (await server).port).http.cutConnections(),
    measure: async (linesMax) => (await server).metrics.measure(linesMax),
    async sampleLoad(threads) {
      setThreadCount(threads);
      return (await server).meter.sample();
    },
    move: (count) => running?.meter.move(count),
    stop: async () => await running?.stop(),
  };
  const channel = new Channel<MainThread>(port, thread);
  keepBlockingThread(forwardLoops(channel));
  let running: WorkerServer | undefined;
  const server = channel.call("prepare").then(async (start) => {
    limitMemory(start.config, forwardLoops(channel));
    const store = await openStoreWithRetry(channel, start);
    return running = startServing(channel, streams, await channel.call("start"), store);
  });
}

/** Retries until the store can be opened. Meanwhile the main thread serves all requests. */
async function openStoreWithRetry(
  channel: Channel<MainThread>,
  start: WorkerStart,
): Promise<WorkerStore | undefined> {
  for (;;) {
    try {
      return await openStore(channel, start);
    } catch (error) {
      // A TypeError is a bug, which the main thread logs.
      if (error instanceof TypeError) throw error;
      await sleep(systemTimers, RESTART_BACKOFF_MS_MAX);
    }
  }
}

async function openStore(
  channel: Channel<MainThread>,
  { config, sharing }: WorkerStart,
): Promise<WorkerStore | undefined> {
  if (sharing === undefined) return undefined;
  const kind = await findDeploymentKind(config);
  return await kind.openForWorker?.(config, sharing, forwardLoops(channel), {
    openPlace: (target) => channel.call("openPlace", target),
    makeRoom: (bucket, bytes, uploadId) => channel.call("makeRoom", bucket, bytes, uploadId),
    closePlace: (target, at) => channel.call("closePlace", target, at),
    wantHash: (file) => channel.call("wantHash", file),
    put: (request) => channel.call("put", request),
    putPart: (request) => channel.call("putPart", request),
    delete: (...values) => channel.call("delete", ...values),
  });
}

/** Forwards every error, but few successes, because each message wakes the main thread. */
function forwardLoops(channel: Channel<MainThread>): LoopTracker {
  const dueMs = new Map<string, number>();
  return {
    async track(name, work) {
      try {
        await work();
      } catch (error) {
        dueMs.delete(name);
        channel.notify("noteRun", name, messageOf(error));
        throw error;
      }
      if (performance.now() < (dueMs.get(name) ?? 0)) return;
      dueMs.set(name, performance.now() + LOOP_REPORT_INTERVAL_MS);
      channel.notify("noteRun", name, undefined);
    },
  };
}

interface WorkerServer {
  readonly metrics: ServerMetrics;
  readonly meter: LoadMeter;
  readonly own: WorkerHandler | undefined;
  readonly port: Promise<OpenPort>;
  stop(): Promise<void>;
}

function startServing(
  channel: Channel<MainThread>,
  streams: SharedStreams,
  { config, tls, load, sharing }: WorkerStart,
  store: WorkerStore | undefined,
): WorkerServer {
  const decoder = new TextDecoder();
  const lines = new LineWriter({
    write: (bytes) => {
      channel.notify("writeLog", decoder.decode(bytes).trimEnd());
      return Promise.resolve(bytes.length);
    },
  });
  const log = createServerLog(config, (line) => lines.line(line));
  log.shortage.onShortage = () => channel.notify("noteShortage");
  catchStrayErrors(log);
  const forward = createForwarder(channel, streams);
  const meter: LoadMeter = new LoadMeter({ countInFlight: () => gate.inFlight });
  const own = store && sharing && createWorkerHandler({
    config,
    load,
    store,
    listeners: sharing.listeners,
    log: meter.watching(log),
    forward,
  });
  const handle = meter.moving(own?.handle ?? forward);
  const gate = new RequestGate(handle, config.requestsMax, load.requests);
  const port = OpenPort.open(config, tls, {
    handler: gate.handle,
    onFault: (error) => log.fault("-", error),
    counts: load.connections,
    loops: forwardLoops(channel),
  });
  port.catch((error) => channel.notify("restart", packError(error)));
  const stop = async (): Promise<void> => {
    await gate.close();
    await (await port).http.shutdown();
    await lines[Symbol.asyncDispose]();
  };
  return { metrics: log.metrics, meter, own, port, stop };
}

if ("DedicatedWorkerGlobalScope" in globalThis && globalThis.name === WORKER_NAME) {
  runWorker(globalThis as unknown as Port);
}
