/**
 * Finds the settings that were made with `mc admin config set` or MinIO's console. MinIO stores
 * them in the volume, whereas zs3 takes its settings only from flags, variables and its own file.
 */

import type { Config } from "../../../server/config/config.ts";
import type { Layout } from "../../../jobs/minio_drives/layout.ts";
import { findSystemJson } from "./system_json.ts";
import { asList, isFields } from "../../../jobs/minio_drives/xl_meta.ts";

type Values = Readonly<Record<string, string | undefined>>;

/**
 * Returns one note for each stored setting that clients or the protection of data depend on, unless
 * zs3 has been given the same setting.
 */
export async function findLostSettings(layout: Layout, config: Config): Promise<string[]> {
  let file;
  try {
    file = await findSystemJson(layout, "config/config.json", config);
  } catch (error) {
    return [`MinIO's server configuration cannot be read: ${(error as Error).message}`];
  }
  return Object.entries(file ?? {}).flatMap(([subsystem, targets]) =>
    Object.entries(isFields(targets) ? targets : {}).flatMap(([target, pairs]) => {
      const values = asList(pairs).filter(isFields).map(({ key, value }) => [key, value]);
      const advice = findAdvice(subsystem, target, Object.fromEntries(values), config);
      const name = target === "_" ? subsystem : `${subsystem}:${target}`;
      return advice === undefined ? [] : [`MinIO's setting ${name} is not imported: ${advice}`];
    })
  );
}

function findAdvice(
  subsystem: string,
  target: string,
  values: Values,
  config: Config,
): string | undefined {
  if (subsystem === "site" || subsystem === "region") {
    const region = values[subsystem === "site" ? "region" : "name"];
    return region && region !== config.region ? `set MINIO_SITE_REGION=${region}` : undefined;
  }
  if (subsystem === "api") {
    if (values["root_access"] === "off") return "zs3 cannot disable the administrator";
    const origins = values["cors_allow_origin"] || "*";
    return origins === "*" || config.corsOrigins !== undefined
      ? undefined
      : "set MINIO_API_CORS_ALLOW_ORIGIN";
  }
  const hasServer = ["endpoint", "url", "config_url", "server_addr"].some((key) => values[key]);
  const isOn = values["enable"] === "on" || (values["enable"] !== "off" && hasServer);
  if (!isOn || !/^(?:notify|audit|identity|policy)_/.test(subsystem)) return undefined;
  if (subsystem !== "notify_webhook") return "zs3 has no such setting (see zs3 help minio)";
  if (config.webhooks.some(({ name }) => name === target)) return undefined;
  const suffix = target === "_" ? "" : `_${target}`;
  return `set MINIO_NOTIFY_WEBHOOK_ENABLE${suffix} and MINIO_NOTIFY_WEBHOOK_ENDPOINT${suffix}`;
}
