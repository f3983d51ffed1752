/** Real SDKs reach moto and ElasticMQ through the port of `zs3 localstack`, without retries. */

import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { parse } from "@std/yaml/parse";
import { fileURLToPath } from "node:url";
import { findTool, runTool, tryTool } from "../../support/clients/tools.ts";
import { readManual } from "../../support/manual_text.ts";
import { Program } from "../../support/programs/program.ts";
import {
  findElasticMq,
  findMoto,
  SQS_VARIABLES,
  SqsService,
} from "../../support/services/sqs_service.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

const awslocal = findTool("awslocal", ["-h"]);
const python = findTool("sqs-python");
const node = findTool("sqs-node");
const pathOf = (name) => fileURLToPath(new URL(name, import.meta.url));

for (const [name, tool] of Object.entries({ moto: findMoto(), ElasticMQ: findElasticMq() })) {
  const ignore = !tool || !awslocal || !python || !node;
  Deno.test(`zs3 localstack passes SQS's calls to ${name}`, { ignore }, async (t) => {
    await using temp = await TempDir.make();
    await using sqs = new SqsService(tool);
    const page = readManual("localstack").replaceAll("http://sqs:9324", sqs.url);
    const [, compose, script] = /## SQS\n.*?```yaml\n(.*?)```.*?```bash\n(.*?)```/s.exec(page);
    const { localstack, worker } = parse(compose).services;
    const variables = Object.fromEntries(localstack.environment.map((line) => line.split("=")));
    await using server = await Program.start({ flags: ["localstack"], environment: variables });
    const environment = { ...SQS_VARIABLES, HOME: temp.path, AWS_ENDPOINT_URL: server.url };
    const readState = async () =>
      (await (await fetch(`${server.url}/_localstack/health`)).json()).services.sqs;

    await t.step("the manual's init script waits for a service that starts later", async () => {
      assertEquals(await readState(), "error");
      const running = runTool({ path: "bash" }, ["-ec", script], { environment });
      await until(() => /Waiting for the SQS/.test(server.stdout + server.stderr), "the notice");
      await Promise.all([running, sqs.start()]);
      await until(async () => await readState() === "running", "the health route");
    });

    await t.step("the manual's worker gets an upload's event, in the query protocol", async () => {
      const url = server.url + new URL(worker.environment.QUEUE_URL).pathname;
      const body = new URLSearchParams({ Action: "ReceiveMessage", WaitTimeSeconds: "20" });
      const receive = async () => await (await fetch(url, { method: "POST", body })).text();
      assertStringIncludes(await receive(), "s3:TestEvent");
      await (await fetch(`${server.url}/uploads/job`, { method: "PUT", body: "1" })).text();
      assertStringIncludes(await receive(), "ObjectCreated:Put");
      const sent = await fetch(`${url}?Action=SendMessage&MessageBody=a+%C3%A4%2B`);
      assertStringIncludes(await sent.text(), "<MessageId>");
      assertStringIncludes(await receive(), "<Body>a ä+</Body>");
      const listed = await (await fetch(`${server.url}/?Action=ListQueues`)).text();
      assertMatch(listed, new RegExp(`<QueueUrl>${server.url}/\\d{12}/jobs</QueueUrl>`));
      const missing = await fetch(`${server.url}/?Action=GetQueueUrl&QueueName=missing`);
      assertMatch(await missing.text(), /<Code>.*(?:NonExistentQueue|QueueDoesNotExist)/);
      assertEquals(missing.status, 400);
    });

    await t.step("boto3", async () => {
      await runTool(python, [pathOf("session.py")], { environment });
    });

    await t.step("the AWS SDK for JavaScript", async () => {
      await runTool(node, [pathOf("session.cjs")], { environment });
    });

    await t.step("the error names a service that has stopped", async () => {
      await sqs[Symbol.asyncDispose]();
      const { stderr } = await tryTool(awslocal, ["sqs", "list-queues"], { environment });
      assertStringIncludes(stderr, `${sqs.url} (--sqs-endpoint) cannot be reached`);
      assertEquals(await readState(), "error");
    });
  });
}
