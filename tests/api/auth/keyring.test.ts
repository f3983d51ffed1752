import { assert, assertEquals, assertThrows } from "@std/assert";
import { createKeyring, type KeyPair } from "../../../src/api/auth/keyring.ts";
import {
  deriveSigningKey,
  SIGNING_KEYS_CACHED_MAX,
  signingKeyOf,
} from "../../../src/api/auth/signature.ts";
import { EXAMPLE_PAIR } from "./support.ts";

const SCOPE = { date: "20130524", region: "us-east-1", service: "s3" };

Deno.test("credentials are looked up by access key", () => {
  const other: KeyPair = { accessKeyId: "other", secretKey: "s", role: "reader" };
  const keyring = createKeyring([EXAMPLE_PAIR, other]);
  assertEquals(keyring.find("other"), other);
  assertEquals(keyring.find("nobody"), undefined);
});

Deno.test("a duplicate access key is rejected", () => {
  assertThrows(() => createKeyring([EXAMPLE_PAIR, EXAMPLE_PAIR]), RangeError, "given twice");
});

Deno.test("the signing key matches the specification", () => {
  // The expected value was computed with openssl, following
  // https://docs.aws.amazon.com/IAM/latest/UserGuide/signature-v4-examples.html, as an HMAC chain
  // over 20151229, us-east-1, s3 and aws4_request.
  const key = signingKeyOf(EXAMPLE_PAIR, { ...SCOPE, date: "20151229" });
  assertEquals(key.toHex(), "cbcef1ebeaefc82cce6530b9f0a9ae598846065f5c5bae0674bd5ebc4ba52d28");
});

Deno.test("the least recently used signing keys are evicted and derived again", () => {
  const keyOf = (region: string) => signingKeyOf(EXAMPLE_PAIR, { ...SCOPE, region });
  const kept = keyOf("kept");
  const forgotten = keyOf("forgotten");
  for (let at = 0; at < SIGNING_KEYS_CACHED_MAX - 1; at++) {
    assert(keyOf("kept") === kept);
    keyOf(`region-${at}`);
  }
  assert(keyOf("kept") === kept);
  assert(keyOf("forgotten") !== forgotten);
  assertEquals(keyOf("forgotten"), forgotten);
});

Deno.test("replacing credentials takes effect immediately and clears their signing keys", () => {
  const keyring = createKeyring([EXAMPLE_PAIR]);
  const keyOf = (pair: KeyPair) => signingKeyOf(pair, SCOPE).toHex();
  const first = keyOf(EXAMPLE_PAIR);
  const changed: KeyPair = { ...EXAMPLE_PAIR, secretKey: "another" };
  keyring.replace([changed]);
  assertEquals(keyring.find(EXAMPLE_PAIR.accessKeyId), changed);
  // A request that already holds the old credentials can use them without affecting the cache.
  assertEquals(keyOf(EXAMPLE_PAIR), first);
  assertEquals(
    keyOf(changed),
    deriveSigningKey("another", SCOPE.date, SCOPE.region).toHex(),
  );
  assert(keyOf(changed) !== first);
});

Deno.test("a replacement with a duplicate access key changes nothing", () => {
  const keyring = createKeyring([EXAMPLE_PAIR]);
  const other: KeyPair = { accessKeyId: "other", secretKey: "s", role: "reader" };
  assertThrows(() => keyring.replace([other, other]), RangeError, "given twice");
  assertEquals(keyring.find("other"), undefined);
  assertEquals(keyring.find(EXAMPLE_PAIR.accessKeyId), EXAMPLE_PAIR);
});
