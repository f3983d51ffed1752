/**
 * Calls SendMessage in the JSON protocol of SQS. See
 * https://docs.aws.amazon.com/AWSSimpleQueueService/latest/APIReference/API_SendMessage.html
 */

import { AwsV4Signer } from "aws4fetch";
import { KiB } from "../../base/limits.ts";
import type { SqsQueue, SqsService } from "./sqs_queue.ts";

const RESPONSE_CHARS_MAX = 16 * KiB;

/** Returns the reason why the queue did not accept the message. Rejects if `post` does. */
export async function sendToQueue(
  service: SqsService,
  { region, account, name }: SqsQueue,
  message: string,
  post: (url: string, headers: HeadersInit, body: string) => Promise<Response>,
): Promise<string | undefined> {
  const QueueUrl = `${service.endpoint}/${account}/${name}`;
  const body = JSON.stringify({ QueueUrl, MessageBody: message });
  const headers = {
    "content-type": "application/x-amz-json-1.0",
    "x-amz-target": "AmazonSQS.SendMessage",
  };
  const signed = await signSqsCall(service, { region, headers, body });
  const response = await post(signed.url, signed.headers, body);
  const text = await readStart(response);
  // Any web server could answer 200, and the event would then be lost.
  if (response.ok && text.includes('"MessageId"')) return undefined;
  // The error's message is omitted, because it may quote the signed request.
  const [, code] = /(?:"__type":\s*"(?:[\w.]*#)?|<Code>)([\w.]{1,80})/.exec(text) ?? [];
  if (code === undefined) return `--sqs-endpoint answered ${response.status}, but not as SQS does`;
  return /QueueDoesNotExist|NonExistentQueue/.test(code)
    ? `the queue ${name} does not exist in ${region}`
    : `SQS answered ${response.status} ${code}`;
}

/** Signs a POST to the service with the operator's credentials. */
export async function signSqsCall(
  { endpoint, accessKeyId, secretKey: secretAccessKey }: SqsService,
  { region, headers, body }: { region: string; headers: HeadersInit; body: string },
): Promise<{ readonly url: string; readonly headers: Headers }> {
  const url = `${endpoint}/`;
  const request = { method: "POST", url, headers, body, service: "sqs", region };
  const signed = await new AwsV4Signer({ ...request, accessKeyId, secretAccessKey }).sign();
  return { url, headers: signed.headers };
}

async function readStart({ body }: Response): Promise<string> {
  let text = "";
  for await (const chunk of body ?? []) {
    text += new TextDecoder().decode(chunk);
    if (text.length > RESPONSE_CHARS_MAX) break;
  }
  return text;
}
