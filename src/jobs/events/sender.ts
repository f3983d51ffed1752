/** Sends one message to a webhook or to an SQS queue. */

import { openTrustingClient } from "../../base/http/trusting_client.ts";
import type { SentEvent } from "../../store/events.ts";
import type { QueuedEvent } from "../../store/model.ts";
import { minioWebhookMessage, sqsMessage, webhookMessage } from "./message.ts";
import { findSqsQueue, type SqsQueue, type SqsService } from "./sqs_queue.ts";
import { findWebhook, type Webhook } from "./webhook.ts";

const EVENT_REQUEST_MS = 10_000;

export interface SenderOptions {
  readonly webhooks: readonly Webhook[];
  readonly sqs?: SqsService | undefined;
  readonly region: string;
  /** Returns a bucket's region if it has its own. Only SQS messages name it. */
  readonly findRegion?: (bucket: string) => Promise<string | undefined>;
}

/** The reason why a delivery failed. */
export interface Failure {
  readonly reason: string;
  /** Whether the webhook rejected this particular event, so that others may still succeed. */
  readonly isRefusal: boolean;
}

/**
 * The statuses that reject one event: Bad Request, Conflict, Gone, Content Too Large, Unsupported
 * Media Type and Unprocessable Content.
 */
const REFUSALS: ReadonlySet<number> = new Set([400, 409, 410, 413, 415, 422]);

/** `send` and `sendToQueue` resolve to the failure, or to undefined on success. */
export class EventSender implements Disposable {
  readonly #options: SenderOptions;
  readonly #signal: AbortSignal;
  /** Opened for the first https request, because it reads the whole CA store. */
  #tlsClient: Deno.HttpClient | undefined;

  constructor(options: SenderOptions, signal: AbortSignal) {
    this.#options = options;
    this.#signal = signal;
  }

  async send({ bucket, target, text, sequencer }: QueuedEvent): Promise<Failure | undefined> {
    const { webhooks, region, findRegion } = this.#options;
    const sent = JSON.parse(text) as SentEvent;
    const context = { region, notificationId: sent.notificationId, sequencer };
    const queue = findSqsQueue(target);
    if (queue !== undefined) {
      const ofBucket = { ...context, region: await findRegion?.(bucket) ?? region };
      return await this.sendToQueue(queue, sqsMessage(sent.event, ofBucket));
    }
    const webhook = findWebhook(webhooks, target);
    if (webhook === undefined) return unreachable("no webhook with this name is configured");
    const { url, token, isMinio } = webhook;
    const headers = {
      "content-type": "application/json",
      ...(token && { authorization: token.includes(" ") ? token : `Bearer ${token}` }),
    };
    try {
      const body = isMinio
        ? minioWebhookMessage(sent, context)
        : webhookMessage(sent.event, context);
      const response = await this.post(url, headers, body);
      await response.body?.cancel();
      if (response.ok) return undefined;
      const { status } = response;
      return { reason: `the webhook answered ${status}`, isRefusal: REFUSALS.has(status) };
    } catch (error) {
      // The error's message is omitted, because it could contain a secret from the URL.
      const isTimeout = error instanceof DOMException;
      return unreachable(isTimeout ? "the webhook doesn't answer" : "no connection");
    }
  }

  async sendToQueue(queue: SqsQueue, message: string): Promise<Failure | undefined> {
    const { sqs } = this.#options;
    if (sqs === undefined) return unreachable("--sqs-endpoint is not set");
    const { sendToQueue } = await import("./sqs_client.ts");
    const reason = await sendToQueue(sqs, queue, message, this.post)
      .catch(() => "--sqs-endpoint cannot be reached");
    return reason === undefined ? undefined : unreachable(reason);
  }

  [Symbol.dispose](): void {
    this.#tlsClient?.close();
  }

  /** Posts to an address that the operator has configured. `signal` replaces the timeout. */
  readonly post = (
    url: string,
    headers: HeadersInit,
    body: string,
    signal?: AbortSignal,
  ): Promise<Response> =>
    fetch(url, {
      ...(/^https:/i.test(url) && { client: this.#tlsClient ??= openTrustingClient() }),
      method: "POST",
      headers,
      body,
      redirect: "manual", // a redirect could lead to an address that is not configured
      signal: signal ?? AbortSignal.any([this.#signal, AbortSignal.timeout(EVENT_REQUEST_MS)]),
    });
}

function unreachable(reason: string): Failure {
  return { reason, isRefusal: false };
}
