import { assertEquals, assertRejects } from "@std/assert";
import { once } from "node:events";
import { Agent, type ClientRequest } from "node:http";
import { text } from "node:stream/consumers";
import { setImmediate } from "node:timers/promises";
import { openRequest } from "../../../src/base/http/open_request.ts";
import { catchStrayErrors } from "../../../src/server/log/stray_errors.ts";
import { FreezingServer } from "../../support/services/freezing_server.ts";

for (const method of ["GET", "PUT"]) {
  Deno.test(`a destroyed ${method} on a reused connection closes, and is not sent again`, async () => {
    await using server = new FreezingServer();
    const agent = new Agent({ keepAlive: true });
    const send = (): ClientRequest =>
      openRequest(new URL(server.url), { method, agent }).end(method === "PUT" ? "body" : "");
    const freed = once(agent, "free");
    send().on("response", (response) => response.resume());
    await freed;

    const errors: string[] = [];
    const request = send().on("error", ({ message }) => errors.push(message));
    const closed = new Promise((resolve) => request.on("close", resolve));
    await server.frozen;
    assertEquals(request.reusedSocket, true);
    request.destroy(new Error("aborted"));
    await Promise.race([closed, server.repeated]);
    assertEquals(errors, ["aborted"]);
  });
}

Deno.test("the unread response of a destroyed request fails instead of being empty", async () => {
  for (const error of [new Error("aborted"), undefined]) {
    await using server = serveContent();
    const { request, response } = await receive(server);
    await destroy(request, error);
    await assertRejects(() => text(response));
  }
});

Deno.test("destroying a request just before its response ends raises no uncaught error", async () => {
  const uncaught: unknown[] = [];
  using _ = catchStrayErrors({ fault: (_id, error) => uncaught.push(error) });
  await using server = serveContent();
  const { request, response } = await receive(server);
  assertEquals(String(response.read()), "content");
  await destroy(request, new Error("aborted"));
  assertEquals(uncaught, []);
});

function serveContent() {
  const options = { hostname: "127.0.0.1", port: 0, onListen: () => {} };
  return Deno.serve(options, () => new Response("content"));
}

/** Sends a request, and waits until its whole response is buffered. */
async function receive({ addr: { port } }) {
  const agent = new Agent({ keepAlive: true });
  const request = openRequest(new URL(`http://127.0.0.1:${port}`), { agent });
  const [response] = await once(request.on("error", () => {}).end(), "response");
  while (!response.complete) await setImmediate();
  return { request, response };
}

async function destroy(request: ClientRequest, error?: Error): Promise<void> {
  await new Promise((resolve) => request.destroy(error).on("close", resolve));
  await setImmediate();
}
