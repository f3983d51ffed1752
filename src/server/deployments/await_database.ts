/** Waits for a PostgreSQL server that starts later than the node, as it may after a power cut. */

import { sleep, systemTimers } from "../../base/async/timers.ts";
import type { Log } from "../../base/log.ts";
import type { PostgresAddress } from "../../cluster/postgres/index/address.ts";
import { Connector, DatabaseDown } from "../../cluster/postgres/index/connector.ts";
import type { Config } from "../config/config.ts";
import { listen } from "../ports/listen.ts";

const RETRY_MS = 1_000;

/** Also resolves if the database refuses the node, so that the start reports the wrong setting. */
export async function awaitDatabase(
  config: Config,
  address: PostgresAddress,
  log: Log,
): Promise<void> {
  const findOutage = (): Promise<string | undefined> =>
    new Connector(address).connect().then(
      (session) => void session.close(),
      (error) => error instanceof DatabaseDown ? error.message : undefined,
    );
  const outage = await findOutage();
  if (outage === undefined) return;
  const { http } = await listen(config, { handler: answer, onFault: (it) => log.fault("-", it) });
  log.notice(`--index: waiting for the database, which can't be reached: ${outage}`);
  do await sleep(systemTimers, RETRY_MS); while (await findOutage() !== undefined);
  await http.shutdown();
}

/** Passes only the liveness probe, because a restart would not help. */
function answer({ url }: { readonly url: string }): Promise<Response> {
  const status = url.endsWith("/minio/health/live") ? 200 : 503;
  const headers = { connection: "close" };
  const message = "This node is waiting for its database, which can't be reached.";
  const body = `<Error><Code>ServiceUnavailable</Code><Message>${message}</Message></Error>`;
  return Promise.resolve(new Response(status === 200 ? null : body, { status, headers }));
}
