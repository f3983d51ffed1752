/** Runs moto or ElasticMQ, with the default settings except for the address. */

import { AwsClient } from "aws4fetch";
import { ENVIRONMENT, findTool } from "../clients/tools.ts";
import { findFreePorts } from "../programs/free_ports.ts";
import { until } from "../until.ts";

export const SQS_VARIABLES = {
  AWS_ACCESS_KEY_ID: "test",
  AWS_SECRET_ACCESS_KEY: "test",
  AWS_DEFAULT_REGION: "us-east-1",
  AWS_REGION: "us-east-1",
  AWS_MAX_ATTEMPTS: "1",
  AWS_EC2_METADATA_DISABLED: "true",
};

export function findMoto() {
  const tool = findTool("moto_server", ["--help"]);
  return tool && { ...tool, listFlags: (port) => ["--host=127.0.0.1", `--port=${port}`] };
}

export function findElasticMq() {
  const tool = findTool("elasticmq");
  const listFlags = (port) => [
    "-Drest-stats.enabled=false",
    "-Drest-sqs.bind-hostname=127.0.0.1",
    `-Drest-sqs.bind-port=${port}`,
  ];
  return tool && { ...tool, listFlags };
}

/** An SQS service that loses its queues when it stops. */
export class SqsService implements AsyncDisposable {
  readonly #port = findFreePorts(1);
  readonly url = `http://127.0.0.1:${this.#port}`;
  readonly #client = new AwsClient({
    accessKeyId: "test",
    secretAccessKey: "test",
    service: "sqs",
    region: "us-east-1",
    retries: 0,
  });
  readonly #tool;
  #process: Deno.ChildProcess | undefined;

  constructor(tool) {
    this.#tool = tool;
  }

  async start(): Promise<void> {
    this.#process = new Deno.Command(this.#tool.path, {
      args: this.#tool.listFlags(this.#port),
      env: { ...ENVIRONMENT, ...SQS_VARIABLES },
      clearEnv: true,
      stdout: "null",
      stderr: "null",
    }).spawn();
    await until(() => this.call("ListQueues", {}).then(() => true, () => false), "SQS");
  }

  async call(action: string, fields: object) {
    const response = await this.#client.fetch(this.url, {
      headers: {
        "content-type": "application/x-amz-json-1.0",
        "x-amz-target": `AmazonSQS.${action}`,
      },
      body: JSON.stringify(fields),
    });
    return await response.json();
  }

  /** Waits for the next message, and returns its parsed body. */
  async receive(QueueName: string) {
    const { QueueUrl } = await this.call("GetQueueUrl", { QueueName });
    const fields = { QueueUrl, VisibilityTimeout: 600, WaitTimeSeconds: 1 };
    let message;
    await until(async () => {
      message = (await this.call("ReceiveMessage", fields)).Messages?.[0];
      return message !== undefined;
    }, "a message");
    return JSON.parse(message.Body);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#process?.[Symbol.asyncDispose]();
  }
}
