/** Sends events to moto's SQS. */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { administrator, endpointOf } from "../support/clients/actions.ts";
import { Program } from "../support/programs/program.ts";
import { findMoto, SqsService } from "../support/services/sqs_service.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";

const tool = findMoto();
const KEYS = { accessKeyId: "minioadmin", secretKey: "minioadmin" };
const REGION = "us-east-1";

function subscribe(program: Program, queue: string, { others = "", headers = {} } = {}) {
  const rule = `<Id>new</Id><Queue>arn:aws:sqs:${REGION}:000000000000:${queue}</Queue>` +
    "<Event>s3:ObjectCreated:*</Event><Event>s3:ObjectRestore:*</Event>";
  const rules = `<QueueConfiguration>${rule}</QueueConfiguration>${others}`;
  const body = `<NotificationConfiguration>${rules}</NotificationConfiguration>`;
  return send(program, "PUT", "/bkt?notification", body, headers);
}

function send(program: Program, ...request) {
  return administrator(endpointOf(program), KEYS).s3(...request);
}

function untilProblems(program: Program, pattern: RegExp): Promise<void> {
  let problems = "";
  return until(async () => {
    problems = JSON.stringify(
      JSON.parse((await send(program, "GET", "/_zs3/status")).text).problems,
    );
    return pattern.test(problems);
  }, () => `${pattern} in ${problems}`);
}

Deno.test("events reach an SQS queue", { ignore: !tool }, async (t) => {
  await using temp = await TempDir.make();
  await using sqs = new SqsService(tool);
  const flags = ["--buckets=bkt", `--sqs-endpoint=${sqs.url}`];
  const options = { dataDir: `${temp.path}/data`, flags };
  await sqs.start();
  await using program = await Program.start(options);

  await t.step("a rule for a missing or FIFO queue is refused", async () => {
    assertMatch(
      (await subscribe(program, "jobs")).text,
      /the queue jobs does not exist in us-east-1/,
    );
    assertMatch((await subscribe(program, "jobs.fifo")).text, /FIFO/);
    assertMatch((await subscribe(program, "a/b")).text, /ARN of the form/);
    assert(!(await send(program, "GET", "/bkt?notification")).text.includes("<Queue>"));
    const headers = { "x-amz-skip-destination-validation": "true" };
    assertEquals((await subscribe(program, "later", { headers })).status, 200);
  });

  await t.step("the queue gets S3's test event, and then S3's records", async () => {
    await sqs.call("CreateQueue", { QueueName: "jobs" });
    assertEquals((await subscribe(program, "jobs")).status, 200);
    const { Service, Event, Bucket, ...rest } = await sqs.receive("jobs");
    assertEquals([Service, Event, Bucket], ["Amazon S3", "s3:TestEvent", "bkt"]);
    assertEquals(Object.keys(rest), ["Time", "RequestId", "HostId"]);
    await send(program, "PUT", "/bkt/in/a%20%C3%A4", "12345");
    const { Records: [{ eventName, s3, responseElements }], ...others } = await sqs.receive("jobs");
    assertEquals(
      [eventName, s3.configurationId, s3.object.key, s3.object.size, s3.object.eTag, others],
      ["ObjectCreated:Put", "new", "in/a+%C3%A4", 5, "827ccb0eea8a706c4c34a16891f84e7b", {}],
    );
    assertEquals(Object.keys(responseElements), ["x-amz-request-id", "x-amz-id-2"]);
  });

  await t.step("an event survives a restart of each side, and the loss of the queue", async () => {
    await sqs[Symbol.asyncDispose]();
    await send(program, "PUT", "/bkt/waiting", "1");
    await untilProblems(program, /--sqs-endpoint cannot be reached/);
    assertEquals((await subscribe(program, "jobs")).status, 200, "an unchanged rule");
    await program.stop("SIGKILL");
    await sqs.start();
    await using again = await Program.start(options);
    await untilProblems(again, /the queue jobs does not exist/);
    await sqs.call("CreateQueue", { QueueName: "jobs" });
    assertEquals((await sqs.receive("jobs")).Records[0].s3.object.key, "waiting");
    await untilProblems(again, /^\[\]$/);
  });

  await t.step("zs3 localstack also delivers for a rule from before the setting", async () => {
    const dataDir = `${temp.path}/localstack`;
    const others = "<EventBridgeConfiguration/>";
    await using before = await Program.start({ dataDir, flags: ["localstack"] });
    const location = "<LocationConstraint>eu-west-1</LocationConstraint>";
    const configuration = `<CreateBucketConfiguration>${location}</CreateBucketConfiguration>`;
    await send(before, "PUT", "/bkt", configuration);
    assertEquals((await subscribe(before, "jobs", { others })).status, 200);
    const { text } = await send(before, "GET", "/bkt?notification");
    await before.stop();
    await using after = await Program.start({ dataDir, flags: ["localstack", ...flags] });
    assertEquals((await send(after, "GET", "/bkt?notification")).text, text);
    await send(after, "PUT", "/bkt/emulated", "1");
    const { Records: [{ s3, awsRegion }] } = await sqs.receive("jobs");
    assertEquals([s3.object.key, awsRegion], ["emulated", "eu-west-1"]);
    await sqs.call("CreateQueue", { QueueName: "other" });
    assertEquals((await subscribe(after, "other", { others })).status, 200);
    assertEquals((await sqs.receive("other")).Event, "s3:TestEvent");
  });
});
