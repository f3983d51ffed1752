import { KeyCopier } from "../../../src/copies/replication/sync/key_copier.ts";

/** Keeps the servers in this process from copying any key, until the result is disposed of. */
export function holdCopies() {
  const { sync } = KeyCopier.prototype;
  const reached = Promise.withResolvers();
  const released = Promise.withResolvers();
  KeyCopier.prototype.sync = async function (...args) {
    reached.resolve();
    await released.promise;
    return await sync.apply(this, args);
  };
  return {
    /** Resolves when the first key waits. */
    reached: reached.promise,
    [Symbol.dispose]() {
      KeyCopier.prototype.sync = sync;
      released.resolve();
    },
  };
}
