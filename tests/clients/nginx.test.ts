/** Sends requests through nginx, with the settings in the manual. */

import { request } from "node:http";
import { assertEquals, assertStringIncludes } from "@std/assert";
import { AwsClient } from "aws4fetch";
import { DEFAULT_KEYS } from "../support/clients/aws_client.ts";
import { findFreePorts } from "../support/programs/free_ports.ts";
import { Program } from "../support/programs/program.ts";
import { nginx, nginxSettings, startNginx } from "../support/services/nginx.ts";

Deno.test("zs3 behind nginx", { ignore: !nginx }, async (t) => {
  const keys = ["--access-key=minioadmin", "--secret-key=minioadmin"];
  await using program = await Program.start({ flags: ["--buckets=photos", ...keys] });
  const port = findFreePorts(2);
  const [url, strictUrl] = [port, port + 1].map((port) => `http://127.0.0.1:${port}`);
  const settings = nginxSettings(program.url);
  await using _proxy = await startNginx({
    [port]: settings,
    [port + 1]: settings.replace(/ignore_invalid.*/, ""),
  });
  const signer = new AwsClient({ ...DEFAULT_KEYS, service: "s3", retries: 0 });
  const body = "x".repeat(3_000_000);
  const metadata = { "x-amz-meta-user_id": "7", "x-amz-meta-app.version": "2" };

  await t.step("metadata, unusual keys and large bodies pass", async () => {
    const object = `${url}/photos/a//b%20%2B%25%C3%A9`;
    const put = await signer.fetch(object, { method: "PUT", body, headers: metadata });
    assertEquals([put.status, await put.text()], [200, ""]);
    const got = await signer.fetch(object);
    assertEquals(await got.text(), body);
    assertEquals(Object.keys(metadata).map((name) => got.headers.get(name)), ["7", "2"]);
  });

  await t.step("a signed Expect header is accepted, although nginx removes it", async () => {
    const init = { method: "PUT", headers: { expect: "100-continue" }, aws: { allHeaders: true } };
    const headers = Object.fromEntries((await signer.sign(`${url}/photos/b`, init)).headers);
    assertStringIncludes(headers.authorization, "SignedHeaders=expect;");
    const status = await new Promise((resolve, reject) => {
      request(`${url}/photos/b`, { method: "PUT", headers, agent: false }, (response) => {
        response.resume().on("end", () => resolve(response.statusCode));
      }).on("error", reject).end("text");
    });
    assertEquals(status, 200);
  });

  await t.step("the error names the signed headers that nginx drops by default", async () => {
    const init = { method: "PUT", body: "text", headers: metadata };
    assertStringIncludes(
      await (await signer.fetch(`${strictUrl}/photos/c`, init)).text(),
      "did not arrive: x-amz-meta-app.version, x-amz-meta-user_id.",
    );
  });
});
