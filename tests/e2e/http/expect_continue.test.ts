/** Tests `Expect: 100-continue`, which botocore sends with every upload, even an empty one. */

import { GetObjectCommand, PutObjectCommand } from "@aws-sdk/client-s3";
import { getSignedUrl } from "@aws-sdk/s3-request-presigner";
import { assertEquals, assertMatch } from "@std/assert";
import { AwsClient } from "../../support/clients/aws_client.ts";
import { Program } from "../../support/programs/program.ts";
import { exchange } from "../../support/clients/raw_http.ts";
import { EXPECTED_BODY_MS } from "../../../src/base/http/expect_continue.ts";

interface Sent {
  readonly name: string;
  readonly framing: string;
  readonly bytes: string;
  readonly body: string;
  readonly answer: RegExp;
}

/**
 * Matches a 100 and a 200 that keeps the connection open. Otherwise botocore would reconnect for
 * each upload.
 */
const CONTINUED =
  /^HTTP\/1\.1 100 Continue\r\n\r\nHTTP\/1\.1 200 OK\r\n(?![^]*connection: close)[^]*\r\n\r\n$/i;

const REQUESTS: readonly Sent[] = [
  {
    name: "no bytes to come",
    framing: "Content-Length: 0",
    bytes: "",
    body: "",
    // Without a 100, the connection must close, or botocore would misread the next response
    // (boto/botocore#3755).
    answer: /^HTTP\/1\.1 200 OK\r\n(?=[^]*connection: close\r\n)[^]*\r\n\r\n$/i,
  },
  {
    name: "5 bytes to come",
    framing: "Content-Length: 5",
    bytes: "hello",
    body: "hello",
    answer: CONTINUED,
  },
  {
    name: "chunks to come",
    framing: "Transfer-Encoding: chunked",
    bytes: "5\r\nhello\r\n0\r\n\r\n",
    body: "hello",
    answer: CONTINUED,
  },
];

for (const { name, framing, bytes, body, answer } of REQUESTS) {
  Deno.test(`Expect: 100-continue with ${name}`, async () => {
    await using program = await Program.start({ flags: ["--buckets=expected"] });
    using client = new AwsClient(program);
    const object = { Bucket: "expected", Key: "k" };
    const url = new URL(await getSignedUrl(client, new PutObjectCommand(object)));
    const head = [
      `PUT ${url.pathname}${url.search} HTTP/1.1`,
      `Host: ${url.host}`,
      "Expect: 100-continue",
      framing,
    ];
    const request = `${head.join("\r\n")}\r\n\r\n${bytes}`;
    assertMatch(await exchange(program, request, answer), answer);
    const { Body } = await client.send(new GetObjectCommand(object));
    assertEquals(await Body?.transformToString(), body);
  });
}

Deno.test("with Deno.serve, a refusal comes after the 100, not with it", async () => {
  await using program = await Program.start({ flags: ["--http=deno"] });
  const { hostname, port, host } = new URL(program.url);
  const head = ["PUT /missing/k HTTP/1.1", `Host: ${host}`, "Expect: 100-continue"];
  for (let round = 0; round < 20;) {
    using connection = await Deno.connect({ hostname, port: Number(port) });
    const startMs = performance.now();
    await connection.write(encode(`${head.join("\r\n")}\r\nContent-Length: 5\r\n\r\n`));
    const first = await read(connection);
    // The server has stopped waiting for the body, so a round this slow proves nothing.
    if (performance.now() - startMs > EXPECTED_BODY_MS) continue;
    round++;
    assertEquals(first, "HTTP/1.1 100 Continue\r\n\r\n");
    await connection.write(encode("hello"));
    assertMatch(await read(connection), /^HTTP\/1\.1 40[34] /);
  }
});

function encode(text: string): Uint8Array<ArrayBuffer> {
  return new TextEncoder().encode(text);
}

async function read(connection: Deno.Conn): Promise<string> {
  const buffer = new Uint8Array(16_384);
  return new TextDecoder().decode(buffer.subarray(0, await connection.read(buffer) ?? 0));
}
