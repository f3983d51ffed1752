/**
 * The interface of the last release, which fixtures/write_release.ts records from its flag table,
 * program and library.
 */

import type { ProbedInterface } from "./interface_probe.ts";

export interface Release {
  readonly commands: readonly string[];
  /** The space-separated spellings of each setting: `--flag`, `-f`, `VARIABLE` and `"key"`. */
  readonly spellings: Readonly<Record<string, string>>;
  readonly defaults: Readonly<Record<string, string>>;
  readonly deployments: Readonly<Record<string, ProbedInterface>>;
  /** The result of `probeLibrary`. */
  readonly library: readonly string[];
}

export const RELEASED: Release = JSON.parse(
  Deno.readTextFileSync(new URL("../../fixtures/released_interface.json", import.meta.url)),
);
