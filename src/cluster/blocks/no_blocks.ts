/** An empty block store, for a process that has no data directory. */

import type { BlockStore } from "./block.ts";

export const NO_BLOCKS: BlockStore = {
  read: () => Promise.resolve(undefined),
  write: () => Promise.resolve(),
  has: () => false,
  hasFile: () => false,
  verify: () => Promise.resolve(false),
  remove: () => Promise.resolve(),
  list: () => [],
  stats: () => ({ blocks: 0, bytes: 0, damaged: 0 }),
  findOutage: () => undefined,
  isFull: false,
  [Symbol.asyncDispose]: () => Promise.resolve(),
};
