import { assertEquals, assertMatch } from "@std/assert";
import { findPublicAddress } from "../../../src/api/admin/public_address.ts";
import { findNetworkAddress } from "../../../src/base/http/this_machine.ts";

/** A certificate for localhost, *.example.com and s3.example.com. */
const CERTIFICATE = `-----BEGIN CERTIFICATE-----
MIIBpzCCAUygAwIBAgIUEC4YLk9+0h3i0U4AzRCKxwlm7jcwCgYIKoZIzj0EAwIw
DDEKMAgGA1UEAwwBeDAgFw0yNjEyMjYyMTE2MjNaGA8yMTI2MTIwMjIxMTYyM1ow
DDEKMAgGA1UEAwwBeDBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABPYl3kxrust/
8CMTT1MVhsbuexmorA3cLGjWrCSI1JufiByL+WvcSedofprftCdcg5ndOWUE7fSj
bhSdRACsCo+jgYkwgYYwHQYDVR0OBBYEFDrEYF18GTLyo3GkYkL79gTCeYiJMB8G
A1UdIwQYMBaAFDrEYF18GTLyo3GkYkL79gTCeYiJMA8GA1UdEwEB/wQFMAMBAf8w
MwYDVR0RBCwwKoIJbG9jYWxob3N0gg0qLmV4YW1wbGUuY29tgg5zMy5leGFtcGxl
LmNvbTAKBggqhkjOPQQDAgNJADBGAiEAlK6+cQYUcsOXEU29jHUkH6vi7lU6f5gi
Bz4pIUsWkhgCIQDp6An31v3fKamlDn3LzJHOAxNcUDR2p4yMqKbhn9hE8g==
-----END CERTIFICATE-----`;

function find(listener: object, url: string, client = "127.0.0.1") {
  return findPublicAddress({ findListener: () => ({ host: "0.0.0.0", port: 9000, ...listener }) }, {
    raw: new Request(url),
    info: { remoteAddr: { hostname: client } },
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

Deno.test("with TLS, a loopback address is replaced by a name in the certificate", () => {
  const { url } = find({ certificate: CERTIFICATE }, "https://127.0.0.1:9000");
  assertEquals(url, "https://s3.example.com:9000");
});
