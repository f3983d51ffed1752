/** Sends requests through Caddy, with the Caddyfile and the variables in the manual. */

import { gzipSync } from "node:zlib";
import { GetObjectCommand, PutObjectCommand } from "@aws-sdk/client-s3";
import { getSignedUrl } from "@aws-sdk/s3-request-presigner";
import { assertEquals } from "@std/assert";
import { AwsClient } from "../support/clients/aws_client.ts";
import { findFreePorts } from "../support/programs/free_ports.ts";
import { parseVariables, readManual } from "../support/manual_text.ts";
import { Program } from "../support/programs/program.ts";
import { startService } from "../support/services/service.ts";
import { TempDir } from "../support/temp_dir.ts";
import { findTool } from "../support/clients/tools.ts";
import { openFetch } from "../support/clients/trusting_fetch.ts";
import { until } from "../support/until.ts";

const caddy = findTool("caddy", ["version"]);
/** Keeps Caddy on the loopback interface, with its own authority instead of a public one. */
const LOCAL = `{
  admin off
  auto_https disable_redirects
  default_bind 127.0.0.1
  local_certs
  skip_install_trust
}
`;

Deno.test("zs3 behind Caddy", { ignore: !caddy }, async (t) => {
  const port = findFreePorts(4);
  const page = readManual("appliance")
    .replaceAll(":9000", `:${port}`).replaceAll(":9001", `:${port + 1}`)
    .replaceAll("console.nas.example.com", `localhost:${port + 3}`)
    .replaceAll("nas.example.com", `localhost:${port + 2}`);
  const environment = parseVariables(page, "ZS3_TRUSTED_PROXY");
  const { ZS3_SERVER_URL: url, ZS3_CONSOLE_URL: consoleUrl } = environment;
  const keys = ["--access-key=minioadmin", "--secret-key=minioadmin"];
  const flags = [`--port=${port}`, `--console-port=${port + 1}`, "--buckets=photos", ...keys];
  await using _program = await Program.start({ flags, environment });
  await using temp = await TempDir.make();
  const [sites] = /^ {4}localhost:\d+ \{\n(?: {4}.*\n)+/m.exec(page);
  await Deno.writeTextFile(`${temp.path}/Caddyfile`, LOCAL + sites);
  const options = { cwd: temp.path, environment: { HOME: temp.path, XDG_DATA_HOME: temp.path } };
  await using _proxy = await startService(caddy, ["run"], /serving initial conf/, options);
  const authorityFile = `${temp.path}/caddy/pki/authorities/local/root.crt`;
  using web = openFetch({ authorityFile });
  await until(() => web.text(`${url}/_zs3/health`).then(() => true, () => false), "a certificate");
  using client = new AwsClient({ url, authorityFile });
  const target = { Bucket: "photos", Key: "a//b +%é;c" };

  await t.step("metadata, unusual keys, large bodies and links pass", async () => {
    const Body = "x".repeat(3_000_000);
    const Metadata = { user_id: "7", "app.version": "2" };
    await client.send(new PutObjectCommand({ ...target, Body, Metadata }));
    const got = await client.send(new GetObjectCommand(target));
    assertEquals([await got.Body.transformToString(), got.Metadata], [Body, Metadata]);
    const link = await getSignedUrl(client, new GetObjectCommand(target));
    assertEquals(await web.text(link), { status: 200, text: Body });
  });

  await t.step("a compressed object keeps its bytes", async () => {
    const Body = new Uint8Array(gzipSync("text"));
    await client.send(new PutObjectCommand({ ...target, Body, ContentEncoding: "gzip" }));
    const got = await client.send(new GetObjectCommand(target));
    assertEquals(new Uint8Array(await got.Body.transformToByteArray()), Body);
  });

  await t.step("the console is served, and may call the S3 API", async () => {
    assertEquals((await web.text(consoleUrl)).status, 200);
    const headers = { origin: consoleUrl, "access-control-request-method": "GET" };
    const preflight = await web.fetch(url, { method: "OPTIONS", headers });
    await preflight.body?.cancel();
    assertEquals(preflight.headers.get("access-control-allow-origin"), consoleUrl);
  });

  await t.step("the status does not look local", async () => {
    assertEquals((await web.text(`${url}/_zs3/status`)).status, 403);
  });
});
