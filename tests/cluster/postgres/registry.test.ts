/** Tests the replacement of a node by an empty one at its address, against a real database. */

import { assertEquals } from "@std/assert";
import { prepareSchema } from "../../../src/cluster/postgres/index/schema.ts";
import { Registry } from "../../../src/cluster/postgres/registry.ts";
import { openTestDatabase, sql } from "../../support/postgres.ts";
import { connect } from "../../support/postgres_store.ts";

const url = await openTestDatabase();
const MINUTE_MS = 60_000;

Deno.test("registry: a predecessor is forgotten only if the others have all of its blocks", {
  ignore: url === undefined,
}, async () => {
  await using database = connect(url);
  await prepareSchema(database);
  /** Returns whether "old" is forgotten, given the minutes for which two nodes have been silent. */
  const isForgotten = async (old, other, writeQuorum = 2) => {
    const row = (id, address, minutes) =>
      `INSERT INTO nodes VALUES ('${id}', '${address}', '', '', 1, 1,
        (extract(epoch FROM clock_timestamp()) * 1000)::bigint - ${minutes * MINUTE_MS}, false)`;
    await sql(url, "DELETE FROM nodes", row("old", "a:1", old), row("other", "b:1", other));
    const registry = new Registry({
      id: "new",
      database,
      terms: { replicas: 3, writeQuorum, readQuorum: 3 },
      goneAfterMs: 60 * MINUTE_MS,
      describe: () => ({ address: "a:1", zone: "", version: "", totalBytes: 1, freeBytes: 1 }),
    });
    await registry.forgetPredecessors(await registry.report(), 10 * MINUTE_MS);
    return !registry.nodes.some(({ id }) => id === "old");
  };
  assertEquals(await isForgotten(11, 0), true);
  assertEquals(await isForgotten(1, 0), false, "the predecessor may still be running");
  assertEquals(await isForgotten(40, 20), false, "another node is missing");
  assertEquals(await isForgotten(11, 5), false, "another node may have failed at the same time");
  assertEquals(await isForgotten(11, 0, 1), false, "a block may have had only one copy");
});

Deno.test("registry: a short --gone-after evicts no node between two heartbeats", async () => {
  const row = (id, silent) => ({ id: id.repeat(40), silent, zone: "", total_bytes: 1 });
  const registry = new Registry({
    id: "a".repeat(40),
    database: { read: () => [row("a", 0), row("b", 5_000), row("c", MINUTE_MS)] },
    terms: { replicas: 3, writeQuorum: 2, readQuorum: 2 },
    goneAfterMs: 1_000,
  });
  await registry.refresh();
  assertEquals(registry.homes("0".repeat(40)).map(([digit]) => digit).sort(), ["a", "b"]);
});
