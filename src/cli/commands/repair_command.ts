/** `zs3 repair`: tells a running server which bytes of an object are the right ones. */

import { oneLine } from "../../base/one_line.ts";
import type { Loaded } from "../../server/config/load.ts";
import { UsageError } from "../../server/config/usage_error.ts";
import { parseObjectName } from "../../server/config/arguments.ts";
import { callAdminEndpoint } from "./admin_client.ts";

const REPAIR_TIMEOUT_MS = 6 * 3_600_000; // The server may have to download a very large object.

/** Returns the server's message. Throws StartError if the server refuses the repair. */
export async function repairObject({ config, settings }: Loaded): Promise<string> {
  const { bucket, key } = parseObjectName(config.operands[0] ?? "");
  const keep = settings.value("keep");
  if (keep !== "file" && keep !== "copy") {
    throw new UsageError("repair needs --keep=file or --keep=copy");
  }
  const path = `/_zs3/repair?bucket=${bucket}&key=${encodeURIComponent(key)}&keep=${keep}`;
  const { message } = await callAdminEndpoint(config, "POST", path, undefined, REPAIR_TIMEOUT_MS);
  return oneLine(String(message));
}
