import { assertEquals, assertMatch } from "@std/assert";
import { findPublicAddress } from "../../../src/api/admin/public_address.ts";
import { findNetworkAddress } from "../../../src/base/http/this_machine.ts";

function find(listener: object, url: string, client = "127.0.0.1") {
  return findPublicAddress({ findListener: () => ({ host: "0.0.0.0", port: 9000, ...listener }) }, {
    raw: new Request(url),
    remote: { hostname: client },
    progress: { sender: { isSecure: url.startsWith("https:") } },
  });
}

Deno.test("the public address is the configured one, or else the one that was used", () => {
  const serverUrl = "https://s3.example.com";
  assertEquals(find({ serverUrl }, "http://127.0.0.1:9000"), { url: serverUrl, warnings: [] });
  for (const url of ["http://nas:9000", "https://nas.example.com", "http://[fd00::7]:9000"]) {
    assertEquals(find({}, url, "10.0.0.8"), { url, warnings: [] });
  }
});

Deno.test("a loopback address is replaced if the server listens on the network", () => {
  for (const host of ["0.0.0.0", "::"]) {
    const { url, warnings } = find({ host }, "http://127.0.0.1:9000");
    assertEquals(url.replace(/[[\]]/g, ""), `http://${findNetworkAddress()}:9000`);
    assertMatch(warnings[0], /--server-url/);
  }
});

Deno.test("a loopback address remains, with a warning, if no other is known to work", () => {
  for (
    const [listener, url, client, warning] of [
      [{ host: "127.0.0.1" }, "http://127.0.0.1:9000", "127.0.0.1", /only this machine/],
      [{}, "http://localhost:9000", "172.17.0.1", /--server-url/],
      [{}, "http://localhost:19000", "127.0.0.1", /--server-url/],
    ]
  ) {
    const address = find(listener, url, client);
    assertEquals(address.url, url);
    assertMatch(address.warnings[0], warning);
  }
});
