/**
 * Tests /_zs3/metrics of the running program: access control, content, and validity according to
 * promtool.
 */

import { createHash } from "node:crypto";
import { assert, assertEquals, assertMatch } from "@std/assert";
import { LocalCluster } from "../../support/cluster/local_cluster.ts";
import { Program } from "../../support/programs/program.ts";
import { exchange } from "../../support/clients/raw_http.ts";
import { CREDENTIALS } from "../../support/clients/raw_request.ts";
import { findTool, runTool } from "../../support/clients/tools.ts";
import { until } from "../../support/until.ts";
import { amzDate, authorization } from "../../contract/http_store/signer.ts";
import { fileURLToPath } from "node:url";

const PATH = "/_zs3/metrics";

interface Sending {
  readonly body?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly accessKey?: string;
  readonly secretKey?: string;
}

/** Sends a signed request and returns the response status. */
async function send(url: string, method: string, rawPath: string, sending: Sending = {}) {
  const { body = "", headers: others = {}, ...keys } = sending;
  const now = new Date();
  const payloadHash = createHash("sha256").update(body).digest("hex");
  const headers: Record<string, string> = {
    host: new URL(url).host,
    "x-amz-date": amzDate(now),
    "x-amz-content-sha256": payloadHash,
  };
  const request = { method, rawPath, query: [], headers, payloadHash };
  const response = await fetch(url + rawPath, {
    method,
    headers: {
      ...headers,
      ...others,
      authorization: authorization(request, { ...CREDENTIALS, ...keys }, now),
    },
    ...(body !== "" && { body }),
  });
  await response.body?.cancel();
  return response.status;
}

async function scrape(url: string, headers: HeadersInit = {}): Promise<[number, string]> {
  const response = await fetch(url + PATH, { headers });
  return [response.status, await response.text()];
}

Deno.test({
  name: "the shipped alert rules fire, and use only metrics that exist",
  ignore: findTool("promtool") === undefined,
  async fn() {
    const read = (path: string) => Deno.readTextFileSync(new URL(path, import.meta.url));
    const cases = fileURLToPath(
      new URL("../../fixtures/prometheus_alerts_test.yml", import.meta.url),
    );
    await runTool(findTool("promtool"), ["test", "rules", cases]);
    const names = read("../../../scripts/appliance/prometheus_alerts.yml").match(/zs3_\w+/g);
    const page = read("../../../src/manual/metrics.md");
    assertEquals(names.filter((name) => !page.includes(`\`${name}\``)), []);
  },
});

/** Returns promtool's complaints, or "" if promtool is not installed. */
async function complaints(text: string): Promise<string> {
  const promtool = findTool("promtool", ["--version"], /./);
  if (promtool === undefined) return "";
  const command = new Deno.Command(promtool.path, {
    args: ["check", "metrics"],
    stdin: "piped",
    stdout: "piped",
    stderr: "piped",
  }).spawn();
  const writer = command.stdin.getWriter();
  await writer.write(new TextEncoder().encode(text));
  await writer.close();
  const { code, stdout, stderr } = await command.output();
  const said = new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr);
  return code === 0 ? "" : said || `exit code ${code}`;
}

function valueOf(text: string, series: string): number {
  const line = text.split("\n").find((line) => line.startsWith(`${series} `));
  if (line === undefined) throw new Error(`no ${series} in\n${text}`);
  return Number(line.slice(series.length + 1));
}

Deno.test("a standalone server exposes valid metrics", async () => {
  await using program = await Program.start();
  assertEquals(await send(program.url, "PUT", "/bkt"), 200);
  assertEquals(await send(program.url, "PUT", "/bkt/a", { body: "hello" }), 200);
  assertEquals(await send(program.url, "PUT", "/bkt/b", { body: "world!" }), 200);
  assertEquals(await send(program.url, "GET", "/bkt/missing"), 404);
  const [status, text] = await scrape(program.url);
  assertEquals(status, 200);
  assertEquals(await complaints(text), "");
  assertEquals(valueOf(text, 'zs3_requests_total{operation="PutObject",status="200"}'), 2);
  assertEquals(valueOf(text, 'zs3_requests_total{operation="GetObject",status="404"}'), 1);
  assertEquals(valueOf(text, 'zs3_bucket_objects{bucket="bkt"}'), 2);
  assertEquals(valueOf(text, 'zs3_bucket_bytes{bucket="bkt"}'), 11);
  assertEquals(valueOf(text, "zs3_received_bytes_total"), 11);
  assert(valueOf(text, "zs3_commit_changes_sum") >= 3);
  assert(valueOf(text, "process_resident_memory_bytes") > 1e6);
  assert(!text.includes("minioadmin"));
  assertEquals((await scrape(program.url, { "x-forwarded-for": "203.0.113.1" }))[0], 403);
  // The log is written asynchronously, so it is complete only after shutdown. Routine polling
  // requests are not logged.
  const { stderr } = await program.stop();
  assertMatch(stderr, / Metrics - 403 /);
  assertEquals(stderr.includes(" Metrics - 200 "), false);
});

Deno.test("metrics are restricted to administrators unless they are public", async () => {
  await using program = await Program.start({
    flags: ["--acl=reader:rita:readersecret", "--access-key=root", "--secret-key=rootsecret"],
  });
  const proxied = { "x-forwarded-for": "203.0.113.1" };
  assertEquals((await scrape(program.url, proxied))[0], 403);
  // Simulates DNS rebinding.
  const rebound = "GET /_zs3/metrics HTTP/1.1\r\nhost: evil.example:9000\r\n\r\n";
  assertMatch(await exchange(program, rebound, /\r\n\r\n/), /^HTTP\/1.1 403 /);
  const asWhom = (accessKey: string, secretKey: string) =>
    send(program.url, "GET", PATH, { accessKey, secretKey, headers: proxied });
  assertEquals(await asWhom("root", "rootsecret"), 200);
  assertEquals(await asWhom("rita", "readersecret"), 403);
  assertEquals(await asWhom("root", "wrongsecret"), 403);
  const response = await fetch(program.url + PATH, { method: "PUT", body: "x" });
  await response.body?.cancel();
  assertEquals([response.status, response.headers.get("allow")], [405, "GET, HEAD"]);

  await using open = await Program.start({ flags: ["--metrics=public"] });
  assertEquals((await scrape(open.url, proxied))[0], 200);
});

Deno.test("a cluster node exposes valid metrics", async () => {
  await using cluster = await LocalCluster.start({ nodes: 3 });
  const { url } = cluster.node(2);
  assertEquals(await send(url, "PUT", "/bkt"), 200);
  assertEquals(await send(url, "PUT", "/bkt/a", { body: "hello" }), 200);
  let [status, text] = await scrape(url);
  assertEquals(status, 200);
  assertEquals(await complaints(text), "");
  assertEquals(valueOf(text, "zs3_cluster_ready"), 1);
  // Nodes serve requests shortly before each learns that the others have settled, and a write
  // does not wait for every replica.
  await until(async () => {
    [status, text] = await scrape(url);
    return /^zs3_cluster_members\{state="settled"\} 3$/m.test(text) &&
      /^zs3_cluster_records\{kind="object"\} 1$/m.test(text);
  }, () => `three settled members and one object in\n${text}`);
});
