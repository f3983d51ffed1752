/**
 * Opens a port, with TLS if configured, and explains failures. The certificate can be replaced
 * while the port is open.
 */

import { type LoopTracker, UNTRACKED } from "../../base/async/run_record.ts";
import type { Config } from "../config/config.ts";
import { DEFAULT_CONSOLE_PORT } from "../config/console.ts";
import {
  type ConnectionCounts,
  createConnectionCounts,
} from "../../base/http/connection_counts.ts";
import { type Handler, HttpPort, type PlainHandler } from "../../base/http/http_port.ts";
import { systemTimers } from "../../base/async/timers.ts";
import { StartError, systemReason } from "../../base/start_error.ts";
import { S3Error } from "../../base/errors.ts";
import { DamagedBytes } from "../../store/encryption/decrypt_range.ts";
import { hasTlsChanged, readTls, type TlsPem } from "./tls_files.ts";

/** Without `http`, the listener is `Deno.serve`. */
export type PortConfig = Pick<Config, "host" | "port" | "tls"> & Partial<Pick<Config, "http">>;

/** The signature of `Deno.serve` that this module uses. */
export type Serve = (
  options: Deno.ServeTcpOptions | (Deno.ServeTcpOptions & Deno.TlsCertifiedKeyPem),
  handler: PlainHandler,
) => Deno.HttpServer<Deno.NetAddr>;

/**
 * Whether two servers can listen on one port. Deno ignores `reusePort` on macOS and Windows.
 * Without `--unstable-net`, it terminates a process that uses the option. `listenDatagram` exists
 * only with that flag, so it serves as the test.
 */
export const CAN_SHARE_PORT = Deno.build.os === "linux" && "listenDatagram" in Deno;

export interface PortOptions {
  readonly handler: Handler;
  /** Receives the failures of the open port, and of the bodies that it sends. */
  readonly onFault: (error: unknown) => void;
  /** Defaults to `Deno.serve`. */
  readonly serve?: Serve;
  readonly counts?: ConnectionCounts;
  readonly loops?: LoopTracker;
  /** Whether a port without TLS keeps out a server that binds it at the same moment. */
  readonly isExclusive?: boolean;
}

/** The operations that both listeners provide. */
interface Listener extends Pick<HttpPort, "addr" | "shutdown" | "cutConnections"> {
  /** Resolves when all new connections use this certificate. */
  renewTls(tls: TlsPem): Promise<void>;
}

/** A listening port and its certificate. */
export class OpenPort {
  readonly http: Listener;
  #tls: TlsPem | undefined;

  /** Opens the port without checking whether another process shares it. */
  static async open(
    config: PortConfig,
    tls: TlsPem | undefined,
    options: PortOptions,
  ): Promise<OpenPort> {
    const onFault = (error: unknown): void => options.onFault(explainFault(error));
    if (config.http?.listener !== "node") {
      return new OpenPort(openDenoListener(config, tls, { ...options, onFault }), tls);
    }
    const { handler, counts = createConnectionCounts(), loops = UNTRACKED } = options;
    // Loaded on demand, because `node:http` would slow down every start.
    const { NodePort } = await import("../../base/http/node/node_port.ts");
    const listener = await NodePort.open({
      hostname: config.host,
      port: config.port,
      reusePort: CAN_SHARE_PORT,
      tls,
      limits: config.http,
      counts,
      handler,
      onFault,
      timers: systemTimers,
      loops,
    });
    return new OpenPort(listener, tls);
  }

  private constructor(listener: Listener, tls: TlsPem | undefined) {
    this.http = listener;
    this.#tls = tls;
  }

  /** The current certificate. */
  get tls(): TlsPem | undefined {
    return this.#tls;
  }

  isNewTls(tls: TlsPem): boolean {
    return hasTlsChanged(this.#tls, tls);
  }

  /** Resolves when all new connections use this certificate. */
  async renewTls(tls: TlsPem): Promise<void> {
    this.#tls = tls;
    await this.http.renewTls(tls);
  }
}

/**
 * Opens the port. Throws StartError if the certificate is unreadable or invalid, the port is in
 * use, or the address is not local.
 */
export async function listen(config: PortConfig, options: PortOptions): Promise<OpenPort> {
  const tls = config.tls === undefined ? undefined : await readTls(config.tls);
  const { host, port } = config;
  try {
    // An exclusive bind detects another zs3 on the port, and fails alike for both listeners.
    Deno.listen({ hostname: host, port }).close();
    return await OpenPort.open(config, tls, options);
  } catch (error) {
    throw new StartError(listenFailure(config, error), { cause: error });
  }
}

/** Returns whether `listen` has failed because the port is in use. */
export function isPortTaken(error: unknown): boolean {
  return error instanceof StartError && error.cause instanceof Deno.errors.AddrInUse;
}

function openDenoListener(
  { host, port }: PortConfig,
  tls: TlsPem | undefined,
  { handler, onFault, serve = Deno.serve, isExclusive }: PortOptions,
): Listener {
  // A new certificate needs a second server on the port.
  const isShared = CAN_SHARE_PORT && !(isExclusive && tls === undefined);
  // Deno also calls this for a body that fails. By default it prints the error, bypassing the log.
  const onError = (error: unknown): Response => {
    onFault(error);
    return new Response(null, { status: 500 });
  };
  const common = { hostname: host, reusePort: isShared, onListen: () => {}, onError };
  const http = new HttpPort({
    serve: (port, signal, handler) => serve({ ...common, port, signal, ...tls }, handler),
    port,
    handler,
    isShared,
    onFault,
    timers: systemTimers,
  });
  return {
    addr: http.addr,
    shutdown: () => http.shutdown(),
    cutConnections: () => http.cutConnections(),
    renewTls: (renewed) => {
      tls = renewed;
      return http.replace();
    },
  };
}

/** Omits the stack trace of a body that has failed because of its data, which is not a bug. */
function explainFault(error: unknown): unknown {
  if (error instanceof S3Error) return `a download was cut short: ${error.message || error.code}`;
  return error instanceof DamagedBytes ? `a download was cut short: ${error.message}` : error;
}

function listenFailure({ host, port, tls }: PortConfig, error: unknown) {
  if (error instanceof Deno.errors.AddrInUse) {
    const hint = port === DEFAULT_CONSOLE_PORT
      ? ", perhaps by the console of another zs3. Start that one with --console-port=off, or choose another port with --port or --console-port"
      : "";
    return `port ${port} on ${host} is taken by another program${hint}`;
  }
  if (error instanceof Deno.errors.AddrNotAvailable) {
    return `${host} is not an address of this machine`;
  }
  if (error instanceof Deno.errors.PermissionDenied) {
    return `port ${port} on ${host} may not be opened by this user`;
  }
  const where = tls === undefined ? "" : ` with ${tls.certFile} and ${tls.keyFile}`;
  return `can't listen on port ${port} of ${host}${where}: ${systemReason(error)}`;
}
