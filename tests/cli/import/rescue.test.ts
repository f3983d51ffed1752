/** Tests the rescue of a small object, whose bytes are stored in its record. */

import { DatabaseSync } from "node:sqlite";
import { assertMatch } from "@std/assert";
import { parseConfig } from "../../../src/server/config/config.ts";
import { openOfflineNode } from "../../../src/server/deployments/peer_data_dir.ts";
import { lineLog } from "../../../src/server/log/log.ts";
import { bodyOf } from "../../contract/object_store/support.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { TempDir } from "../../support/temp_dir.ts";

Deno.test("damaged inline bytes fail, unless another node has them intact", async () => {
  await using temp = await TempDir.make();
  const intact = `${temp.path}/intact`;
  const damaged = `${temp.path}/damaged`;
  const rescue = async (from: string, to: string) =>
    (await runInProcess(["import", `--from=${from}`, `--data-dir=${temp.path}/${to}`])).output;
  {
    const config = parseConfig(["--distributed", `--data-dir=${intact}`], {});
    await using node = await openOfflineNode(config, lineLog("off", () => {}));
    await node.store.createBucket("bkt", { owner: undefined, acl: "private" });
    const finalize = () => ({ headers: {}, user: {}, tags: {}, acl: "private" });
    await node.store.put({ bucket: "bkt", key: "k", body: bodyOf(Uint8Array.of(1)), finalize });
  }
  await rescue(intact, "damaged");
  const database = new DatabaseSync(`${damaged}/.index/cluster.db`);
  database.exec("UPDATE bodies SET inline = x'02' WHERE inline = x'01'");
  database.close();
  assertMatch(await rescue(damaged, "one"), /^bkt\/k: [^]* 1 failed/);
  assertMatch(await rescue(`${damaged},${intact}`, "both"), /no problems \(2 verified/);
});
