/** Checks the effects of MinIO's settings on a running server. */

import {
  assert,
  assertEquals,
  assertMatch,
  assertRejects,
  assertStringIncludes,
} from "@std/assert";
import { AwsClient } from "aws4fetch";
import { announce } from "../../src/cli/announce.ts";
import { parseConfig } from "../../src/server/config/config.ts";
import { createServerLog } from "../../src/server/log/server_log.ts";
import { openServer, startServer } from "../../src/server/start_server.ts";
import { LINUX_ONLY } from "../support/platform.ts";
import { TempDir } from "../support/temp_dir.ts";
import { expectFaults } from "../support/internal_errors.ts";

const ROOT = { MINIO_ROOT_USER: "root", MINIO_ROOT_PASSWORD: "longsecret" };
const client = new AwsClient({
  accessKeyId: "root",
  secretAccessKey: "longsecret",
  service: "s3",
  retries: 0,
});

function configure(dir: string, environment = {}, ...flags: string[]) {
  return parseConfig(["minio", "server", dir, "--address=127.0.0.1:0", ...flags], {
    ...ROOT,
    ZS3_THREADS: "1",
    ZS3_DURABILITY: "relaxed",
    ...environment,
  });
}

async function read(replying: Promise<Response>) {
  const reply = await replying;
  return { status: reply.status, headers: reply.headers, text: await reply.text() };
}

Deno.test("MINIO_KMS_AUTO_ENCRYPTION leaves no plain text on disk", async () => {
  await using dir = await TempDir.make();
  const body = "confidential".repeat(10_000);
  {
    await using plain = await startServer(
      configure(dir.path, { MINIO_DEFAULT_BUCKETS: "old,new,own" }),
    );
    await read(client.fetch(`${plain.url}/old/key`, { method: "PUT", body }));
  }
  const environment = {
    MINIO_KMS_AUTO_ENCRYPTION: "on",
    MINIO_KMS_SECRET_KEY: `key:${btoa("k".repeat(32))}`,
  };
  await using server = await startServer(configure(dir.path, environment));
  const send = (method: string, path: string, init = {}) =>
    read(client.fetch(server.url + path, { method, ...init }));
  await send("PUT", "/new/put", { body });
  await send("PUT", "/new/copy", { headers: { "x-amz-copy-source": "/old/key" } });
  const [, id] = /<UploadId>(.*?)</.exec((await send("POST", "/new/parts?uploads")).text);
  const { headers } = await send("PUT", `/new/parts?partNumber=1&uploadId=${id}`, { body });
  const part = `<Part><PartNumber>1</PartNumber><ETag>${headers.get("etag")}</ETag></Part>`;
  await send("POST", `/new/parts?uploadId=${id}`, {
    body: `<CompleteMultipartUpload>${part}</CompleteMultipartUpload>`,
  });
  await send("PUT", "/own?encryption", {
    body:
      "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>",
  });
  await send("PUT", "/own/put", { body });
  const kinds = {
    "/new/put": "aws:kms",
    "/new/copy": "aws:kms",
    "/new/parts": "aws:kms",
    "/own/put": "AES256",
  };
  for (const [path, kind] of Object.entries(kinds)) {
    const { text, headers } = await send("GET", path);
    assertEquals([text === body, headers.get("x-amz-server-side-encryption")], [true, kind], path);
  }
  await server.close();
  for (const path of Object.keys(kinds)) {
    assert(!Deno.readTextFileSync(dir.path + path).includes("confidential"), path);
  }
});

