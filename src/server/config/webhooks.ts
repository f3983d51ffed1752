/** Parses the endpoints for event notifications from the flags and from MinIO's variables. */

import { dropLineEnd } from "../../base/text.ts";
import type { SqsService } from "../../jobs/events/sqs_queue.ts";
import type { Webhook } from "../../jobs/events/webhook.ts";
import type { Settings } from "./settings.ts";
import type { Environment } from "./flags/flag.ts";
import { parseSetting, UsageError } from "./usage_error.ts";
import { parseSecretKey, parseSwitch, parseWebhookName, parseWebhookUrl } from "./flags/values.ts";

const MINIO = "MINIO_NOTIFY_WEBHOOK_";
/** MinIO's name for the webhook whose variables have no suffix. */
const UNNAMED = "_";

/** Returns all configured webhooks. Throws UsageError for an invalid or duplicate entry. */
export function parseWebhooks(settings: Settings, environment: Environment): readonly Webhook[] {
  const tokens = new Map(settings.value("webhook-tokens") ?? []);
  const given = (settings.value("webhooks") ?? [])
    .map(([name, url]) => ({ name, url, token: tokens.get(name) }));
  const stray = [...tokens.keys()].find((name) => !given.some((webhook) => webhook.name === name));
  if (stray !== undefined) {
    throw new UsageError("--webhook-tokens names a webhook that is not in --webhooks");
  }
  const webhooks = [...given, ...minioWebhooks(environment)];
  if (new Set(webhooks.map(({ name }) => name)).size < webhooks.length) {
    throw new UsageError(`--webhooks and ${MINIO}ENDPOINT_… must name each webhook once`);
  }
  return webhooks;
}

/** Throws UsageError for credentials without an endpoint. */
export function parseSqs(settings: Settings): SqsService | undefined {
  const endpoint = settings.value("sqs-endpoint");
  const credentials = settings.value("sqs-credentials");
  // Emulators accept any credentials, but read the service and the region from the signature.
  if (endpoint !== undefined) {
    return { endpoint, accessKeyId: "test", secretKey: "test", ...credentials };
  }
  if (credentials !== undefined) throw new UsageError("--sqs-credentials needs --sqs-endpoint");
  return undefined;
}

function minioWebhooks(environment: Environment): Webhook[] {
  return Object.entries(environment).flatMap(([variable, value = ""]) => {
    if (!/^MINIO_NOTIFY_WEBHOOK_ENABLE(_|$)/.test(variable) || dropLineEnd(value) === "") return [];
    const suffix = variable.slice(`${MINIO}ENABLE`.length);
    const read = <T>(field: string, parse: (text: string) => T): T => {
      const source = MINIO + field + suffix;
      return parseSetting(source, () => parse(dropLineEnd(environment[source] ?? "")));
    };
    if (!read("ENABLE", parseSwitch)) return [];
    const name = read("ENABLE", () => suffix === "" ? UNNAMED : parseWebhookName(suffix.slice(1)));
    const url = read("ENDPOINT", parseWebhookUrl);
    const token = read("AUTH_TOKEN", (text) => text === "" ? undefined : parseSecretKey(text));
    return [{ name, url, token, isMinio: true }];
  });
}
