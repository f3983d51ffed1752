/**
 * Queues of one name exist in two regions of moto, and each call must reach LocalStack's choice.
 */

import { assertEquals } from "@std/assert";
import { send } from "../../support/localstack/send_requests.ts";
import { Program } from "../../support/programs/program.ts";
import { findMoto, SqsService } from "../../support/services/sqs_service.ts";

const moto = findMoto();
const EU = "eu-west-1";
const US = "us-east-1";
const CLOUD = "localhost.localstack.cloud:4566";
const JOBS = "/000000000000/jobs";

/**
 * Each row has the client's region, the request's address, its QueueUrl, and the queue's region.
 */
const CHOICES = [
  [US, "localhost/", `http://sqs.${EU}.${CLOUD}${JOBS}`, EU],
  [US, "localhost/", `https://sqs.${EU}.amazonaws.com${JOBS}/`, EU],
  [US, "localhost/", `http://${EU}.queue.${CLOUD}${JOBS}`, EU],
  [US, "localhost/", `http://localhost:4566/queue/${EU}${JOBS}?a=b`, EU],
  [US, "localhost/", `http://sqs.${US}.${CLOUD}/queue/${EU}${JOBS}`, EU],
  [EU, "localhost/", `http://queue.${CLOUD}${JOBS}`, US],
  [EU, "localhost/", `http://queue.example.internal${JOBS}`, EU],
  [EU, "localhost/", `http://localhost:4566${JOBS}`, EU],
  [EU, "localhost/", "jobs", EU],
  [US, `sqs.${EU}.${CLOUD}/`, "jobs", US],
  [US, `sqs.${EU}.${CLOUD}${JOBS}`, undefined, EU],
  [US, `${EU}.queue.${CLOUD}${JOBS}`, undefined, EU],
  [US, `localhost/queue/${EU}${JOBS}`, undefined, EU],
  [EU, `localhost${JOBS}`, undefined, EU],
  [EU, `sqs.${EU}.${CLOUD}${JOBS}`, `http://sqs.${US}.${CLOUD}${JOBS}`, US],
];

Deno.test("a call reaches the queue that LocalStack would choose", { ignore: !moto }, async () => {
  await using sqs = new SqsService(moto);
  const starting = Program.start({ flags: ["localstack", `--sqs-endpoint=${sqs.url}`] });
  await using server = (await Promise.all([starting, sqs.start()]))[0];
  const call = (region, address, headers, body) => {
    const { host, pathname } = new URL(`http://${address}`);
    const authorization =
      `AWS4-HMAC-SHA256 Credential=a/20260101/${region}/sqs/aws4_request, Signature=0`;
    const options = { headers: { host, authorization, ...headers }, body };
    return send(server.url, `POST ${pathname}`, options);
  };
  const json = (region, address, action, fields) =>
    call(region, address, { "x-amz-target": `AmazonSQS.${action}` }, JSON.stringify(fields));
  const findRegions = async (region, address, QueueUrl) => {
    const queue = QueueUrl && { QueueUrl };
    const form = { Action: "GetQueueAttributes", "AttributeName.1": "QueueArn", ...queue };
    const type = { "content-type": "application/x-www-form-urlencoded" };
    return [
      await json(region, address, form.Action, { AttributeNames: ["QueueArn"], ...queue }),
      await call(region, address, type, `${new URLSearchParams(form)}`),
    ].map((response) => /arn:aws:sqs:([\w-]+):\d+:jobs/.exec(response)?.[1] ?? response);
  };

  // The URL of a new queue leads back to it, even if the host name has another region.
  for (const region of [EU, US]) {
    const created = await json(region, `sqs.${EU}.${CLOUD}/`, "CreateQueue", { QueueName: "jobs" });
    const [, url] = /"QueueUrl":"(.*?)"/.exec(created);
    assertEquals(await findRegions(region, "localhost/", url), [region, region], url);
  }
  for (const [region, address, url, chosen] of CHOICES) {
    assertEquals(await findRegions(region, address, url), [chosen, chosen], `${address} ${url}`);
  }
});
