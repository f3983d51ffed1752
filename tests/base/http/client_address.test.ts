/** Tests which client a request has, and which other origins its policies must allow. */

import { assertEquals } from "@std/assert";
import { senderOf } from "../../../src/base/http/client_address.ts";

const TRUSTED = ["10.0.0.1", "172.18.0.0/16", "fd00:1::/64"];

/** Returns the sender, followed by the other origins. An encrypted one has the prefix "https ". */
function listOrigins(address: string, headers: Record<string, string>, isSecure = false): string[] {
  const sender = senderOf({ headers: new Headers(headers) }, { address, isSecure }, TRUSTED);
  return [sender, ...sender.reports.listOrigins()]
    .map(({ address, isSecure }) => isSecure ? `https ${address}` : address);
}

Deno.test("every form of an address is read, and anything else is unknown", () => {
  const forms = {
    "203.0.113.9": ["203.0.113.9", "203.0.113.9:51234", "::ffff:203.0.113.9", "203.0.113.9:_p"],
    "2001:db8::1": ["2001:db8::1", "[2001:db8::1]", "[2001:db8::1]:443", "2001:db8::1:51234"],
    "2001:db8:1:2:3:4:5:6": ["2001:db8:1:2:3:4:5:6", "2001:db8:1:2:3:4:5:6:443"],
    "fe80::1": ["fe80::1%eth0", "[fe80::1%eth0]:443"],
    "unknown": ["unknown", "unix:", "_hidden", "nas.lan", "<script>", "1.2.3", "010.0.0.1", "-"],
  };
  for (const [client, texts] of Object.entries(forms)) {
    for (const text of texts) {
      const reports = [{ "x-forwarded-for": text }, { "x-real-ip": text }];
      for (const headers of [...reports, { forwarded: `by=_a;For="${text}"` }]) {
        assertEquals(listOrigins("10.0.0.1", headers), [client], text);
        assertEquals(listOrigins("10.0.0.2", headers), ["10.0.0.2", client], text);
      }
    }
  }
});

Deno.test("a trusted proxy's client is the last hop that is not trusted", () => {
  const clients = {
    "": ["10.0.0.1"],
    "192.168.1.5, 203.0.113.9, 172.18.3.4:80": ["203.0.113.9"],
    "192.168.1.5,,203.0.113.9": ["203.0.113.9"],
    "172.18.0.7, 172.18.0.8": ["172.18.0.7"],
    "192.168.1.5, unknown": ["unknown"],
    "192.168.1.5,": ["unknown"],
    "203.0.113.9, 192.168.1.2": ["192.168.1.2", "203.0.113.9"],
  };
  for (const [text, origins] of Object.entries(clients)) {
    assertEquals(listOrigins("::ffff:10.0.0.1", { "x-forwarded-for": text }), origins, text);
  }
  for (const proxy of ["172.18.255.1", "fd00:1::9"]) {
    assertEquals(listOrigins(proxy, { "x-real-ip": "203.0.113.9" }), ["203.0.113.9"]);
  }
});

Deno.test("a client cannot hide the element that a trusted proxy appends to Forwarded", () => {
  const clients = {
    'for=192.168.1.5;proto=https;x=", for=203.0.113.9;proto=http': "203.0.113.9",
    'for=203.0.113.9;host="a,for=192.168.1.5;x="': "unknown",
    "for=203.0.113.9;host=a;for=192.168.1.5": "unknown",
    "for=192.168.1.5, proto=http": "unknown",
    "for=[2001:db8::1]:80;proto=https, for=172.18.0.2;proto=http": "https 2001:db8::1",
    "proto=https": "https 10.0.0.1",
  };
  for (const [forwarded, client] of Object.entries(clients)) {
    assertEquals(listOrigins("10.0.0.1", { forwarded }), [client], forwarded);
  }
});

Deno.test("a header that a trusted proxy passes on cannot replace the one that it sets", () => {
  const forged = { "x-forwarded-for": "192.168.1.5", "x-forwarded-scheme": "https" };
  assertEquals(
    listOrigins("10.0.0.1", { ...forged, forwarded: "for=203.0.113.9;proto=http" }),
    ["192.168.1.5", "203.0.113.9"],
  );
  // The inner one of two proxies names the outer one in X-Real-IP.
  const chain = { "x-forwarded-for": "203.0.113.9, 172.18.0.2", "x-real-ip": "172.18.0.2" };
  assertEquals(listOrigins("10.0.0.1", chain), ["203.0.113.9"]);
});

Deno.test("a trusted proxy's client is secure only if every reported scheme is", () => {
  const isSecure = (text: string) => (name: string) =>
    listOrigins("10.0.0.1", { [name]: text }, true)[0].startsWith("https");
  const names = ["x-forwarded-proto", "x-forwarded-scheme"];
  for (const text of ["https", "HTTPS", "wss", "https,https"]) {
    assertEquals(names.map(isSecure(text)), [true, true], text);
  }
  for (const text of ["", "http", "https, http", "tls"]) {
    assertEquals(names.map(isSecure(text)), [false, false], text);
  }
});

Deno.test("a trusted proxy's X-Forwarded-Proto outranks the scheme of an inner proxy", () => {
  const inner = { "x-forwarded-scheme": "http", forwarded: "for=203.0.113.9;proto=http" };
  const outer = { "x-forwarded-proto": "https" };
  assertEquals(listOrigins("10.0.0.1", { ...inner, ...outer }), ["https 203.0.113.9"]);
  const forged = { "x-forwarded-proto": "http", "x-forwarded-scheme": "https" };
  assertEquals(listOrigins("10.0.0.1", forged), ["10.0.0.1"]);
});

Deno.test("a client cannot claim HTTPS through a proxy that clears X-Forwarded-Proto", () => {
  for (const forged of [{ "x-forwarded-scheme": "https" }, { forwarded: "proto=https" }]) {
    const headers = { "x-forwarded-for": "203.0.113.9", ...forged };
    assertEquals(listOrigins("10.0.0.1", headers), ["203.0.113.9"]);
  }
});

Deno.test("an untrusted report counts only from a private address, and never replaces it", () => {
  const headers = { "x-forwarded-for": "203.0.113.9" };
  for (const sender of ["127.0.0.1", "::1", "172.31.0.1", "100.64.0.1", "fd00::1", "fe80::1%a"]) {
    assertEquals(listOrigins(sender, headers), [sender, "203.0.113.9"]);
  }
  for (const sender of ["198.51.100.1", "172.32.0.1", "2001:db8::1", "::ffff:198.51.100.1"]) {
    assertEquals(listOrigins(sender, { ...headers, "x-forwarded-proto": "https" }), [sender]);
  }
  assertEquals(
    listOrigins("10.0.0.2", { ...headers, "x-forwarded-proto": "http" }, true),
    ["https 10.0.0.2", "10.0.0.2", "https 203.0.113.9", "203.0.113.9"],
  );
  const many = Array.from({ length: 100 }, (_, n) => `10.1.0.${n}`).join();
  assertEquals(listOrigins("10.0.0.2", { "x-forwarded-for": many }), ["10.0.0.2", "unknown"]);
});
