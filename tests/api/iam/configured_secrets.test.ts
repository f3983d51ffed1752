import { assertEquals } from "@std/assert";
import { ConfiguredSecrets } from "../../../src/api/access/identities/configured_secrets.ts";
import { newDataKey, wrapKey } from "../../../src/api/access/identities/secret_box.ts";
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
