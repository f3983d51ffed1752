/** Tests how `zs3 restore --to` writes the files that a server sends. */

import { assertEquals } from "@std/assert";
import { download } from "../../src/cli/commands/restore_download.ts";
import { Account } from "../../src/jobs/account.ts";
import { DurableView } from "../support/disks/durable_view.ts";

Deno.test("files arrive while earlier ones are synced, and all are durable at the end", async () => {
  await using disk = await DurableView.make("out");
  const to = `${disk.path}/out`;
  Deno.writeTextFileSync(`${to}/taken`, "another content");
  disk.syncAll();
  const keys = ["a/1", "a/2", "b/1", "taken"];
  let syncedAtLastEvent;
  const ask = async ({ isDryRun }, emit) => {
    const account = new Account();
    for (const key of keys) {
      await emit({ kind: "file", file: { key, size: key.length, mtimeMs: 0 } });
      if (isDryRun) continue;
      await emit({ kind: "bytes", key, base64: btoa(key) });
      await emit({ kind: "end", key, isIntact: true });
      if (key === "b/1") syncedAtLastEvent = disk.synced.filter((it) => it === `${to}/b`).length;
      account.addVerified();
    }
    return { added: keys.length, account: account.toJSON() };
  };
  const { added, account } = await download(to, { bucket: "own", path: "" }, () => {}, ask);
  assertEquals(syncedAtLastEvent, 0);
  disk.assertDurable(to);
  assertEquals([added, account.items.map(({ subject }) => subject)], [3, ["own/taken"]]);
  for (const key of keys.slice(0, 3)) assertEquals(Deno.readTextFileSync(`${to}/${key}`), key);
});
