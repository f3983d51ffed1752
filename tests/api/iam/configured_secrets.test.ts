import { assertEquals } from "@std/assert";
import { ConfiguredSecrets } from "../../../src/api/access/identities/configured_secrets.ts";
import { newDataKey, unwrapKey, wrapKey } from "../../../src/api/access/identities/secret_box.ts";
import { nextTurn } from "../../../src/base/async/concurrency.ts";

Deno.test("exporting the users derives a key only when their data key has changed", async () => {
  const secretKey = "admin-secret";
  const secrets = new ConfiguredSecrets(
    [{ role: "admin", accessKeyId: "admin", secretKey }],
    undefined,
  );
  for (const key of [newDataKey(), newDataKey()]) {
    const dataKey = await wrapKey(key, secretKey);
    const first = await secrets.exportIdentities(JSON.stringify({ dataKey }));
    assertEquals(first.dataKey, key.toBase64());

    // A derivation takes at least one turn of the event loop.
    const json = JSON.stringify({ dataKey, users: {} });
    const turn = nextTurn();
    const second = await Promise.race([turn, secrets.exportIdentities(json)]);
    await turn;
    assertEquals(second, { json, dataKey: key.toBase64() });
  }
});

Deno.test("a key is derived only once for each secret and salt", async () => {
  const key = newDataKey();
  const wrapped = await wrapKey(key, "secret");
  const turn = nextTurn();
  const opened = await Promise.race([turn, unwrapKey(wrapped, "secret")]);
  await turn;
  assertEquals(opened?.toHex(), key.toHex());
  assertEquals(await unwrapKey(wrapped, "other"), undefined);
  assertEquals(await unwrapKey({ ...wrapped, salt: "other" }, "secret"), undefined);
});
