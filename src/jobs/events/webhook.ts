/**
 * Defines webhooks. Only the operator can configure them, so that a bucket owner cannot make the
 * server call an arbitrary address.
 */

export interface Webhook {
  readonly name: string;
  readonly url: string;
  /**
   * The secret for the `Authorization` header. "Bearer" is prepended if it has no space. Never log
   * it.
   */
  readonly token: string | undefined;
  /** Whether MinIO's variables configure the webhook, so that it expects MinIO's records. */
  readonly isMinio?: true;
}

/** MinIO's ARN format, `arn:minio:sqs:REGION:NAME:webhook`. The region is usually empty. */
const ARN = /^arn:minio:sqs:[^:]*:([^:]+):webhook$/;

export function isWebhookArn(arn: string): boolean {
  return ARN.test(arn);
}

export function findWebhook(webhooks: readonly Webhook[], arn: string): Webhook | undefined {
  const name = ARN.exec(arn)?.[1];
  return webhooks.find((webhook) => webhook.name === name);
}
