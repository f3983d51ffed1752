/** One suite for both providers of the ciphers. */

import { assert, assertEquals, assertMatch, assertThrows } from "@std/assert";
import { existsSync } from "node:fs";
import { cipherProvider } from "../../src/base/aead.ts";
import { denoProvider } from "../../src/base/cipher/deno_provider.ts";
import { loadOpenSsl } from "../../src/base/cipher/openssl_provider.ts";
import { printLine } from "../../src/cli/print.ts";
import { patternBytes } from "../support/bytes.ts";

const CIPHERS = ["aes-256-gcm", "chacha20-poly1305"];
const hex = (text: string) => Uint8Array.fromHex(text);
const inputsOf = (associatedBytes: number) => ({
  key: patternBytes(32),
  nonce: patternBytes(12),
  associatedData: patternBytes(associatedBytes),
});

const deno = denoProvider("a test");
const openSsl = loadOpenSsl();
const hasOpenSsl = typeof openSsl !== "string";
if (!hasOpenSsl) printLine(`SKIPPED: the ciphers of OpenSSL, because ${openSsl}`);

function seal(provider, cipher: string, inputs, plain: Uint8Array): Uint8Array {
  const sealed = new Uint8Array(plain.length + 16);
  provider.seal(cipher, inputs, plain, sealed);
  return sealed;
}

for (const [name, provider] of Object.entries({ Deno: deno, ...hasOpenSsl && { openSsl } })) {
  Deno.test(`${name}: the test vector of RFC 8439, section 2.8.2`, () => {
    const inputs = {
      key: Uint8Array.from({ length: 32 }, (_, at) => 0x80 + at),
      nonce: hex("070000004041424344454647"),
      associatedData: hex("50515253c0c1c2c3c4c5c6c7"),
    };
    const sealed = hex(
      "d31a8d34648e60db7b86afbc53ef7ec2a4aded51296e08fea9e2b5a736ee62d63dbea45e8ca9671282fafb69" +
        "da92728b1a71de0a9e060b2905d6a5b67ecd3b3692ddbd7f2d778b8c9803aee328091b58fab324e4fad67594" +
        "5585808b4831d7bc3ff4def08e4b7a9de576d26586cec64b61161ae10b594f09e26a7e902ecbd0600691",
    );

    const plain = new TextEncoder().encode(
      "Ladies and Gentlemen of the class of '99: If I could offer you only one tip for the " +
        "future, sunscreen would be it.",
    );
    assertEquals(provider.open("chacha20-poly1305", inputs, sealed), plain);
    assertEquals(seal(provider, "chacha20-poly1305", inputs, plain), sealed);
  });

  Deno.test(`${name}: AES-GCM gives the bytes of WebCrypto, which stored objects have`, async () => {
    const inputs = inputsOf(9);
    const key = await crypto.subtle.importKey("raw", inputs.key, "AES-GCM", false, ["encrypt"]);
    const algorithm = { name: "AES-GCM", iv: inputs.nonce, additionalData: inputs.associatedData };
    for (const size of [0, 1, 15, 17, 65_536, 300_001]) {
      const plain = patternBytes(size);
      const sealed = new Uint8Array(await crypto.subtle.encrypt(algorithm, key, plain));
      assertEquals(seal(provider, "aes-256-gcm", inputs, plain).toHex(), sealed.toHex());
      assertEquals((await provider.sealBulk(inputs, plain)).toHex(), sealed.toHex());
      assertEquals((await provider.openBulk(inputs, sealed)).toHex(), plain.toHex());
      assertEquals(await provider.openBulk(inputs, sealed.with(0, sealed[0] ^ 1)), undefined);
      assertEquals(await provider.openBulk(inputs, sealed.subarray(0, 15)), undefined);
    }
  });

  for (const cipher of CIPHERS) {
    Deno.test(`${name}: ${cipher} rejects every truncation and changed byte`, () => {
      for (const [size, associatedBytes] of [[0, 0], [0, 3], [1, 0], [16, 3], [33, 3]]) {
        const inputs = inputsOf(associatedBytes);
        const sealed = seal(deno, cipher, inputs, patternBytes(size));
        for (const [field, bytes] of Object.entries({ ...inputs, sealed })) {
          for (const [at, byte] of bytes.entries()) {
            for (const changed of [bytes.subarray(0, at), bytes.with(at, byte ^ 1)]) {
              const all = { ...inputs, sealed, [field]: changed };
              assertEquals(provider.open(cipher, all, all.sealed), undefined, `${field} ${at}`);
            }
          }
        }
        assertEquals(provider.open(cipher, inputs, sealed), patternBytes(size));
      }
    });

    Deno.test(`${name}: ${cipher} reads and writes views, also of shared memory`, () => {
      const inputs = inputsOf(5);
      const plain = new Uint8Array(new SharedArrayBuffer(300_010), 7, 300_001);
      plain.set(patternBytes(plain.length));
      const framed = new Uint8Array(plain.length + 18).fill(9);
      provider.seal(cipher, inputs, plain, framed.subarray(1, -1));
      assertEquals([framed[0], framed.at(-1)], [9, 9]);
      for (const reader of [deno, provider]) {
        assertEquals(reader.open(cipher, inputs, framed.subarray(1, -1)).toHex(), plain.toHex());
      }
    });

    Deno.test(`${name}: ${cipher} seals in place`, () => {
      const plain = patternBytes(300_001);
      const sealed = new Uint8Array(plain.length + 16);
      sealed.set(plain);
      provider.seal(cipher, inputsOf(0), sealed.subarray(0, plain.length), sealed);
      assertEquals(deno.open(cipher, inputsOf(0), sealed).toHex(), plain.toHex());
    });

    Deno.test(`${name}: ${cipher} refuses to seal with a wrong length`, () => {
      const plain = patternBytes(5);
      for (const wrong of [{ key: patternBytes(16) }, { nonce: patternBytes(8) }]) {
        assertThrows(() => seal(provider, cipher, { ...inputsOf(0), ...wrong }, plain), RangeError);
      }
      assertThrows(() => provider.seal(cipher, inputsOf(0), plain, new Uint8Array(20)), RangeError);
    });
  }
}

Deno.test("OpenSSL is used where Debian installs it", {
  ignore: !existsSync(`/usr/lib/${Deno.build.arch}-linux-gnu/libcrypto.so.3`),
}, () => {
  assertMatch(cipherProvider().name, /^OpenSSL 3\./);
});

Deno.test("a missing library is a reason, and no error", () => {
  assert(typeof loadOpenSsl(["/nonexistent"]) === "string");
});
