/** Tests the case of response header names on the wire, because some clients are case-sensitive. */

import {
  CreateMultipartUploadCommand,
  GetObjectCommand,
  HeadObjectCommand,
  PutObjectCommand,
  UploadPartCommand,
} from "@aws-sdk/client-s3";
import { createPresignedPost } from "@aws-sdk/s3-presigned-post";
import { getSignedUrl } from "@aws-sdk/s3-request-presigner";
import { assertStringIncludes } from "@std/assert";
import { AwsClient } from "../../support/clients/aws_client.ts";
import { Program } from "../../support/programs/program.ts";
import { exchange } from "../../support/clients/raw_http.ts";

const ETAG_LINE = '\r\nETag: "49f68a5c8493ec2c0bf489821c21fc3b"\r\n';

Deno.test("the ETag header is capitalized as in S3", async () => {
  await using program = await Program.start({ flags: ["--buckets=bkt"] });
  using client = new AwsClient(program);
  const object = { Bucket: "bkt", Key: "key" };
  const { UploadId } = await client.send(new CreateMultipartUploadCommand(object));
  const part = { ...object, UploadId, PartNumber: 1 };
  const requests = [
    ["PUT", await getSignedUrl(client, new PutObjectCommand(object))],
    ["PUT", await getSignedUrl(client, new UploadPartCommand(part))],
    ["GET", await getSignedUrl(client, new GetObjectCommand(object))],
    ["HEAD", await getSignedUrl(client, new HeadObjectCommand(object))],
  ] as const;
  for (const [method, url] of requests) {
    const { host, pathname, search } = new URL(url);
    const head = `${method} ${pathname}${search} HTTP/1.1\r\nhost: ${host}\r\n`;
    const body = method === "PUT" ? "content-length: 2\r\n\r\nhi" : "\r\n";
    const reply = await exchange(program, head + body, /\r\n\r\n/);
    assertStringIncludes(reply, ETAG_LINE);
  }

  for (const Fields of [{}, { success_action_redirect: "http://localhost/done" }]) {
    const { url, fields } = await createPresignedPost(client, { ...object, Fields });
    const form = new FormData();
    for (const [name, value] of Object.entries(fields)) form.set(name, value);
    form.set("file", new Blob(["hi"]));
    const encoded = new Response(form);
    const type = encoded.headers.get("content-type");
    const body = await encoded.text();
    const { host, pathname } = new URL(url);
    const head = `POST ${pathname} HTTP/1.1\r\nhost: ${host}\r\ncontent-type: ${type}\r\n` +
      `content-length: ${body.length}\r\n\r\n`;
    assertStringIncludes(await exchange(program, head + body, /\r\n\r\n/), ETAG_LINE);
  }
});
