import { assertEquals } from "@std/assert";
import { ConsoleAddress } from "../../../src/api/protocol/console_address.ts";

const OWN = "https://console.example.com";
const CASES: readonly (readonly [origin: string, authority: string, url?: string])[] = [
  ["http://127.0.0.1:9001", "127.0.0.1:9000"],
  ["https://nas.local:9001", "nas.local"],
  ["http://[::1]:9001", "[::1]:9000"],
  [OWN, "s3.example.com", OWN],
];
const STRANGERS: typeof CASES = [
  ["http://127.0.0.1:9000", "127.0.0.1:9000"],
  ["http://127.0.0.1:90011", "127.0.0.1:9000"],
  ["http://localhost:9001", "127.0.0.1:9000"],
  ["http://evil.example:9001", "127.0.0.1:9000"],
  ["null", "127.0.0.1:9000"],
  ["http://s3.example.com:9001", "s3.example.com", OWN],
  ["https://console.example.com.evil.example", "s3.example.com", OWN],
];

function addressOf(url: string | undefined): ConsoleAddress {
  const address = new ConsoleAddress(url);
  address.port = 9001;
  return address;
}

for (const [origin, authority, url] of CASES) {
  Deno.test(`the origin ${origin} is the console of ${authority}`, () => {
    assertEquals(new ConsoleAddress(url).isOrigin(origin, authority), false);
    assertEquals(addressOf(url).isOrigin(origin, authority), true);
  });
}

for (const [origin, authority, url] of STRANGERS) {
  Deno.test(`the origin ${origin} is not the console of ${authority}`, () => {
    assertEquals(addressOf(url).isOrigin(origin, authority), false);
  });
}

Deno.test("the console URL uses the host of the S3 request unless a URL is configured", () => {
  assertEquals(addressOf(undefined).find("http", "nas.local:9000"), "http://nas.local:9001");
  assertEquals(addressOf(OWN).find("http", "s3.example.com"), OWN);
  assertEquals(new ConsoleAddress(OWN).find("http", "s3.example.com"), undefined);
});
