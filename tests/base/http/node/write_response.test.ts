import { once } from "node:events";
import { createServer, type IncomingMessage, ServerResponse } from "node:http";
import { assertEquals, assertRejects } from "@std/assert";
import type { ResponseContent, ResponseHead } from "../../../../src/base/http/http_port.ts";
import { memoryResponse } from "../../../../src/base/http/node/memory_response.ts";
import { writeResponse } from "../../../../src/base/http/node/write_response.ts";
import { until } from "../../../support/until.ts";

Deno.test("a response's body is cancelled if node:http refuses one of its headers", async () => {
  let isCancelled = false;
  const body = new ReadableStream({ cancel: () => void (isCancelled = true) });
  const response = new Response(body, { headers: { "x-control": "a\x01b" } });
  const outgoing = new ServerResponse({ method: "GET" } as IncomingMessage);
  const { promise: completed, resolve: complete } = Promise.withResolvers<void>();
  const writing = writeResponse(response, outgoing, { completed, onLength: () => {} });
  await assertRejects(() => writing, TypeError, "x-control");
  complete();
  await until(() => isCancelled, "the body to be cancelled");
});

Deno.test("a response in memory is sent as Deno.serve would send it", async () => {
  const cases: [ResponseContent, ResponseHead][] = [
    ["Zoë", { status: 200, headers: { ETag: '"1"', "x-amz-meta-name": "Zo\xc3\xab" } }],
    ["<a/>", { status: 404, headers: { "content-type": "application/xml" } }],
    [new Uint8Array([1, 2]), { status: 206, headers: { "content-length": "2" } }],
    [null, { status: 200, headers: {} }],
    [null, { status: 204, headers: {} }],
  ];
  const options = { completed: new Promise<void>(() => {}), onLength: () => {} };
  await using node = createServer(({ url }, outgoing) =>
    writeResponse(memoryResponse(...cases[Number(url?.slice(1))]), outgoing, options)
  );
  await once(node.listen(0, "127.0.0.1"), "listening");
  await using deno = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen() {} },
    ({ url }) => new Response(...cases[Number(url.at(-1))]),
  );
  const ask = async ({ port }, index: number) => {
    const headers = { "accept-encoding": "identity" };
    const response = await fetch(`http://127.0.0.1:${port}/${index}`, { headers });
    const names = ["content-type", "content-length", "etag", "x-amz-meta-name"];
    return [response.status, names.map((one) => response.headers.get(one)), await response.bytes()];
  };
  for (const index of cases.keys()) {
    assertEquals(await ask(node.address(), index), await ask(deno.addr, index));
  }
});

Deno.test("a response in memory must have its declared length", async () => {
  const response = memoryResponse("abc", { status: 200, headers: { "content-length": "4" } });
  const outgoing = new ServerResponse({ method: "GET" } as IncomingMessage);
  const options = { completed: new Promise<void>(() => {}), onLength: () => {} };
  await assertRejects(() => writeResponse(response, outgoing, options), Error, "declared 4 bytes");
});

Deno.test("a header value of a response in memory loses only surrounding spaces and tabs", async () => {
  const headers = { spaces: " \ta b\t ", blank: " ", "utf-8": "voil\xc3\xa0" };
  const outgoing = new ServerResponse({ method: "GET" } as IncomingMessage);
  const options = { completed: new Promise<void>(() => {}), onLength: () => {} };
  await writeResponse(memoryResponse(null, { status: 200, headers }), outgoing, options);
  assertEquals({ ...outgoing.getHeaders() }, Object.fromEntries(new Headers(headers)));
});
