import { assertEquals, assertStringIncludes } from "@std/assert";
import { sendAlert, sendHeartbeat } from "../../src/jobs/alerts/monitor_client.ts";

const serve = (handler) => Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, handler);
const urlOf = ({ addr }) => `http://127.0.0.1:${addr.port}`;

Deno.test("a ping that Healthchecks ignores with status 200 is not delivered", async () => {
  let answer = "OK";
  await using server = serve(() => new Response(answer));
  const ping = () => sendHeartbeat(urlOf(server), new AbortController().signal);
  assertEquals(await ping(), undefined);
  for (answer of ["OK (not found)", "OK (rate limited)"]) {
    assertStringIncludes(await ping(), answer);
  }
});

Deno.test("Uptime Kuma's web page is not a delivery, but other HTML is", async () => {
  const page = (title) => `<!DOCTYPE html><html><head>${" ".repeat(600)}<title>${title}</title>`;
  let answer = page("Uptime Kuma");
  const headers = { "content-type": "text/html" };
  await using server = serve(() => new Response(answer, { headers }));
  const ping = () => sendHeartbeat(urlOf(server), new AbortController().signal);
  assertStringIncludes(await ping(), "/api/push/");
  for (answer of ['{"ok":true}', "ok", "", page("Thanks")]) assertEquals(await ping(), undefined);
});

Deno.test("an alert has Slack's field and Gotify's", async () => {
  let received;
  await using server = serve(async (request) => Response.json(received = await request.json()));
  assertEquals(await sendAlert(urlOf(server), "The disk is full."), undefined);
  assertEquals(received, { text: "The disk is full.", message: "The disk is full." });
});
