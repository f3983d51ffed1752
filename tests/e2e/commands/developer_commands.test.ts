/** The commands and messages that a developer meets in a CI job, from the program as a process. */

import { assertEquals, assertMatch, assertNotMatch, assertStringIncludes } from "@std/assert";
import { AwsClient } from "aws4fetch";
import { TOOL_NAMES, toolNameOf } from "../../../src/api/admin/caches/tool_settings.ts";
import { Program, runProgram } from "../../support/programs/program.ts";
import { until } from "../../support/until.ts";

const ADMIN = { ZS3_ACCESS_KEY: "admin", ZS3_SECRET_KEY: "a-long-secret" };

Deno.test("a developer's commands", async (t) => {
  await using server = await Program.start({ environment: ADMIN });
  const { host, port } = new URL(server.url);
  const zs3 = (line: string) => runProgram([...line.split(" "), `--port=${port}`], ADMIN);
  const client = new AwsClient({
    accessKeyId: "admin",
    secretAccessKey: ADMIN.ZS3_SECRET_KEY,
    service: "s3",
  });

  await t.step("share uses the variables that artifacts prints", async () => {
    const { stdout } = await zs3("artifacts create builds --days=1");
    const exported = stdout.match(/^export .*/gm).flatMap((line) => line.split(" ").slice(1));
    const shell = Object.fromEntries(exported.map((pair) => pair.split("=")));
    await (await client.fetch(`${server.url}/builds/a`, { method: "PUT", body: "zip" })).text();
    const link = await runProgram(["share", "builds/a"], shell);
    assertMatch(link.stdout, /Credential=artifacts-builds-write/, link.stderr);
    assertEquals(await (await fetch(link.stdout)).text(), "zip");
    const leftOver = { ...shell, AWS_SESSION_TOKEN: "a token of AWS" };
    const long = await runProgram(["share", "builds/a", "--expires=8d"], leftOver);
    assertEquals(await (await fetch(long.stdout)).text(), "zip");
    const own = await runProgram(["share", "builds/a"], { ...shell, ...ADMIN, ZS3_PORT: port });
    assertMatch(own.stdout, /Credential=admin/);
  });

  await t.step("cache create --tool prints one tool's settings", async () => {
    const refused = await zs3("cache create ci --size=9M --tool=make");
    assertEquals(refused.code, 2);
    assertMatch(refused.stderr, /--tool.*gradle/);
    const { stdout } = await zs3("cache create ci --size=9M --tool=maven");
    assertMatch(stdout, /^created/);
    assertEquals(stdout.match(/^## \w+/gm), Array(3).fill("## Maven"));
    const { settings } = JSON.parse((await zs3("cache create ci --json")).stdout);
    assertEquals([...new Set(settings.map(toolNameOf))], TOOL_NAMES);
  });

  await t.step("the log explains a presigned upload with the wrong content type", async () => {
    const put = (type: string) => ({
      method: "PUT",
      headers: { "content-type": type, "x-amz-meta-a": "hush" },
    });
    const aws = { signQuery: true, allHeaders: true };
    const { url } = await client.sign(`${server.url}/builds/b`, { ...put("image/png"), aws });
    assertMatch(await (await fetch(url, put("text/plain"))).text(), /SignatureDoesNotMatch/);
    await until(() => server.stderr.includes("wrong signature"), "the log line");
    assertStringIncludes(
      server.stderr,
      `content-type;host;x-amz-meta-a, and the request has host ${host} and content-type text/plain`,
    );
    assertNotMatch(server.stderr, /hush|a-long-secret|[0-9a-f]{64}/);
  });
});
