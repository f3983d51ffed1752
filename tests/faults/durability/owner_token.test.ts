import { assertEquals } from "@std/assert";
import { startProviderMock } from "../../support/copies/provider_mock.ts";
import { createRemoteBucket } from "../../support/copies/remote_targets.ts";
import { startSource } from "../../support/copies/whole_server.ts";
import { DurableView } from "../../support/disks/durable_view.ts";
import { findText } from "../../support/disks/read_file.ts";

Deno.test("a token is durable on the server before its copy gets it", async () => {
  await using target = await startProviderMock();
  await createRemoteBucket(target, "copy");
  await using disk = await DurableView.make();
  const wasSynced = [];
  target.faults.add((request, next) => {
    if (request.method === "PUT" && request.key.endsWith("/owner")) {
      const records = disk.synced.filter((path) => path.endsWith(".json"));
      wasSynced.push(records.some((path) => findText(path)?.includes(request.body.toString())));
    }
    return next(request);
  });
  await using source = await startSource({ dataDir: disk.path });
  await source.replication(target, "add", "--all", `--to=${target.url}/copy`);
  await source.settle();
  assertEquals(wasSynced[0], true);
});
