import { until } from "./until.ts";

/** Returns an `--at` flag whose time follows all earlier changes, and precedes all later ones. */
export async function takeAtFlag(): Promise<string> {
  const timeMs = Date.now() + 1;
  await until(() => Date.now() > timeMs, "the next millisecond");
  return `--at=${new Date(timeMs).toISOString()}`;
}
