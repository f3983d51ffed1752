/** The loads that `main.go` sends. They resemble those of MinIO's benchmark tool, warp. */

import { KiB, MiB } from "../../src/base/limits.ts";

/** All fields but the name and the title are flags of `main.go`. The counts are per client. */
export interface Load {
  readonly name: string;
  readonly title: string;
  readonly pattern: string;
  readonly size: number;
  readonly clients: number;
  /** The number of folders that reading clients share. By default, each client has its own. */
  readonly folders?: number;
  readonly stored: number;
  readonly operations: number;
}

/** 45% GET, 30% HEAD, 15% PUT of new keys and 10% DELETE. */
const MIXED = "GHGPGHGDGHGPHGHGPHGD";
const CLIENTS = 20;

export const LOADS: readonly Load[] = ([
  ["mixed-4k", "Mixed, 4 KiB", MIXED, 4 * KiB, CLIENTS, 50, 500],
  ["mixed-128k", "Mixed, 128 KiB", MIXED, 128 * KiB, CLIENTS, 20, 200],
  ["mixed-1m", "Mixed, 1 MiB", MIXED, MiB, CLIENTS, 10, 60],
  ["mixed-10m", "Mixed, 10 MiB", MIXED, 10 * MiB, CLIENTS, 2, 10],
  ["put-4k", "PUT, 4 KiB", "P", 4 * KiB, CLIENTS, 0, 250],
  ["put-1m", "PUT, 1 MiB", "P", MiB, CLIENTS, 0, 15],
  ["get-1m", "GET, 1 MiB", "G", MiB, CLIENTS, 10, 100],
  ["list", "List 250 keys in pages of 100", "L", KiB, CLIENTS, 250, 15],
  ["one-put-1k", "One client: PUT, 1 KiB", "P", KiB, 1, 0, 1500],
  ["one-put-1m", "One client: PUT, 1 MiB", "P", MiB, 1, 0, 200],
  ["one-get-1k", "One client: GET, 1 KiB", "G", KiB, 1, 200, 4000],
  ["one-get-1m", "One client: GET, 1 MiB", "G", MiB, 1, 50, 1000],
] as const).map(([name, title, pattern, size, clients, stored, operations]) => (
  { name, title, pattern, size, clients, stored, operations }
));
