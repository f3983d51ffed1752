/** Presents a disk's thread through the interfaces of direct calls. */

import { type DiskChannel, DiskStalled } from "./disk_channel.ts";
import { ask, isLooking } from "./lookups.ts";
import type { SystemCalls, SystemFile } from "./system_calls.ts";

const DIRECTORY_BATCH = 256;
const LOOKUPS = /^(exists|stat|statfs|inode|device|realPath|tryOpen|read(Link|Dir|TextFile))Sync$/;

/** Lets the tests fail if a lookup blocks its thread because `look` was forgotten. */
export const directLookups: { onCall?: (name: string, values: readonly unknown[]) => void } = {};

/**
 * Asynchronous calls run on the thread, and so do the lookups within `look`. Any other synchronous
 * call is direct unless the disk has stalled, so a server's request must not make one.
 */
export function remoteCalls(channel: DiskChannel, direct: SystemCalls): SystemCalls {
  const forwarded = Object.entries(direct).map(([name, call]) => {
    const isSync = name.endsWith("Sync");
    const isLookup = LOOKUPS.test(name);
    return [name, (...values: unknown[]): unknown => {
      if (!isSync) return channel.call(0, name, ...values);
      if (isLookup && isLooking()) return ask(channel, [0, name, ...values]);
      if (isLookup) directLookups.onCall?.(name, values);
      if (channel.isStalled) throw new DiskStalled();
      return Reflect.apply(call, direct, values);
    }];
  });
  return {
    ...Object.fromEntries(forwarded) as SystemCalls,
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

/** Returns a file that has only asynchronous calls. A seek is sent with the next read or write. */
export function remoteFile(channel: DiskChannel, handle: number): SystemFile {
  let sought: number | undefined;
  const call = <T>(method: string, value: unknown): Promise<T> => {
    const offset = sought;
    sought = undefined;
    return channel.call(handle, method, value, offset);
  };
  const refuse = (): never => {
    throw new TypeError("a file on a disk's thread has no synchronous calls");
  };
  return {
    async read(buffer) {
      const bytes = await call<Uint8Array<ArrayBuffer>>("take", buffer.length);
      const count = bytes.length;
      buffer.set(bytes);
      bytes.buffer.transfer(0); // Frees the memory without waiting for the garbage collector.
      return count;
    },
    write: (bytes) => call("put", new Uint8Array(bytes)),
    seekSync: (offset) => sought = Number(offset),
    syncData: () => channel.call(handle, "syncData"),
    utime: (...values) => channel.call(handle, "utime", ...values),
    close: () => channel.close(handle),
    readSync: refuse,
    writeSync: refuse,
    utimeSync: refuse,
    tryLockSync: refuse,
    unlockSync: refuse,
  };
}
