import { assertEquals } from "@std/assert";
import { ConsoleAddress } from "../../../src/api/protocol/console_address.ts";
import { findConsoleDecision } from "../../../src/api/s3/cors.ts";

Deno.test("the console's origin is recognized without a Host header, as in HTTP/2", () => {
  const console = new ConsoleAddress();
  console.port = 9001;
  const allowed = (origin: string) => {
    const request = new Request("https://s3.test:9000/_zs3/status", { headers: { origin } });
    return findConsoleDecision(request, console)?.origin;
  };
  assertEquals(allowed("https://s3.test:9001"), "https://s3.test:9001");
  assertEquals(allowed("https://other.test:9001"), undefined);
});
