/**
 * Applies the table to the environment, and translates the variables whose values differ in form
 * from those of zs3. Variables of the same form are aliases in the flag table. Also parses
 * the list of default buckets.
 */

import { dropLineEnd } from "../../../base/text.ts";
import type { FlagName } from "../flags/flags.ts";
import type { Environment, Given } from "../flags/flag.ts";
import { UsageError } from "../usage_error.ts";
import { describeRefusal, findVariableRow, OFF, ON } from "./table.ts";
import { isOperatorBucketName } from "../../../store/names.ts";
import type { BucketSpec } from "../flags/bucket_specs.ts";

/** Converts a variable's value to a flag's value. An empty result leaves the flag unset. */
type Translation = readonly [variable: string, translate?: (text: string) => string];

const TRANSLATIONS: Partial<Record<FlagName, readonly Translation[]>> = {
  "host": [["MINIO_ADDRESS", (text) => splitAddress(text).host]],
  "port": [
    ["MINIO_ADDRESS", (text) => splitAddress(text).port],
    ["MINIO_API_PORT_NUMBER"],
    ["MINIO_PORT_NUMBER"],
  ],
  "console-port": [["MINIO_CONSOLE_PORT_NUMBER"]],
  "data-dir": [["MINIO_ARGS"], ["MINIO_ENDPOINTS"], ["MINIO_DATA_DIR"]],
  "tls-cert": [["MINIO_SCHEME", (text) => bitnamiTlsFile(text, "public.crt")]],
  "tls-key": [["MINIO_SCHEME", (text) => bitnamiTlsFile(text, "private.key")]],
  "idle-timeout": [["MINIO_IDLE_TIMEOUT"]],
  "header-timeout": [["MINIO_READ_HEADER_TIMEOUT"]],
  "max-requests": [["MINIO_API_REQUESTS_MAX", (text) => text === "0" ? "" : text]],
  "metrics": [["MINIO_PROMETHEUS_AUTH_TYPE", (text) => /^public$/i.test(text) ? text : "private"]],
  "upload-max-age": [["MINIO_API_STALE_UPLOADS_EXPIRY"]],
  "auto-encryption": [["MINIO_KMS_AUTO_ENCRYPTION", translateSwitch]],
};

const OPENID = "MINIO_IDENTITY_OPENID_";
/** The variables that Kubernetes and Docker add for a service whose name starts with `minio`. */
const SERVICE_LINK = /_SERVICE_(?:HOST|PORT)|_PORT(?:_\d+_[A-Z]+(?:_[A-Z]+)?)?$/;

const ACCESS = ["none", "download", "upload", "public"] as const;

/** Returns the value that one of MinIO's variables gives to a flag. */
export function findTranslated(name: FlagName, environment: Environment): Given | undefined {
  for (const [variable, translate = String] of TRANSLATIONS[name] ?? []) {
    const value = findMinioValue(variable, environment);
    const text = value === undefined ? "" : translate(value);
    if (text !== "") return { text, origin: variable };
  }
  return undefined;
}

/**
 * Returns a variable's value without the blanks and quotes that an env file may pass on, or
 * undefined if it is empty.
 */
