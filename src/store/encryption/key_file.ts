/**
 * Manages the master key that a standalone server generates if none is configured. The key is
 * stored in `.encryption-keys` in the data directory, in the format of --encryption-keys. The file
 * is outside `.index`, so that it survives the loss of the index.
 */

import { isDeepStrictEqual } from "node:util";
import type { Files } from "../../base/disk/files.ts";
import { readSmallFile, replaceFile } from "../../base/disk/small_files.ts";
import { changeKeyRecord, withKeys } from "./key_record.ts";
import { formatMasterKey, type MasterKey, MasterKeys, parseMasterKeys } from "./master_keys.ts";
import { decodeText } from "../../base/text.ts";
import type { ObjectMeta } from "../object_store.ts";
import { openObjectKey } from "./object_key.ts";
import { mergeKeys } from "./merge_keys.ts";

/** Returns the reason why no available master key decrypts an object, or undefined. */
export type KeyCheck = (meta: ObjectMeta) => Promise<string | undefined>;

const KEY_BYTES = 32;

export function keyFilePath(dataDir: string): string {
  return `${dataDir}/.encryption-keys`;
}

/**
 * Returns the configured keys, followed by the keys in the file, which older objects may still
 * need. Throws if the file is malformed.
 */
export function openMasterKeys(
  dataDir: string,
  configured: readonly MasterKey[],
  files: Files,
): MasterKeys {
  const keys = mergeKeys(configured, readKeyFile(dataDir, files));
  return new MasterKeys(keys, () => makeKey(dataDir, files));
}

/**
 * Returns a check that unwraps each object's data key. It reads the key file every time, because a
 * running server may generate its key at any moment. SSE-C objects need no master key, and pass.
 */
export function createKeyCheck(
  dataDir: string,
  configured: readonly MasterKey[],
  files: Files,
): KeyCheck {
  return async ({ encryption }) => {
    if (encryption === undefined || encryption.kind === "customer") return undefined;
    try {
      await openObjectKey(encryption, undefined, openMasterKeys(dataDir, configured, files));
      return undefined;
    } catch {
      return describeMissingKey(encryption.keyId);
    }
  };
}

export function describeMissingKey(name: string): string {
  return `it cannot be decrypted, because the master key ${name} is missing, unreadable or ` +
    "different; provide that key in ZS3_ENCRYPTION_KEYS_FILE";
}

/** Returns the keys in a data directory's key file, or none if it has no such file. */
export function readKeyFile(dataDir: string, files: Files): MasterKey[] {
  const path = keyFilePath(dataDir);
  const bytes = readSmallFile(files, path);
  try {
    return bytes === undefined ? [] : parseMasterKeys(decodeText(bytes));
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : cause;
    throw new Error(`the encryption keys in ${path} can't be read: it ${reason}`, { cause });
  }
}

/**
 * Adds keys to a data directory's key file, and never removes one. Throws if the file has a
 * different key with the same name.
 */
export async function addToKeyFile(
  dataDir: string,
  keys: readonly MasterKey[],
  files: Files,
): Promise<void> {
  const old = readKeyFile(dataDir, files);
  const added = keys.filter((key) => !old.some((other) => isDeepStrictEqual(key, other)));
  const clash = added.find((key) => old.some(({ name }) => name === key.name));
  if (clash !== undefined) {
    throw new Error(`${keyFilePath(dataDir)} has a different master key named ${clash.name}`);
  }
  if (added.length > 0) await writeKeyFile(dataDir, [...added, ...old], files);
}

/** Generates a master key, and resolves when it is durable. */
async function makeKey(dataDir: string, files: Files): Promise<MasterKey> {
  const bytes = crypto.getRandomValues(new Uint8Array(KEY_BYTES));
  const key = { name: `made-${new Date().toISOString().slice(0, 10)}`, bytes };
  await writeKeyFile(dataDir, [key], files);
  // The next start records the key if this fails.
  await changeKeyRecord(dataDir, files, (it) => withKeys(it, [key], "generated")).catch(() => {});
  return key;
}

export async function writeKeyFile(
  dataDir: string,
  keys: readonly MasterKey[],
  files: Files,
): Promise<void> {
  const text = keys.map((key) => `${formatMasterKey(key)}\n`).join("");
  await replaceFile(files, keyFilePath(dataDir), text, { isPrivate: true });
}
