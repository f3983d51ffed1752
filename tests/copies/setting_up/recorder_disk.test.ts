// Tags: slow

/** A recorder makes room on a disk that a log has filled since the last measurement. */

import { assertEquals } from "@std/assert";
import { systemTimers } from "../../../src/base/async/timers.ts";
import { silentLog } from "../../../src/base/log.ts";
import { NO_META } from "../../../src/copies/import/remote_source.ts";
import { Quotas } from "../../../src/jobs/quotas/quotas.ts";
import { openFileStore } from "../../../src/standalone/file_store.ts";
import { isMountable, SmallDisk } from "../../support/disks/small_disk.ts";
import { runJob } from "../../support/stores/run_job.ts";

const KiB = 1024;
const DISK_MIB = 32;
const bucket = "rec";
const ignore = !await isMountable("tmpfs");

for (const [size, when] of [[10 * KiB, "before"], [200 * KiB, "before"], [200 * KiB, "during"]]) {
  const name = `a recorder stores ${size} bytes if a log fills its disk ${when} the upload`;
  Deno.test(name, { ignore }, async () => {
    // With a slow clock, a measurement of the disk stays recent even on a busy machine.
    using stack = new DisposableStack();
    const now = performance.now.bind(performance);
    let skippedMs = 0;
    performance.now = () => now() / 1000 + skippedMs;
    stack.defer(() => delete performance.now);

    await using disk = await SmallDisk.mount("tmpfs", DISK_MIB);
    const dataDir = disk.path;
    await using store = await openFileStore({ dataDir, durability: "relaxed", onFault() {} });
    await store.createBucket(bucket, { acl: "private" });
    const quota = JSON.stringify({ bytes: 2 ** 30, whenFull: "evict", dropsUnsent: true });
    await store.updateBucket(bucket, { settings: { quota } });
    const options = { timers: systemTimers, clock: systemTimers, log: silentLog, room: store.room };
    await using quotas = new Quotas({ ...options, store, folder: `${dataDir}/.index/reads` });
    store.quotas = quotas;
    await runJob(quotas, store);

    const fillDisk = () =>
      Deno.writeFile(`${disk.path}/log`, new Uint8Array(DISK_MIB * KiB * KiB)).catch(() => {});
    const put = (key: string, sizeHint: number, onRead = undefined) => {
      const body = new ReadableStream({
        async pull(controller) {
          await onRead?.();
          controller.enqueue(new Uint8Array(sizeHint));
          controller.close();
        },
      }, { highWaterMark: 0 });
      return store.put({ bucket, key, body, sizeHint, finalize: () => NO_META });
    };
    // The catalog's log needs room for the deletions, which a server takes from its ballast.
    await Deno.writeFile(`${dataDir}/.index/ballast`, new Uint8Array(KiB * KiB));
    for (const key of "ab") await put(key, 200 * KiB);
    if (when === "before") await fillDisk();
    // A small body is not spooled. Its commit finds the measurement expired, and the disk full.
    const expire = size === 10 * KiB ? () => skippedMs += 1000 : undefined;
    await put("c", size, when === "during" ? fillDisk : expire);
    assertEquals((await store.head({ bucket, key: "c" })).size, size);
  });
}
