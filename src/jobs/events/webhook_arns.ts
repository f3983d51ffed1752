import type { Webhook } from "./webhook.ts";

/** Returns the ARNs as MinIO lists them, with a region only if one is configured. */
export function listWebhookArns(webhooks: readonly Webhook[], region = ""): string[] {
  return webhooks.map(({ name }) => `arn:minio:sqs:${region}:${name}:webhook`);
}
