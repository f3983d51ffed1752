/** Tests how the S3 client learns a server's time. */

import { assertEquals, assertRejects } from "@std/assert";
import { HOUR_MS } from "../../../src/base/quantities.ts";
import { disputesClock } from "../../../src/copies/remote/remote_clocks.ts";
import { S3Client } from "../../../src/copies/remote/s3_client.ts";

/** Starts a server that states its time only in the `Date` header. */
function startServer(skewStatus = 403, skewCode = "RequestTimeTooSkewed") {
  const state = { leadMs: HOUR_MS, isDenying: false, requests: 0 };
  const server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, async (request) => {
    await request.bytes();
    state.requests++;
    const nowMs = Date.now() + state.leadMs;
    const signed = request.headers.get("x-amz-date")
      .replace(/(....)(..)(..T..)(..)/, "$1-$2-$3:$4:");
    const isSkewed = Math.abs(Date.parse(signed) - nowMs) > HOUR_MS / 4;
    const code = isSkewed ? skewCode : state.isDenying && "AccessDenied";
    const status = isSkewed ? skewStatus : code ? 403 : 200;
    const init = { status, headers: { date: new Date(nowMs).toUTCString() } };
    return new Response(code ? `<Error><Code>${code}</Code></Error>` : "", init);
  });
  const origin = `http://127.0.0.1:${server.addr.port}`;
  const client = new S3Client({ origin, accessKeyId: "a", secretKey: "b" });
  return Object.assign(state, {
    origin,
    call: (method: string) =>
      client.call({ method, bucket: "b", key: "k", ...(method === "PUT" && { body: "text" }) }),
    async [Symbol.asyncDispose]() {
      client[Symbol.dispose]();
      await server.shutdown();
    },
  });
}

const REFUSALS = [[403, "RequestTimeTooSkewed"], [400, "InvalidRequest"], [403, "AccessDenied"]];

for (const method of ["GET", "HEAD", "PUT"]) {
  Deno.test(`a ${method} is signed with the server's time, until the clocks agree`, async () => {
    for (const refusal of REFUSALS) {
      await using server = startServer(...refusal);
      for (let call = 0; call < 2; call++) await server.call(method);
      assertEquals([server.requests, disputesClock(server.origin)], [3, true], `${refusal}`);
      server.leadMs = 0;
      await server.call(method);
      assertEquals(disputesClock(server.origin), false);
    }
  });

  Deno.test(`a ${method} that is denied for another reason says nothing about the clock`, async () => {
    await using server = startServer(400, "InvalidRequest");
    server.isDenying = true;
    await assertRejects(
      () => server.call(method),
      Error,
      method === "HEAD" ? "403" : "AccessDenied",
    );
    assertEquals([server.requests, disputesClock(server.origin)], [2, false]);
  });
}
