/** Runs a server for tests in this Deno process. */

import { resolve } from "node:path";
import { type Config, DEFAULT_REGION } from "../config/config.ts";
import { loadConfig } from "../config/load.ts";
import { UsageError } from "../config/usage_error.ts";
import { LineWriter } from "../log/line_writer.ts";
import { createServerLog } from "../log/server_log.ts";
import { startServer } from "../start_server.ts";
import { openScratchDir } from "./scratch_dir.ts";
import type { LaunchedServer } from "./test_server.ts";
import type { ServerOptions } from "./types.d.ts";

/**
 * The defaults for tests, which flags override. They replace the real environment, so that a
 * developer's own ZS3_DATA_DIR or credentials never reach a test.
 */
const DEFAULTS = {
  ZS3_HOST: "127.0.0.1",
  ZS3_PORT: "0",
  ZS3_CONSOLE_PORT: "off",
  ZS3_DURABILITY: "relaxed",
  ZS3_LOG: "off",
};

const FLAG_OF_OPTION = {
  buckets: "buckets",
  port: "port",
  dataDir: "data-dir",
  region: "region",
  accessKeyId: "access-key",
  secretAccessKey: "secret-key",
} satisfies Record<Exclude<keyof ServerOptions, "flags">, string>;

/** Resolves when requests will succeed. If it rejects, it leaves nothing behind. */
export async function launchInProcess(options: ServerOptions): Promise<LaunchedServer> {
  const words = toCommandLine(options);
  await using opened = new AsyncDisposableStack();
  const scratch = opened.use(await openScratchDir());
  const { config } = await loadConfig(words, { ...DEFAULTS, ZS3_DATA_DIR: scratch.path });
  // With --help or --version, the configuration holds the defaults, including the directory `data`.
  if (config.command !== "serve") {
    throw new UsageError("the option flags must not contain --help or --version");
  }
  const admin = config.keyPairs.find(({ role }) => role === "admin");
  if (admin === undefined) {
    throw new UsageError("no administrator is configured: set accessKeyId and secretAccessKey");
  }
  const stderr = opened.use(new LineWriter(Deno.stderr));
  const log = createServerLog(config, (line) => stderr.line(line));
  const { url, testing } = opened.use(await startServer(withLocalDomain(config), { log }));
  let lastCall: Promise<unknown> | undefined;
  opened.defer(async () => void await lastCall?.catch(() => {})); // Calls finish in order.
  const resources = opened.move();
  let closing: Promise<void> | undefined;
  return {
    endpoint: {
      url,
      dataDir: resolve(config.dataDir),
      region: config.region ?? DEFAULT_REGION,
      accessKeyId: admin.accessKeyId,
      secretAccessKey: admin.secretKey,
    },
    async call(name, input) {
      if (closing !== undefined) throw new Error("the server is closed");
      if (testing === undefined) throw new Error("the server was not started with --testing");
      // As in the HTTP API, the result is JSON, which omits the undefined fields.
      return JSON.parse(JSON.stringify(await (lastCall = testing.call(name, input))));
    },
    close: () => closing ??= resources.disposeAsync(),
  };
}

/** Makes `BUCKET.localhost` address a bucket, unless the flags give such names another meaning. */
function withLocalDomain(config: Config): Config {
  const { domains, websiteDomains } = config;
  const isTaken = websiteDomains.includes("localhost") ||
    domains.some((domain) => /(?:^|\.)localhost$/.test(domain));
  return { ...config, hasLocalHosts: !isTaken };
}

/**
 * Translates the options into a command line, so that the server validates them. Throws TypeError
 * for an unknown option, which is usually a misspelled one.
 */
function toCommandLine({ flags = [], ...named }: ServerOptions): string[] {
  if (!Array.isArray(flags)) throw new TypeError("the option flags must be an array of strings");
  // The server's own message would name a variable, which the library ignores.
  if ((named.accessKeyId === undefined) !== (named.secretAccessKey === undefined)) {
    throw new TypeError("set both of the options accessKeyId and secretAccessKey, or neither");
  }
  const words = Object.entries(named).flatMap(([name, value]) => {
    if (!Object.hasOwn(FLAG_OF_OPTION, name)) {
      const known = [...Object.keys(FLAG_OF_OPTION), "flags"].join(", ");
      throw new TypeError(`startServer has no option ${name}; the options are ${known}`);
    }
    if (value === undefined || (Array.isArray(value) && value.length === 0)) return [];
    return [`--${FLAG_OF_OPTION[name as keyof typeof FLAG_OF_OPTION]}=${value}`];
  });
  return ["serve", "--testing", ...words, ...flags];
}
