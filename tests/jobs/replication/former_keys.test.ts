/** Tests that no change of the server's targets loses a recovery key. */

import { assertEquals, assertRejects } from "@std/assert";
import { openLocalBucket } from "../../support/stores/local_bucket.ts";
import { ServerTargetStore } from "../../../src/jobs/replication/targets/server_target_store.ts";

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
