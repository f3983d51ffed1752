/** Opens the requests that zs3 sends with `node:http`. */

import type { ClientRequest, IncomingMessage } from "node:http";
import type { RequestOptions } from "node:https";
import { loadHttp, loadHttps } from "./node_network.ts";

/**
 * Opens a request that ends for good when it is destroyed. `options` override the parts of `url`.
 *
 * If a reused connection closes before the response, Deno 2.9 assumes that it was stale and sends
 * the request again on another one. It does so even if the client closed the connection with
 * `destroy`. The request would then emit no `close`, and could take effect after it was aborted.
 *
 * Deno also lets a fully received response end normally after `destroy`. An unread body would then
 * appear empty, and the connection's error could be uncaught, so the response is made to fail.
 */
export function openRequest(url: URL, options: RequestOptions): ClientRequest {
  const request = (url.protocol === "https:" ? loadHttps() : loadHttp()).request(url, options);
  const { destroy } = request;
  request.destroy = (error) => {
    request.reusedSocket = false;
    if (request.destroyed) return request;
    destroy.call(request, error);
    const { res: response } = request as { res?: IncomingMessage | null };
    response?.destroy(error ?? new Error("the request was aborted"));
    return request;
  };
  return request;
}
