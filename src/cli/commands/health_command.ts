/** `zs3 health URL`: requests a health check. The image uses it for HTTPS, which its wget lacks. */

import { isThisMachine } from "../../base/http/this_machine.ts";
import { StartError, systemReason } from "../../base/start_error.ts";
import { UsageError } from "../../server/config/usage_error.ts";
import type { Print } from "../print.ts";
import { send } from "./admin_client.ts";

/** Prints the response's body. Throws StartError unless its status is 2xx. */
export async function checkHealth(text: string, print: Print): Promise<void> {
  if (!/^https?:\/\//.test(text) || !URL.canParse(text)) {
    throw new UsageError("usage: zs3 health URL, with a URL that starts with http:// or https://");
  }
  const url = new URL(text);
  const isLocal = isThisMachine(url.hostname);
  const response = await send({ url, method: "GET", headers: {}, isLocal })
    .catch((cause) => {
      throw new StartError(`no server answers at ${url.origin}: ${systemReason(cause)}`, { cause });
    });
  // The image's curl recognizes this wording, which is also wget's.
  if (response.status >= 300) throw new StartError(`server returned error: ${response.status}`);
  if (response.text !== "") print(response.text.trimEnd());
}
