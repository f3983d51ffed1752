/** Opens the console's port. The console's code is loaded on the first request. */

import { DEFAULT_KEY_PAIR, type Keyring } from "../../api/auth/keyring.ts";
import { isPortTaken, listen, OpenPort, type Serve } from "./listen.ts";
import { splitUrl } from "../../base/http/incoming_request.ts";
import { isLoopback } from "../../base/http/this_machine.ts";
import { type Config, DEFAULT_REGION } from "../config/config.ts";
import type { ConsoleConfig } from "../config/console.ts";
import type { Handler } from "../../base/http/http_port.ts";
import type { SignOn } from "../../console/sign_on.ts";

export interface ConsoleOptions {
  readonly s3Port: number;
  readonly findDocuments: SignOn["findDocuments"];
  /** The credentials from the configuration. */
  readonly configured: Keyring;
  readonly serve: Serve;
  readonly onFault: (error: unknown) => void;
  /** Receives the new port, after the console has left its default port to another node. */
  readonly onMoved: (port: number) => void;
}

/** The console's listener, which is replaced when the console moves. */
export type ConsolePort = Pick<OpenPort, "http" | "isNewTls" | "renewTls">;

/**
 * Returns undefined if the default port is in use and no port was configured, except that a cluster
 * node on a loopback address takes a free port. Throws StartError for any other failure.
 */
export async function openConsole(
  config: Config,
  console: ConsoleConfig,
  options: ConsoleOptions,
): Promise<ConsolePort | undefined> {
  const { serve, onFault, onMoved } = options;
  const { host = config.host } = console;
  const handler = createConsoleHandler(config, console, options);
  // A proxy behind --console-url depends on the port, as an explicit port does.
  const mayMove = config.cluster !== undefined && !console.isPortChosen &&
    console.url === undefined;
  const answerClaim = mayMove && (await import("./console_claim.ts")).answerClaims(config, move);
  const first: Handler = async (request, info) =>
    answerClaim && splitUrl(request.url).rawPath.startsWith("/_zs3/")
      ? await answerClaim(request, info.remoteAddr)
      : await handler(request, info);
  let current: OpenPort;
  try {
    const address = { host, tls: config.tls, port: console.port };
    current = await listen(address, { serve, handler: first, onFault, isExclusive: mayMove });
  } catch (error) {
    if (!isPortTaken(error) || console.isPortChosen) throw error;
    // Another node may have started first. Only a loopback address falls back to any free port.
    if (!mayMove || !isLoopback(host)) return undefined;
    current = await listen({ host, tls: config.tls, port: 0 }, { serve, handler, onFault });
  }
  return {
    get http() {
      return current.http;
    },
    isNewTls: (tls) => current.isNewTls(tls),
    renewTls: (tls) => current.renewTls(tls),
  };

  /** Takes a port from the system, because the next node would need the next higher one. */
  async function move(): Promise<void> {
    const old = current;
    const address = { host, tls: config.tls, port: 0 };
    current = await OpenPort.open(address, old.tls, { serve, handler, onFault });
    onMoved(current.http.addr.port);
    old.http.shutdown().catch(onFault); // It waits for the response to the claim.
  }
}

function createConsoleHandler(
  config: Config,
  console: ConsoleConfig,
  { s3Port, findDocuments, configured }: ConsoleOptions,
): Handler {
  const { region = DEFAULT_REGION } = config;
  const { url } = console;
  const basePath = url === undefined ? "" : new URL(url).pathname.replace(/\/$/, "");
  const server = { port: s3Port, url: console.serverUrl, region };
  const signOn = config.openId && { config: config.openId, consoleUrl: url, findDocuments };
  return async (request) => {
    // Some Compose files probe this port, because MinIO's console answers every path with 200.
    if (request.url.endsWith("/minio/health/live")) return new Response("OK\n");
    const { answerConsole } = await import("../../console/pages.ts");
    // A reload can replace the default credentials.
    const { accessKeyId, secretKey } = DEFAULT_KEY_PAIR;
    const usesDefaultKeys = config.usesDefaultKeys &&
      configured.find(accessKeyId)?.secretKey === secretKey;
    return await answerConsole(request, { ...server, usesDefaultKeys }, basePath, signOn);
  };
}
