/** `zs3 localstack` grants every role, and an ordinary server does not. */

import { assertEquals, assertMatch } from "@std/assert";
import { administrator, endpointOf, sessionOf, TestUser } from "../support/clients/actions.ts";
import { openTestServer } from "../support/clients/s3_client.ts";
import { Program } from "../support/programs/program.ts";

const roleOf = (name, account = "000000000000") => ({
  RoleArn: `arn:aws:iam::${account}:role/${name}`,
  RoleSessionName: "publish",
});
const Statement = [
  { Effect: "Allow", Action: "sts:AssumeRole", Principal: { Service: "lambda.amazonaws.com" } },
];
const SERVICE_ROLE = { RoleName: "lambda", AssumeRolePolicyDocument: { Statement } };
const TAG = { "Tags.member.1.Key": "team", "Tags.member.1.Value": "web" };
const CALLS = [
  [
    "AssumeRole",
    { ...roleOf("cdk-publishing"), ...TAG },
    /0:assumed-role\/cdk-publishing\/publish</,
  ],
  ["AssumeRole", roleOf("lambda"), /0:assumed-role\/lambda\/publish</],
  ["AssumeRole", roleOf("path/lambda", "111122223333"), /3:assumed-role\/lambda\/publish</],
  ["AssumeRoleWithWebIdentity", { ...roleOf("pod"), WebIdentityToken: "token" }, /role\/pod\//],
  ["GetFederationToken", { Name: "ann" }, /0:federated-user\/ann</],
];

Deno.test("zs3 localstack grants any role, a web identity and a federation token", async () => {
  await using program = await Program.start({ flags: ["localstack"] });
  const server = endpointOf(program);
  const user = new TestUser(server, { accessKeyId: "test", secretKey: "test" });
  await user.do("CreateRole", SERVICE_ROLE);
  await user.s3("PUT", "/assets");
  for (const [action, parameters, arn] of CALLS) {
    const sender = action.endsWith("WebIdentity") ? new TestUser(server, undefined) : user;
    const text = await sender.do(action, parameters);
    assertMatch(text, arn);
    const session = sessionOf(server, text);
    assertEquals((await session.s3("PUT", "/assets/a", "a")).status, 200);
    await session.do("AssumeRole", roleOf("next"));
  }
  for (const [length, status] of [[1, 400], [2, 200], [32, 200], [33, 400]]) {
    const reply = await user.act("GetFederationToken", { Name: "a".repeat(length) });
    assertEquals(reply.status, status, `${length}`);
  }
  const invalid = { ...roleOf("lambda"), DurationSeconds: "1" };
  assertEquals((await user.act("AssumeRole", invalid)).code, "ValidationError");
});

Deno.test("an ordinary server refuses those calls, even to its administrator", async () => {
  const admin = administrator(await openTestServer());
  await admin.do("CreateRole", SERVICE_ROLE);
  for (const [action, parameters] of CALLS) {
    assertMatch(String((await admin.act(action, parameters)).status), /^40[03]$/, action);
  }
});
