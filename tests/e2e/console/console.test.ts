/**
 * Tests the console's port without a browser: static files, CORS access to S3, and port conflicts.
 */

import { ListBucketsCommand, PutBucketCorsCommand } from "@aws-sdk/client-s3";
import { assert, assertEquals, assertMatch, assertRejects, fail } from "@std/assert";
import { createKeyring } from "../../../src/api/auth/keyring.ts";
import { parseConfig } from "../../../src/server/config/config.ts";
import { openConsole } from "../../../src/server/ports/console_port.ts";
import { answerConsole } from "../../../src/console/pages.ts";
import { AwsClient } from "../../support/clients/aws_client.ts";
import { Program, runProgram } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";

function consoleOf({ stdout }: Program): string {
  return /^ {2}console +(\S+)$/m.exec(stdout)?.[1] ?? "";
}

Deno.test("the console serves its page and files, which load nothing from elsewhere", async () => {
  await using program = await Program.start({ flags: ["--console-port=0"] });
  const url = consoleOf(program);
  const page = await fetch(url);
  const html = await page.text();
  const policy = page.headers.get("content-security-policy") ?? "";
  assertMatch(policy, /default-src 'none'; script-src 'self'; style-src 'self';/);
  assertEquals(policy.includes("unsafe"), false);
  const names = Array.from(html.matchAll(/(?:src|href)="([^"]+)"/g), ([, name = ""]) => name);
  assertEquals(names.sort(), ["/icon.svg", "/main.js", "/style.css"]);
  for (const name of names) {
    const file = await fetch(url + name);
    assertEquals([file.status, (await file.text()).length > 100], [200, true], name);
    const etag = file.headers.get("etag") ?? "";
    const again = await fetch(url + name, { headers: { "if-none-match": etag } });
    assertEquals([again.status, await again.text()], [304, ""], name);
  }
  assertEquals((await fetch(`${url}/missing`).then(drained)).status, 404);
  assertEquals((await fetch(url, { method: "PUT", body: "x" }).then(drained)).status, 405);
  // Users easily confuse the two ports.
  using client = new AwsClient({ url, authorityFile: undefined });
  const refusal = await assertRejects(() => client.send(new ListBucketsCommand({})), Error);
  assertEquals(
    refusal.message,
    `This is the web console. S3 is on port ${new URL(program.url).port}.`,
  );
});

Deno.test("S3 allows the console's origin regardless of bucket CORS rules, but no other origin", async () => {
  await using program = await Program.start({ flags: ["--console-port=0", "--buckets=b:public"] });
  const url = consoleOf(program);
  using client = new AwsClient(program);
  const CORSRules = [{ AllowedMethods: ["GET"], AllowedOrigins: ["https://app.example.com"] }];
  await client.send(
    new PutBucketCorsCommand({ Bucket: "b", CORSConfiguration: { CORSRules } }),
  );
  const asked = async (origin: string, path: string) => {
    const headers = { origin, "access-control-request-method": "PUT" };
    const reply = await fetch(program.url + path, { method: "OPTIONS", headers }).then(drained);
    return reply.headers.get("access-control-allow-origin");
  };
  assertEquals(await asked(url, "/b/key"), url);
  assertEquals(await asked("http://127.0.0.1:1", "/b/key"), null);
  for (const [origin, allowed] of [[url, url], ["http://127.0.0.1:1", null]] as const) {
    const reply = await fetch(`${program.url}/_zs3/status`, { headers: { origin } }).then(drained);
    assertEquals(reply.headers.get("access-control-allow-origin"), allowed);
  }
});

Deno.test("browsers on the S3 port are redirected to the console, but S3 clients are not", async () => {
  await using program = await Program.start({ flags: ["--console-port=0"] });
  const visit = (accept: string, path = "/") =>
    fetch(program.url + path, { headers: { accept }, redirect: "manual" }).then(drained);
  const led = await visit("text/html,application/xhtml+xml");
  assertEquals([led.status, led.headers.get("location")], [303, consoleOf(program)]);
  assertEquals((await visit("*/*")).status, 403);
  assertEquals((await visit("text/html", "/bucket")).status, 404);
});

Deno.test("behind a proxy, the configured S3 and console URLs are used", async () => {
  const console = "https://console.example.com";
  const s3 = "https://s3.example.com";
  await using program = await Program.start({
    flags: ["--console-port=0", `--console-url=${console}`, `--server-url=${s3}`],
  });
  const headers = { accept: "text/html" };
  const led = await fetch(program.url, { headers, redirect: "manual" }).then(drained);
  assertEquals(led.headers.get("location"), console);
  const address = { port: 9000, url: s3, region: "us-east-1" };
  const page = await answerConsole(new Request(`${console}/`), address);
  assertMatch(
    page.headers.get("content-security-policy") ?? "",
    / connect-src https:\/\/s3\.example\.com;/,
  );
  assertMatch(await page.text(), / data-url="https:\/\/s3\.example\.com"/);
  const asked = await fetch(`${program.url}/bucket`, {
    method: "OPTIONS",
    headers: { origin: console, "access-control-request-method": "PUT" },
  }).then(drained);
  assertEquals(asked.headers.get("access-control-allow-origin"), console);
});

Deno.test("S3 works normally with the console disabled", async () => {
  await using program = await Program.start({ flags: ["--console-port=off"] });
  assertEquals(program.stdout.includes("console"), false);
  const reply = await fetch(program.url, { headers: { accept: "text/html" } }).then(drained);
  assertEquals(reply.status, 403);
});

Deno.test("a busy console port fails the startup only if it was set explicitly", async () => {
  await using temp = await TempDir.make();
  using taken = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const { port } = taken.addr;
  const config = parseConfig(["--host=127.0.0.1"], {});
  const wanted = { url: undefined, serverUrl: undefined };
  const findDocuments = () => fail("the console has no single sign-on");
  const onFault = (error: unknown) => fail(String(error));
  const open = (port: number, isPortChosen: boolean) =>
    openConsole(config, { ...wanted, port, isPortChosen }, {
      s3Port: 9000,
      findDocuments,
      configured: createKeyring(config.keyPairs),
      serve: Deno.serve,
      onFault,
      onMoved: () => fail("a single server keeps its console"),
    });
  // The same arguments open a free port, so only the busy port explains the results below.
  const { http } = await open(0, false);
  assertEquals((await fetch(`http://127.0.0.1:${http.addr.port}`).then(drained)).status, 200);
  await http.shutdown();
  assertEquals(await open(port, false), undefined);
  await assertRejects(() => open(port, true), Error, `port ${port} on 127.0.0.1 is taken`);
  const words = [`--console-port=${port}`, "--host=127.0.0.1", "--port=0"];
  const { code, stderr } = await runProgram([...words, `--data-dir=${temp.path}/data`]);
  assertEquals(code, 1);
  assert(stderr.includes(`port ${port} on 127.0.0.1 is taken`), stderr);
});

async function drained(reply: Response): Promise<Response> {
  await reply.body?.cancel();
  return reply;
}
