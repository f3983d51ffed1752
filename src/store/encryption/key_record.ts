/**
 * Records the master keys that a data directory may need, so that a missing one is noticed. A key
 * enters the record when the server or another node of its cluster has it, and leaves when a search
 * finds nothing that it encrypted. Each line has a fingerprint, a name and flags. Release 0.8.0
 * wrote only the fingerprint of the generated key.
 */

import { hash } from "node:crypto";
import { KeyedQueue } from "../../base/async/keyed_queue.ts";
import { diskFiles, type Files } from "../../base/disk/files.ts";
import { stateFile } from "../../base/disk/state_file.ts";
import { statePath } from "../../base/disk/state_names.ts";
import { unlessThrown } from "../../base/errors.ts";
import type { MasterKey } from "./master_keys.ts";

/**
 * - `generated`: the key has been in the data directory's key file.
 * - `agreed`: every node of the cluster has had the key.
 * - `needed`: the key is missing, and an object needs it.
 * - `remote`: the key is missing, and another node has reported it.
 */
export type KeyFlag = "generated" | "agreed" | "needed" | "remote";

export interface RecordedKey {
  /** The start of the key's SHA-256, or `UNKNOWN`. */
  readonly fingerprint: string;
  /** The key's name, or `UNKNOWN`. */
  readonly name: string;
  readonly flags: readonly KeyFlag[];
}

export const UNKNOWN = "?";

const LINE = /^(?:[0-9a-f]{16}|\?)(?: [\w.?-]+)*$/;
const updates = new KeyedQueue();

export function keyRecordPath(dataDir: string): string {
  return statePath(dataDir, "key-fingerprints");
}

/** Throws if the record is unreadable or damaged. */
export function readKeyRecord(dataDir: string, files: Files): RecordedKey[] {
  const text = stateFile(files, dataDir, "key-fingerprints").findText() ?? "";
  return text.split("\n").filter((line) => line !== "").map((line) => {
    if (!LINE.test(line)) throw new Error("it is damaged");
    const [fingerprint = UNKNOWN, name = UNKNOWN, ...flags] = line.split(" ");
    return { fingerprint, name, flags: line === fingerprint ? ["generated"] : flags as KeyFlag[] };
  });
}

/** Replaces the record, unless it is unchanged. Throws if it cannot be read or written. */
export function changeKeyRecord(
  dataDir: string,
  files: Files,
  change: (record: RecordedKey[]) => RecordedKey[],
): Promise<void> {
  return updates.run(dataDir, async () => {
    const record = readKeyRecord(dataDir, files);
    const text = format(change(record));
    if (text === format(record)) return;
    await stateFile(files, dataDir, "key-fingerprints").saveText(text);
  });
}

/** Returns the record with the keys, which gain `flags` and are no longer missing. */
export function withKeys(
  record: readonly RecordedKey[],
  keys: readonly MasterKey[],
  ...flags: KeyFlag[]
): RecordedKey[] {
  const added = keys.map((key) => {
    const old = record.filter((entry) => isKey(entry, key)).flatMap((entry) => entry.flags);
    const lasting = old.filter((flag) => flag !== "needed" && flag !== "remote");
    const all = new Set([...lasting, ...flags]);
    return { fingerprint: fingerprintOf(key), name: key.name, flags: [...all].sort() };
  });
  return [...added, ...findAbsent(record, keys)];
}

/** Returns the entries that none of the keys matches. */
export function findAbsent(
  record: readonly RecordedKey[],
  keys: readonly MasterKey[],
): RecordedKey[] {
  return record.filter((entry) => !keys.some((key) => isKey(entry, key)));
}

/** Returns those of the keys that all nodes have had, or none if the record is unreadable. */
export function listAgreedKeys(dataDir: string, keys: readonly MasterKey[]): MasterKey[] {
  const record = unlessThrown(Error, () => readKeyRecord(dataDir, diskFiles)) ?? [];
  const agreed = record.filter(({ flags }) => flags.includes("agreed"));
  return keys.filter((key) => agreed.some((entry) => isKey(entry, key)));
}

export function fingerprintOf({ bytes }: MasterKey): string {
  return hash("sha256", bytes).slice(0, 16);
}

function isKey({ fingerprint, name }: RecordedKey, key: MasterKey): boolean {
  return fingerprint === fingerprintOf(key) && (name === key.name || name === UNKNOWN);
}

function format(record: readonly RecordedKey[]): string {
  // The trailer of a file that was added by hand can name its key with any text.
  const clean = (name: string) => /^[\w.-]{1,64}$/.test(name) ? name : UNKNOWN;
  return record.map((it) => `${[it.fingerprint, clean(it.name), ...it.flags].join(" ")}\n`)
    .sort().join("");
}
