import { type IncomingMessage, ServerResponse } from "node:http";
import { assertRejects } from "@std/assert";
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
