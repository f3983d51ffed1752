/** The loads of `bench sdk`, shortened for clusters, which write every object three times. */

import { type Load, LOADS as SDK_LOADS } from "../sdk/loads.ts";

/** A multiple of three, so that the nodes have equal shares. */
const CLIENTS = 21;

/** The counts of each client. Clients that only read share folders, which are slow to fill. */
const COUNTS: Readonly<Record<string, Partial<Load>>> = {
  "mixed-4k": { stored: 20, operations: 160 },
  "mixed-128k": { stored: 10, operations: 100 },
  "mixed-1m": { stored: 3, operations: 40 },
  "mixed-10m": { stored: 2, operations: 5 },
  "put-4k": { operations: 40 },
  "put-1m": { operations: 6 },
  "get-1m": { folders: 6, stored: 10, operations: 80 },
  "list": { folders: 3, operations: 50 },
  "one-put-1k": { operations: 300 },
  "one-put-1m": { operations: 50 },
  "one-get-1k": { stored: 50, operations: 1000 },
  "one-get-1m": { stored: 20, operations: 300 },
};

export const LOADS: readonly Load[] = SDK_LOADS.map((load) => (
  { ...load, clients: load.clients === 1 ? 1 : CLIENTS, ...COUNTS[load.name] }
));
