import { KeyCopier } from "../../../src/copies/replication/sync/key_copier.ts";
import { until } from "../until.ts";

/**
 * Keeps the servers in this process from copying any key, even while the test waits, until the
 * result is disposed.
 */
export function stallCopies() {
  const { sync } = KeyCopier.prototype;
  const released = Promise.withResolvers();
  let isReached = false;
  KeyCopier.prototype.sync = async function (...args) {
    isReached = true;
    await released.promise;
    return await sync.apply(this, args);
  };
  return {
    /** Waits until the copy of the first key has begun. */
    untilReached: () => until(() => isReached, "the copy of a key"),
    [Symbol.dispose]() {
      KeyCopier.prototype.sync = sync;
      released.resolve();
    },
  };
}
