/** Handles errors that no request handler or background loop caught. */

import type { Log } from "../../base/log.ts";

/**
 * Logs uncaught errors and unhandled rejections instead of terminating the process, until the
 * result is disposed. A bug in one request must not abort thousands of others. Exiting would not
 * protect the data, because the store commits whole objects and is crash-safe at all times.
 */
export function catchStrayErrors(log: Log): Disposable {
  const onRejection = (event: PromiseRejectionEvent) => {
    event.preventDefault();
    log.fault("-", event.reason);
  };
  const onError = (event: ErrorEvent) => {
    event.preventDefault();
    log.fault("-", event.error);
  };
  globalThis.addEventListener("unhandledrejection", onRejection);
  globalThis.addEventListener("error", onError);
  return {
    [Symbol.dispose]: () => {
      globalThis.removeEventListener("unhandledrejection", onRejection);
      globalThis.removeEventListener("error", onError);
    },
  };
}
