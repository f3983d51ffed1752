import {
  type ConnectionCounts,
  createConnectionCounts,
} from "../../base/http/connection_counts.ts";

/** Counters in shared memory, which make the limits apply across all threads of a server. */
export interface SharedLoad {
  /** The number of requests in flight, and at `ARRIVED` a flag that each new request sets. */
  readonly requests: Int32Array;
  /** The number of requests in flight per user, indexed by `findUserCounter`. */
  readonly userRequests: Int32Array;
  /** The memory reserved for request bodies, in KiB. */
  readonly bodies: Int32Array;
  /** The memory reserved for request bodies per user, in KiB, indexed by `findUserCounter`. */
  readonly userBodies: Int32Array;
  /** The connection counts of the `node:http` listener. */
  readonly connections: ConnectionCounts;
}

export const ARRIVED = 1;

export const USER_COUNTERS = 256;

export function createSharedLoad(): SharedLoad {
  return {
    requests: newCounts(2),
    userRequests: newCounts(USER_COUNTERS),
    bodies: newCounts(1),
    userBodies: newCounts(USER_COUNTERS),
    connections: createConnectionCounts(),
  };
}

/** Returns whether a request is in flight or has arrived since the last call. */
export function takeActivity({ requests }: SharedLoad): boolean {
  return Atomics.exchange(requests, ARRIVED, 0) !== 0 || Atomics.load(requests, 0) > 0;
}

function newCounts(length: number): Int32Array {
  return new Int32Array(new SharedArrayBuffer(length * Int32Array.BYTES_PER_ELEMENT));
}
