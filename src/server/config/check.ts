/** Parses the settings of `zs3 check`. */

import type { Settings } from "./settings.ts";
import { UsageError } from "./usage_error.ts";

const MB = 1_000_000;

/** Throws UsageError for an invalid value. */
export function parseCheck(settings: Settings) {
  const isRepair = settings.value("repair") ?? false;
  const acceptsDamaged = settings.value("accept-damaged") ?? false;
  if (acceptsDamaged && !isRepair) throw new UsageError("--accept-damaged needs --repair");
  const rate = settings.value("check-rate");
  return {
    isRepair,
    acceptsDamaged,
    bytesPerSecondMax: rate === undefined ? Infinity : rate * MB,
    isRestart: settings.value("restart") ?? false,
    /** The file that records the progress, or undefined for the default in the data directory. */
    stateFile: settings.value("check-state"),
    reportFile: settings.value("report"),
    isJson: settings.value("json") ?? false,
  };
}
