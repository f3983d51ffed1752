import { assertEquals } from "@std/assert";
import { STALLED_MS } from "../../src/base/disk/disk_channel.ts";
import { StoreDisks } from "../../src/standalone/files/store_disks.ts";
import { TempDir } from "../support/temp_dir.ts";

Deno.test("10,000 buckets on a busy machine are not taken for as many disks", async () => {
  await using temp = await TempDir.make();
  const found = await Deno.stat(temp.path);
  // As in a full thread pool, a lookup is late if it has to wait behind hundreds of others.
  let waiting = 0;
  const { stat } = Deno;
  using cleanup = new DisposableStack();
  cleanup.defer(() => Deno.stat = stat);
  Deno.stat = async () => {
    if (++waiting > 200) await new Promise((resolve) => setTimeout(resolve, 2 * STALLED_MS));
    await Promise.resolve();
    waiting--;
    return found;
  };
  const buckets = Array.from({ length: 10_000 }, (_, index) => `bucket-${index}`);
  const places = { list: () => buckets, pathOf: (bucket) => `${temp.path}/${bucket}` };
  using disks = new StoreDisks(temp.path, places, undefined);
  await disks.locate(() => undefined);
  assertEquals(disks.listSeparate(), []);
});
