/** `zs3 alert test`: sends a sample alert from this machine. */

import { StartError } from "../../base/start_error.ts";
import { sendAlert } from "../../jobs/alerts/monitor_client.ts";
import type { Config } from "../../server/config/config.ts";
import { UsageError } from "../../server/config/usage_error.ts";
import type { Print } from "../print.ts";

/** Throws StartError unless the service accepts the message. */
export async function sendTestAlert({ alertUrl }: Config, print: Print): Promise<void> {
  if (alertUrl === undefined) {
    throw new UsageError("no alert URL is set: give the server's --config, or set ZS3_ALERT_URL");
  }
  const message =
    `zs3 on ${Deno.hostname()}: test\n- Alerts reach you here. Nothing needs to be done.`;
  const failure = await sendAlert(alertUrl, message);
  if (failure !== undefined) {
    throw new StartError(`the alert URL did not take the message: ${failure}`);
  }
  print("the service accepted a test message: check that it has reached you");
}