export function findMinioValue(variable: string, environment: Environment): string | undefined {
  return dropLineEnd(environment[variable] ?? "").trim().replace(/^(["'])(.*)\1$/s, "$2") ||
    undefined;
}

/** Returns whether MINIO_BROWSER disables the console. Throws UsageError for an invalid value. */
export function isBrowserOff(environment: Environment): boolean {
  return isOff("MINIO_BROWSER", environment);
}

/**
 * Removes the provider's name from the OpenID variables, if they all have the same one. Any other
 * variables with a name remain, and are refused.
 */
export function dropOpenIdName(environment: Environment): Environment {
  const variables = listSet(environment).filter((name) => name.startsWith(OPENID));
  const url = `${OPENID}CONFIG_URL`;
  const suffix = variables.find((name) => name.startsWith(`${url}_`))?.slice(url.length);
  if (suffix === undefined || !variables.every((name) => name.endsWith(suffix))) return environment;
  const renamed = variables.flatMap((name) => [
    [name, undefined],
    [name.slice(0, -suffix.length), environment[name]],
  ]);
  return { ...environment, ...Object.fromEntries(renamed) };
}

/** Returns whether MINIO_IDENTITY_OPENID_ENABLE turns the variable off. Throws UsageError. */
export function isDisabledOpenId(variable: string, environment: Environment): boolean {
  return variable.startsWith(OPENID) && isOff("MINIO_IDENTITY_OPENID_ENABLE", environment);
}

function isOff(variable: string, environment: Environment): boolean {
  const text = translateSwitch(findMinioValue(variable, environment) ?? "on");
  if (text === "true" || text === "false") return text === "false";
  throw new UsageError(`${variable} must be on or off, not ${JSON.stringify(text)}`);
}

/** Splits `HOST:PORT`. The host may be empty. */
export function splitAddress(text: string): { host: string; port: string } {
  const [, host = "", port = text] = /^(.*):([^:]*)$/.exec(text) ?? [];
  return { host, port };
}

/** Throws UsageError with one sentence for each reason why variables are refused. */
export function refuseMinioVariables(environment: Environment): void {
  const refused = Map.groupBy(
    listSet(environment).filter((variable) => treatmentOf(variable, environment) === "refused"),
    findVariableRow,
  );
  const messages = [...refused].flatMap(([row, [first = "", ...others]]) => {
    const setting = others.length === 0 ? first : `${first} (with ${others.join(", ")})`;
    return row === undefined ? [] : [describeRefusal(setting, row)];
  });
  if (messages.length > 0) throw new UsageError(messages.join(". "));
}

/** Lists the variables that are set and have no effect. */
export function listHarmlessVariables(environment: Environment): string[] {
  return listSet(environment).filter((variable) =>
    treatmentOf(variable, environment) === "harmless"
  );
}

function listSet(environment: Environment): string[] {
  return Object.keys(environment).filter((name) =>
    name.startsWith("MINIO_") && !SERVICE_LINK.test(name) &&
    findMinioValue(name, environment) !== undefined
  );
}

function treatmentOf(variable: string, environment: Environment): string {
  const { treatment = "harmless", harmlessValues = [] } = findVariableRow(variable) ?? {};
  if (treatment !== "refused") return treatment;
  const value = findMinioValue(variable, environment)?.toLowerCase() ?? "";
  const isIdle = harmlessValues.includes(value) || isSwitchedOff(variable, environment) ||
    (variable.startsWith("MINIO_BROWSER_") && isBrowserOff(environment));
  return isIdle ? "harmless" : "refused";
}

/**
 * Returns whether the variable belongs to a target that `…_ENABLE[_NAME]=off` disables. The switch
 * with the variable's own suffix takes precedence over the one without a suffix. A target has at
 * least two words, such as NOTIFY_KAFKA, so an application's own MINIO_ENABLE disables nothing.
 */
function isSwitchedOff(variable: string, environment: Environment): boolean {
  const [own] = listSet(environment).filter((name) => {
    const [, family, suffix = ""] = /^(MINIO_.+_.+_)ENABLE(_.+)?$/.exec(name) ?? [];
    return family !== undefined && variable.startsWith(family) && variable.endsWith(suffix);
  }).sort((a, b) => b.length - a.length);
  return own !== undefined && OFF.includes(findMinioValue(own, environment)?.toLowerCase() ?? "");
}

function translateSwitch(text: string): string {
  if (OFF.includes(text.toLowerCase())) return "false";
  return ON.includes(text.toLowerCase()) ? "true" : text;
}

function bitnamiTlsFile(scheme: string, file: string): string {
  if (/^https?$/i.test(scheme)) return scheme.toLowerCase() === "https" ? `/certs/${file}` : "";
  throw new UsageError(`MINIO_SCHEME must be http or https, not ${JSON.stringify(scheme)}`);
}

/** Parses MINIO_DEFAULT_BUCKETS, with which Bitnami's image creates buckets. Throws UsageError. */
export function parseDefaultBuckets(environment: Environment): BucketSpec[] {
  const entries = findMinioValue("MINIO_DEFAULT_BUCKETS", environment)?.match(/[^,;\s]+/g) ?? [];
  return entries.map((entry) => {
    const [name = "", word, ...rest] = entry.split(":");
    const initialAccess = !word || word === "private"
      ? "none"
      : ACCESS.find((known) => known === word);
    if (isOperatorBucketName(name) && initialAccess !== undefined && rest.length === 0) {
      return { name, isPublic: false, initialAccess };
    }
    const form = `a list of NAME[:${ACCESS.join("|")}]`;
    throw new UsageError(`MINIO_DEFAULT_BUCKETS must be ${form}, but has ${JSON.stringify(entry)}`);
  });
}
