/** Presents a disk's thread through the interfaces of direct calls. */

import type { DiskChannel } from "./disk_channel.ts";
import type { SystemCalls, SystemFile } from "./system_calls.ts";

const DIRECTORY_BATCH = 256;

export function remoteCalls(channel: DiskChannel, direct: SystemCalls): SystemCalls {
  const forwarded = Object.keys(direct).map((name) => [
    name,
    (...values: unknown[]) =>
      channel[name.endsWith("Sync") ? "callSync" : "call"](0, name, ...values),
  ]);
  /** The results of the latest unbroken series of lookups, in which the engine repeats many. */
  const stats = new Map<string, ReturnType<SystemCalls["statSync"]>>();
  let sentAfterStats = 0;
  return {
    ...Object.fromEntries(forwarded) as SystemCalls,
    statSync(path, isExpected) {
      if (channel.sent !== sentAfterStats) stats.clear();
      if (stats.size === 0) queueMicrotask(() => stats.clear());
      const ask = (): ReturnType<SystemCalls["statSync"]> =>
        channel.callSync(0, "statSync", path, isExpected);
      const stat = stats.getOrInsertComputed(`${isExpected} ${path}`, ask);
      sentAfterStats = channel.sent;
      return stat;
    },
    openSync: (...values) => remoteFile(channel, channel.callSync(0, "openSync", ...values)),
    open: async (...values) => remoteFile(channel, await channel.call(0, "open", ...values)),
    async *readDir(path) {
      type Batch = ReturnType<SystemCalls["readDirSync"]>;
      const handle = await channel.call<number>(0, "openDirectory", path);
      try {
        for (let isLast = false; !isLast;) {
          const batch = await channel.call<Batch>(handle, "take", DIRECTORY_BATCH);
          isLast = batch.length < DIRECTORY_BATCH;
          yield* batch;
        }
      } finally {
        channel.close(handle);
      }
    },
  };
}

function remoteFile(channel: DiskChannel, handle: number): SystemFile {
  const fill = (buffer: Uint8Array, bytes: Uint8Array): number => (buffer.set(bytes), bytes.length);
  return {
    readSync: (buffer) => fill(buffer, channel.callSync(handle, "takeSync", buffer.length)),
    async read(buffer) {
      const bytes = await channel.call<Uint8Array<ArrayBuffer>>(handle, "take", buffer.length);
      const count = fill(buffer, bytes);
      bytes.buffer.transfer(0); // Frees the memory without waiting for the garbage collector.
      return count;
    },
    writeSync: (bytes) => channel.callSync(handle, "writeSync", bytes),
    write: (bytes) => channel.call(handle, "write", new Uint8Array(bytes)),
    seekSync: (...values) => channel.callSync(handle, "seekSync", ...values),
    syncData: () => channel.call(handle, "syncData"),
    utimeSync: (...values) => channel.callSync(handle, "utimeSync", ...values),
    utime: (...values) => channel.call(handle, "utime", ...values),
    tryLockSync: (...values) => channel.callSync(handle, "tryLockSync", ...values),
    unlockSync: () => channel.callSync(handle, "unlockSync"),
    close: () => channel.close(handle),
  };
}
