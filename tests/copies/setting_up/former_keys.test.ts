/** Tests that no change of the server's targets loses a recovery key. */

import { assertEquals, assertRejects } from "@std/assert";
import { openLocalBucket } from "../../support/stores/local_bucket.ts";
import { FORMER_TARGETS_KEY } from "../../../src/copies/replication/targets/server_target.ts";
import { ServerTargetStore } from "../../../src/copies/replication/targets/server_target_store.ts";

const SPEC = { url: "http://127.0.0.1/copy", rules: [], recoveryKey: "first" };

Deno.test("a target changes only after its recovery key is retained", async () => {
  const changes = {
    replace: (targets) => targets.add({ ...SPEC, recoveryKey: "second" }),
    remove: (targets) => targets.remove(undefined),
    undeclare: (targets) => targets.undeclare([]),
  };
  for (const [name, change] of Object.entries(changes)) {
    await using local = await openLocalBucket();
    const cipher = { encrypt: String, decrypt: (text) => ({ text }) };
    const targets = new ServerTargetStore(local.store, cipher);
    const findFirst = async () =>
      (await targets.listEncrypted()).find(({ key }) => key === "first");
    await targets.add(SPEC, name === "undeclare");
    cipher.encrypt = (text) => text.includes("first") ? Promise.reject(new Error("refused")) : text;
    await assertRejects(() => change(targets), Error, "refused");
    assertEquals((await findFirst())?.isFormer, false, name);
    cipher.encrypt = String;
    await change(targets);
    assertEquals((await findFirst())?.isFormer, true, name);
  }
});

Deno.test("a retained recovery key is encrypted again for a new secret", async () => {
  await using local = await openLocalBucket();
  /** Each letter is a secret, and the first is the current one. */
  const open = (secrets: string) =>
    new ServerTargetStore(local.store, {
      encrypt: (text) => secrets[0] + text,
      decrypt: (sealed) =>
        secrets.includes(sealed[0])
          ? { text: sealed.slice(1), isOutdated: sealed[0] !== secrets[0] }
          : undefined,
    });
  await open("a").add(SPEC);
  await open("a").remove(undefined);
  const [{ server }] = await open("a").listEncrypted();
  await open("ba").renewCredentials(server, FORMER_TARGETS_KEY);
  assertEquals((await open("b").listEncrypted()).map(({ key }) => key), ["first"]);
});
