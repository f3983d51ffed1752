// Tags: slow, own-process

import { assertEquals, assertRejects } from "@std/assert";
import { once } from "node:events";
import { createServer } from "node:https";
import { setDefaultCACertificates } from "node:tls";
import { callAdminEndpoint, send } from "../../src/cli/commands/admin_client.ts";
import { parseConfig } from "../../src/server/config/config.ts";
import { makeCertificate } from "../support/services/certificate.ts";
import { TempDir } from "../support/temp_dir.ts";
import { findTool, runTool } from "../support/clients/tools.ts";
import { startSource } from "../support/copies/whole_server.ts";

const openssl = findTool("openssl", ["version"]);

/** Sends a request to a local HTTPS server as if that server were on another machine. */
async function askRemote(cert, key) {
  const server = createServer({ cert, key }, (_, response) => {
    response.setHeader("connection", "close").end("answer");
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  try {
    const url = new URL(`https://localhost:${server.address().port}/`);
    return await send({ url, method: "GET", headers: {}, isLocal: false, body: undefined });
  } finally {
    server.closeAllConnections();
    await once(server.close(), "close");
  }
}

Deno.test("a command verifies the certificate of a remote server", {
  ignore: openssl === undefined,
}, async () => {
  const { authority, certificate, privateKey } = makeCertificate();
  setDefaultCACertificates([authority]);
  const { status, text } = await askRemote(certificate, privateKey);
  assertEquals([status, text], [200, "answer"]);

  // Another CA with the same name issues a certificate without extensions (X.509 version 1).
  await using temp = await TempDir.make();
  const [ca, key, request, leaf] = ["ca", "key", "request", "leaf"]
    .map((name) => `${temp.path}/${name}.pem`);
  const newRequest = (name) => ["req", "-new", "-key", key, "-subj", `/CN=${name}`];
  await Deno.writeTextFile(key, privateKey);
  await runTool(openssl, [...newRequest("zs3 test authority"), "-x509", "-out", ca]);
  await runTool(openssl, [...newRequest("localhost"), "-out", request]);
  const signing = ["-CA", ca, "-CAkey", key, "-set_serial", "2"];
  await runTool(openssl, ["x509", "-req", "-in", request, ...signing, "-out", leaf]);
  const untrusted = await Deno.readTextFile(leaf);
  await assertRejects(() => askRemote(untrusted, privateKey), Error, "certificate");
});

Deno.test("a command prints a rejection without the escapes of its format", async () => {
  const message = String.raw`Run 'it'\''s' <on> "C:\a & b".`;
  const escaped = String.raw`Run &apos;it'\''s&#39; &lt;on&gt; &quot;C:\a &amp; b".`;
  const error = `<Error><Message>${escaped}</Message></Error>`;
  const cases = [
    [JSON.stringify({ error: message }), message],
    [`<?xml version="1.0" encoding="UTF-8"?>\n${error}`, message],
    [`<ErrorResponse>${error}</ErrorResponse>`, message],
    [JSON.stringify({ error: "a\n\x1b[2J" }), String.raw`a\u000a\u001b[2J`],
    ["<Error><Message>C:&#x8;ackup</Message></Error>", String.raw`C:\u0008ackup`],
    ...["", "null", '{"error":{}}', "<html>Bad Gateway</html>"].map((it) => [it, "status 400"]),
  ];
  for (const [body, expected] of cases) {
    await using server = Deno.serve(
      { hostname: "127.0.0.1", port: 0, onListen() {} },
      () => new Response(body, { status: 400, headers: { connection: "close" } }),
    );
    const config = parseConfig(["status", "--host=127.0.0.1", `--port=${server.addr.port}`], {});
    const rejection = await assertRejects(() => callAdminEndpoint(config, "GET", "/_zs3/status"));
    assertEquals(rejection.message.split("rejected the request: ")[1], expected);
  }
});

Deno.test("a command without credentials says so, whichever endpoint it calls", async () => {
  await using temp = await TempDir.make();
  await using server = await startSource({ dataDir: temp.path });
  const config = parseConfig(
    ["status", "--host=127.0.0.1", `--port=${new URL(server.url).port}`],
    {},
  );
  for (const path of ["/_zs3/status", "/_zs3/replication"]) {
    await assertRejects(
      () => callAdminEndpoint(config, "GET", path),
      Error,
      "this command has none",
    );
  }
});
