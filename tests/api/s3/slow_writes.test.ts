// Tags: slow

/** Tests the writes that copy stored bytes, and so can take long. */

import { assertEquals, assertMatch } from "@std/assert";
import {
  BUCKET,
  completion,
  createUpload,
  openBucketServer,
  uploadPart,
} from "../../support/clients/uploads.ts";
import { changedStore, openMemoryStore } from "../../support/stores/memory_store.ts";

const SSE = "x-amz-server-side-encryption";
const PATH = `/${BUCKET}/key`;

Deno.test("a response that starts before its write ends has the encryption headers", async () => {
  const store = await openMemoryStore();
  const changes = {};
  const server = await openBucketServer({ store: changedStore(store, changes) });
  const { send } = server;
  const headers = { [SSE]: "aws:kms" };
  const put = await send("PUT", `/${BUCKET}/source`, { body: "text", headers });
  const keyId = put.headers.get(`${SSE}-aws-kms-key-id`);
  const first = await createUpload(send, PATH, headers);
  const second = await createUpload(send, PATH, headers);
  const etag = await uploadPart(send, PATH, second, 1, new Uint8Array(1));

  const { promise: released, resolve: release } = Promise.withResolvers();
  Object.assign(changes, {
    copy: (request) => store.copy({ ...request, confirm: () => released }),
    putPart: (request) => released.then(() => store.putPart(request)),
    completeUpload: (request) => released.then(() => store.completeUpload(request)),
  });
  const start = (method, query, message) => {
    const headers = server.headers("admin", method, PATH + query, message);
    const url = `http://${headers.get("host")}${PATH}${query}`;
    return server.fetch(new Request(url, { method, headers, body: message.body }));
  };
  const source = { "x-amz-copy-source": `/${BUCKET}/source` };
  const responses = await Promise.all([
    start("PUT", "", { headers: source }),
    start("PUT", "", { headers: { ...source, ...headers } }),
    start("PUT", `?partNumber=1&uploadId=${first}`, { headers: source }),
    start("POST", `?uploadId=${second}`, { body: completion([{ number: 1, etag }]) }),
  ]);
  release();
  for (const response of responses) assertMatch(await response.text(), /<ETag>/);
  assertEquals(
    responses.map(({ headers }) => [headers.get(SSE), headers.get(`${SSE}-aws-kms-key-id`)]),
    [["AES256", null], ...Array(3).fill(["aws:kms", keyId])],
  );
});
