import { setTimeout } from "node:timers/promises";
import { interruption } from "./interruption.ts";

/** Rejects if the run is interrupted. */
export function delay(ms: number): Promise<void> {
  return setTimeout(ms, undefined, { signal: interruption });
}
