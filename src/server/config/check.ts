/** Parses the settings of `zs3 check`. */

import type { Settings } from "./settings.ts";
import { UsageError } from "./usage_error.ts";

export interface CheckConfig {
  /** Whether to repair damage where possible. The server must not be running. */
  readonly isRepair: boolean;
  /** Whether to accept the current content of damaged objects as correct. Requires `isRepair`. */
  readonly acceptsDamaged: boolean;
  /** The maximum rate at which stored data is read, or Infinity for no limit. */
  readonly bytesPerSecondMax: number;
  /** Whether to start from the beginning instead of resuming an interrupted check. */
  readonly isRestart: boolean;
  /** The file that records the progress, or undefined for the default in the data directory. */
  readonly stateFile: string | undefined;
  readonly reportFile: string | undefined;
  /** Whether to print only the JSON report on stdout. */
  readonly isJson: boolean;
}

const MB = 1_000_000;

/** Throws UsageError for an invalid value. */
export function parseCheck(settings: Settings): CheckConfig {
  const isRepair = settings.value("repair") ?? false;
  const acceptsDamaged = settings.value("accept-damaged") ?? false;
  if (acceptsDamaged && !isRepair) throw new UsageError("--accept-damaged needs --repair");
  const rate = settings.value("check-rate");
  return {
    isRepair,
    acceptsDamaged,
    bytesPerSecondMax: rate === undefined ? Infinity : rate * MB,
    isRestart: settings.value("restart") ?? false,
    stateFile: settings.value("check-state"),
    reportFile: settings.value("report"),
    isJson: settings.value("json") ?? false,
  };
}
