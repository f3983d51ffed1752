/** Compares the master keys with those that the data directory has recorded. */

import { diskFiles } from "../../base/disk/files.ts";
import { systemReason } from "../../base/start_error.ts";
import { keyFilePath, readKeyFile } from "../../store/encryption/key_file.ts";
import {
  findAbsent,
  keyRecordPath,
  readKeyRecord,
  type RecordedKey,
  UNKNOWN,
} from "../../store/encryption/key_record.ts";
import type { MasterKey } from "../../store/encryption/master_keys.ts";
import { about, type Finding } from "./finding.ts";

const { note, bad } = about("master keys");

export function examineMasterKeys(dataDir: string, configured: readonly MasterKey[]): Finding[] {
  let path = keyRecordPath(dataDir);
  try {
    const record = readKeyRecord(dataDir, diskFiles);
    path = keyFilePath(dataDir);
    const keys = [...configured, ...readKeyFile(dataDir, diskFiles)];
    return findAbsent(record, keys).map(judgeAbsent);
  } catch (error) {
    // The server's user may be the only one who can read these files.
    const judge = error instanceof Deno.errors.PermissionDenied ? note : bad;
    return [judge(`${path} cannot be read: ${systemReason(error)}`)];
  }
}

/** Only the server knows whether objects need a key, and it may have keys that this shell lacks. */
function judgeAbsent({ name, flags }: RecordedKey): Finding {
  const key = name === UNKNOWN ? "the generated key" : name;
  const owner = flags.includes("remote") ? "another node" : "the server";
  return flags.includes("needed")
    ? bad(`${key} is missing or different, and objects need it: zs3 status has the remedy`)
    : note(`${owner} has had ${key}, which is not set here: zs3 status shows if objects need it`);
}
