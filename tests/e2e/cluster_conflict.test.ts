/** Introduces two real lone nodes that have used the same bucket. */

import { assertEquals } from "@std/assert";
import { NodeGroup } from "../support/node_group.ts";
import { ObjectClient } from "../support/object_client.ts";
import { until } from "../support/until.ts";

Deno.test("status names a conflict between clusters, and both keep their objects", async () => {
  // Node 2 joins one side first. If it met both at the same moment, it might join neither.
  await using group = await NodeGroup.start(
    3,
    (index, port) => [index < 2 ? "--buckets=data" : `--bootstrap=127.0.0.1:${port}`],
  );
  using first = new ObjectClient(group.nodes[0]);
  using second = new ObjectClient(group.nodes[1]);
  assertEquals(await first.put("data", "key", "first"), "ok");
  assertEquals(await second.put("data", "key", "second"), "ok");
  await group.stop(2);
  group.flagsOf = (_, port) => [`--bootstrap=127.0.0.1:${port},127.0.0.1:${port + 1}`];
  await group.start(2);

  const isConflict = ({ kind, message }) =>
    kind === "cluster-conflict" && message.includes("both use the bucket data.");
  await until(async () => (await group.status(2)).problemDetails.some(isConflict), "the conflict");
  assertEquals(await first.get("data", "key"), "first");
  assertEquals(await second.get("data", "key"), "second");
});
