/** `zs3 config`: prints the effective settings and the origin of each. Secrets are masked. */

import type { Config } from "../../server/config/config.ts";
import { DEFAULT_KEY_PAIR } from "../../api/auth/keyring.ts";
import { SETTINGS } from "../../server/config/commands.ts";
import { type FlagName, flagOf, isSwitch } from "../../server/config/flags/flags.ts";
import type { Loaded } from "../../server/config/load.ts";
import { alignColumns, oneLine } from "../../base/one_line.ts";
import { splitList } from "../../server/config/flags/values.ts";

const MASK = "***";
const UNSET = "-";

/** Returns one line per server flag, with its name, its value and its origin (or "default"). */
export function configLines(loaded: Loaded): string[] {
  return alignColumns(SETTINGS.map((name) => rowOf(name, loaded)));
}

function rowOf(name: FlagName, { config, settings, fromFiles }: Loaded): string[] {
  const given = settings.find(name);
  const text = given?.text ?? findDefault(name, config);
  const value = text === undefined ? UNSET : masked(name, text, settings);
  const origin = given?.origin ?? "default";
  return [name, value, fromFiles?.includes(origin) ? `${origin}_FILE` : origin].map(oneLine);
}

/** Returns the default value of a flag, which may depend on other settings. */
function findDefault(name: FlagName, config: Config): string | undefined {
  const { host, usesDefaultKeys, cluster } = config;
  const dependent: Partial<Record<FlagName, string | undefined>> = {
    "host": host,
    "data-dir": config.dataDir,
    "access-key": usesDefaultKeys ? DEFAULT_KEY_PAIR.accessKeyId : undefined,
    "secret-key": usesDefaultKeys ? DEFAULT_KEY_PAIR.secretKey : undefined,
    "discovery": cluster?.discovery ?? flagOf("discovery").fallback,
    "write-quorum": cluster?.writeQuorum.toString(),
    "read-quorum": cluster?.readQuorum.toString(),
  };
  if (name in dependent) return dependent[name];
  return isSwitch(name) ? "false" : flagOf(name).fallback;
}

/** Masks secrets. The roles and access keys in `--acl` remain visible. */
function masked(name: FlagName, text: string, settings: Loaded["settings"]): string {
  if (name === "acl") {
    return splitList(text).map((entry) => [...entry.split(":").slice(0, 2), MASK].join(":")).join();
  }
  if (flagOf(name).isSecret) return MASK;
  return isSwitch(name) ? String(settings.value(name) ?? false) : text;
}
