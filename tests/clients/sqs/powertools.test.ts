/** The Powertools parsers for Python and TypeScript accept every event for a queue. */

import { assertEquals } from "@std/assert";
import { sqsMessage } from "../../../src/jobs/events/message.ts";
import { EVENT_NAMES } from "../../../src/store/events.ts";
import { administrator, endpointOf } from "../../support/clients/actions.ts";
import { findTool, runTool } from "../../support/clients/tools.ts";
import { send } from "../../support/localstack/send_requests.ts";
import { Program } from "../../support/programs/program.ts";
import { until } from "../../support/until.ts";

const python = findTool("sqs-python");
const node = findTool("sqs-node");
const PYTHON = `
import json, sys
from aws_lambda_powertools.utilities.parser.models import S3Model
print(len([S3Model.model_validate_json(body) for body in json.load(sys.stdin)]))`;
const NODE = `
const { S3Schema } = require("@aws-lambda-powertools/parser/schemas/s3");
const bodies = JSON.parse(require("node:fs").readFileSync(0, "utf8"));
console.log(bodies.map((body) => S3Schema.parse(JSON.parse(body))).length);`;

async function assertParsed(bodies) {
  for (const [tool, words] of [[python, ["-c", PYTHON]], [node, ["-e", NODE]]]) {
    const { stdout } = await runTool(tool, words, { stdin: JSON.stringify(bodies) });
    assertEquals(Number(stdout), bodies.length);
  }
}

/** Returns the events of a server that has been through every kind of change. */
async function collectEvents() {
  const bodies = [];
  await using queue = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, async (it) => {
    const { MessageBody } = await it.json();
    if (MessageBody?.includes('"Records"')) bodies.push(MessageBody);
    return Response.json({ MessageId: "1" });
  });
  await using server = await Program.start({
    flags: [
      "localstack",
      "--testing",
      "--buckets=bkt,small:size=1M:evict",
      "--trusted-proxy=127.0.0.1",
      `--sqs-endpoint=http://127.0.0.1:${queue.addr.port}`,
    ],
  });
  const call = async (line, body = "", headers = {}) => {
    const response = await send(server.url, line, { body, headers });
    assertEquals(response[0], "2", `${line}: ${response}`);
    return response;
  };
  const expect = (pattern) => until(() => bodies.some((it) => pattern.test(it)), `${pattern}`);
  const events = EVENT_NAMES.map((name) => `<Event>s3:${name}</Event>`).join("");
  const rules = "<NotificationConfiguration><QueueConfiguration>" +
    `<Queue>arn:aws:sqs:us-east-1:000000000000:all</Queue>${events}` +
    "</QueueConfiguration></NotificationConfiguration>";
  await call("PUT /bkt?notification", rules);
  await call("PUT /small?notification", rules);

  await call("PUT /bkt/empty");
  await call("PUT /bkt/anonymous", "1", { authorization: undefined });
  await call("PUT /bkt/ipv6", "1", { "x-forwarded-for": "2001:db8::1" });
  await call("PUT /bkt/copy", "", { "x-amz-copy-source": "bkt/empty" });
  await call("PUT /bkt/renamed?renameObject", "", { "x-amz-rename-source": "bkt/copy" });
  const field = (name) => `--b\r\nContent-Disposition: form-data; name=${name}\r\n\r\nform\r\n`;
  await call("POST /bkt", `${field('"key"')}${field('"file"; filename="a"')}--b--\r\n`, {
    authorization: undefined,
    "content-md5": undefined,
    "content-type": "multipart/form-data; boundary=b",
  });
  const [, id] = /<UploadId>(.*?)</.exec(await call("POST /bkt/parts?uploads"));
  const [, etag] = /etag: (.*)/.exec(await call(`PUT /bkt/parts?partNumber=1&uploadId=${id}`, "1"));
  const part = `<Part><PartNumber>1</PartNumber><ETag>${etag}</ETag></Part>`;
  await call(
    `POST /bkt/parts?uploadId=${id}`,
    `<CompleteMultipartUpload>${part}</CompleteMultipartUpload>`,
  );
  await Deno.writeTextFile(`${server.dataDir}/bkt/by-hand`, "1");
  await call("GET /bkt/by-hand");
  await call("HEAD /bkt/by-hand");
  const tags = "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>";
  await call("PUT /bkt/by-hand?tagging", tags);
  await call("DELETE /bkt/by-hand?tagging");
  await call("PUT /bkt/by-hand?acl", "", { "x-amz-acl": "public-read" });
  await call("DELETE /bkt/by-hand");
  for (const key of ["a", "b", "c"]) await call(`PUT /small/${key}`, "x".repeat(450_000));
  await expect(/LifecycleExpiration:Delete".*"small"/);

  await call(
    "PUT /bkt?versioning",
    "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>",
  );
  await call("DELETE /bkt/empty");
  await call(
    "PUT /bkt?lifecycle",
    "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/>" +
      "<Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>",
  );
  const admin = administrator(endpointOf(server), {
    accessKeyId: "minioadmin",
    secretKey: "minioadmin",
  });
  const advanced = await admin.s3("POST", "/_zs3/testing/advance-clock", '{"duration": "3d"}');
  assertEquals(advanced.status, 200, advanced.text);
  for (const name of EVENT_NAMES) await expect(new RegExp(`"${name}"`));
  await expect(/"0\.0\.0\.0".*"ipv6"/);
  await server.stop();
  return bodies;
}

Deno.test("Powertools parses the messages", { ignore: !python || !node }, async () => {
  const addresses = ["::1", "::ffff:10.0.0.1", "fe80::1%eth0", "1.2", "010.0.0.1", ""];
  const causes = [{}, { by: "restore" }, ...addresses.map((address) => ({ address }))];
  const event = { name: "ObjectCreated:Put", timeMs: 0, bucket: "b", key: "k", size: 0, etag: "e" };
  const context = { region: "us-east-1", notificationId: "n", sequencer: "01" };
  const built = causes.map((cause) => sqsMessage({ ...event, cause }, context));
  await assertParsed([...built, ...await collectEvents()]);
});
