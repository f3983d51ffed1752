/** Parses the settings of the web console. */

import { parseHost } from "./flags/values.ts";
import { isBrowserOff, splitAddress } from "./minio/variables.ts";
import type { Settings } from "./settings.ts";
import type { Environment } from "./flags/flag.ts";

/** The port that MinIO's console uses by convention. */
export const DEFAULT_CONSOLE_PORT = 9001;

export interface ConsoleConfig {
  /** The address on which the console listens, if it is not that of the S3 API. */
  readonly host?: string;
  /** The port number, or 0 for any free port. */
  readonly port: number;
  /**
   * Whether the operator set the port. Startup fails if a configured port is in use, but continues
   * without the console if the default port is in use.
   */
  readonly isPortChosen: boolean;
  /**
   * The public URL of the console. By default it is the console's port on the host name at which
   * the browser reaches S3.
   */
  readonly url: string | undefined;
  /** The public origin of the S3 API. */
  readonly serverUrl: string | undefined;
}

/**
 * Returns undefined if the console is disabled. That is the default with --port=0, so that test
 * servers do not occupy the default console port.
 */
export function parseConsole(
  settings: Settings,
  environment: Environment,
): ConsoleConfig | undefined {
  if (isBrowserOff(environment)) return undefined;
  const chosen = settings.value("console-port");
  if (chosen === "off" || (chosen === undefined && settings.value("port") === 0)) return undefined;
  const { host } = splitAddress(settings.find("console-port")?.text.replace(/["' ]/g, "") ?? "");
  return {
    ...(host !== "" && { host: parseHost(host) }),
    port: chosen ?? DEFAULT_CONSOLE_PORT,
    isPortChosen: chosen !== undefined,
    url: settings.value("console-url"),
    serverUrl: settings.value("server-url"),
  };
}
