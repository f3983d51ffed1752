/** Request ids, which link a client's error report to a line in the log. */

import type { Random } from "../../base/async/clock.ts";

/**
 * Returns a generator of ids with 16 uppercase hex digits. The first half is a fixed random prefix,
 * and the second half is a counter. A fully random id would add several percent to the time of a
 * small request.
 */
export function createRequestIds(random: Random): () => string {
  const view = new DataView(random.bytes(8).slice().buffer);
  const process = formatHalf(view.getUint32(0));
  let count = view.getUint32(4);
  return () => {
    count = (count + 1) >>> 0;
    return process + formatHalf(count);
  };
}

function formatHalf(value: number): string {
  return value.toString(16).toUpperCase().padStart(8, "0");
}