Deno.test("CORS origins, and a console with its own address and a path", LINUX_ONLY, async (t) => {
  await using dir = await TempDir.make();
  const config = configure(dir.path, {
    MINIO_API_CORS_ALLOW_ORIGIN: "https://app.example.com, https://*.example.org",
    MINIO_BROWSER_REDIRECT_URL: "https://proxy.example.com/minio/ui/",
    MINIO_DEFAULT_BUCKETS: "plain:download,open:download",
  }, "--console-address=127.0.0.2:0");
  let consolePort;
  const serve = (options, handler) => {
    const server = Deno.serve(options, handler);
    consolePort = server.addr.port;
    return server;
  };
  await using server = await startServer(config, { serve });

  await t.step("only the listed origins are allowed, even if a bucket allows all", async () => {
    const rule = "<AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod>";
    const body = `<CORSConfiguration><CORSRule>${rule}</CORSRule></CORSConfiguration>`;
    assertEquals(
      (await read(client.fetch(`${server.url}/open?cors`, { method: "PUT", body }))).status,
      200,
    );
    const origins = {
      "https://app.example.com": true,
      "https://a.b.example.org": true,
      "https://proxy.example.com": true,
      "https://app.example.com.other.test": false,
      "http://app.example.com": false,
    };
    for (const [origin, isAllowed] of Object.entries(origins)) {
      for (const path of ["/", "/plain", "/open"]) {
        for (const method of ["GET", "OPTIONS"]) {
          const headers = { origin, "access-control-request-method": "GET" };
          const reply = await read(fetch(server.url + path, { method, headers }));
          assertEquals(
            reply.headers.has("access-control-allow-origin"),
            isAllowed,
            `${origin} ${method} ${path}`,
          );
        }
      }
    }
  });

  await t.step("the console listens only on its own address", async () => {
    await assertRejects(
      () => Deno.connect({ hostname: "127.0.0.1", port: consolePort }),
      Deno.errors.ConnectionRefused,
    );
  });

  await t.step("the console works whether or not the proxy removes the path", async () => {
    assertEquals(server.consoleUrl, "https://proxy.example.com/minio/ui");
    const get = (path: string) => read(fetch(`http://127.0.0.2:${consolePort}${path}`));
    for (const page of ["/", "/minio/ui", "/minio/ui/"]) {
      assertStringIncludes((await get(page)).text, 'src="/minio/ui/main.js"');
    }
    for (const file of ["/main.js", "/minio/ui/main.js"]) {
      assertEquals((await get(file)).status, 200);
    }
  });
});

Deno.test("MINIO_DEFAULT_BUCKETS sets the access of new buckets only", async () => {
  await using dir = await TempDir.make();
  for (
    const list of ["none; down:download,upl:upload all:public", "none:public,down,upl,all:none"]
  ) {
    await using server = await startServer(configure(dir.path, { MINIO_DEFAULT_BUCKETS: list }));
    const expected = { none: [403, 403], down: [200, 403], upl: [403, 200], all: [200, 200] };
    for (const [bucket, statuses] of Object.entries(expected)) {
      const listed = await read(fetch(`${server.url}/${bucket}`));
      const put = await read(fetch(`${server.url}/${bucket}/key`, { method: "PUT", body: "x" }));
      assertEquals([listed.status, put.status], statuses, bucket);
    }
  }
});

Deno.test("--json and --anonymous change the startup messages and the log", async () => {
  expectFaults(/private-name/);
  await using dir = await TempDir.make();
  const config = configure(dir.path, {}, "--json", "--anonymous");
  const stdout = [];
  const logged = [];
  const log = createServerLog(config, (line) => logged.push(line));
  await using server = await openServer(config, { log });
  await announce(server, config, new Promise(() => {}), (line) => stdout.push(line));
  assertEquals(stdout.pop(), `zs3 ready ${server.url}`);
  assertEquals(stdout.map((line) => JSON.parse(line).notice).at(-1), `API: ${server.url}`);
  await read(client.fetch(`${server.url}/private-name`, { method: "PUT" }));
  log.fault("-", new RangeError("private-name"));
  assertEquals(logged.length, 1);
  assertMatch(JSON.parse(logged[0]).fault, /^RangeError \(--anonymous hides the details\)$/);
});
