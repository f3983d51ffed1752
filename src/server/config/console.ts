/** Parses the settings of the web console. */

import { parseHost } from "./flags/values.ts";
import { isBrowserOff, splitAddress } from "./minio/variables.ts";
import type { Settings } from "./settings.ts";
import type { Environment } from "./flags/flag.ts";

/** The port that MinIO's console uses by convention. */
export const DEFAULT_CONSOLE_PORT = 9001;

export type ConsoleConfig = Readonly<NonNullable<ReturnType<typeof parseConsole>>>;

/**
 * Returns undefined if the console is disabled. That is the default with --port=0, so that test
 * servers do not occupy the default console port.
 */
export function parseConsole(settings: Settings, environment: Environment) {
  if (isBrowserOff(environment)) return undefined;
  const chosen = settings.value("console-port");
  if (chosen === "off" || (chosen === undefined && settings.value("port") === 0)) return undefined;
  const { host } = splitAddress(settings.find("console-port")?.text.replace(/["' ]/g, "") ?? "");
  return {
    // Without a host, the console listens on the address of the S3 API.
    ...(host !== "" && { host: parseHost(host) }),
    port: chosen ?? DEFAULT_CONSOLE_PORT,
    /** Startup fails if a chosen port is in use, and skips the console if the default is. */
    isPortChosen: chosen !== undefined,
    /** By default, the console's port on the host name at which the browser reaches S3. */
    url: settings.value("console-url"),
    serverUrl: settings.value("server-url"),
  };
}
