/** Breaks of the retired keys of an encrypted copy, and of its recovery script. */

import type { Break } from "./breaks.ts";

export const RECOVERY: readonly Break[] = [
  {
    name: "a copy drops a retired master key",
    file: "copies/replication/format/saved_keys.ts",
    change: ["await readSavedKeys(root)", "[]"],
    caughtBy: ["copies/setting_up/encrypted_copy.test.ts", "keeps a configured master key"],
  },
  {
    name: "a master key displaces a retired one with the same name",
    file: "store/encryption/merge_keys.ts",
    change: ["fingerprintOf(it) === fingerprintOf(key)", "true"],
    caughtBy: ["copies/setting_up/encrypted_copy.test.ts", "keeps a configured master key"],
  },
  {
    name: "a retired recovery key is not listed",
    file: "copies/replication/targets/server_target_store.ts",
    change: ["...present, ...await listFormerTargets(this.#store)", "...present"],
    caughtBy: ["copies/setting_up/former_keys.test.ts", "a target changes only after"],
  },
  {
    name: "a new secret makes a retired recovery key unreadable",
    file: "copies/replication/targets/server_target_store.ts",
    change: ["this.#store, list, edit", "this.#store, SERVER_TARGETS_KEY, edit"],
    caughtBy: ["copies/setting_up/former_keys.test.ts", "a new secret"],
  },
  {
    name: "the recovery script succeeds despite a failure",
    file: "../scripts/recover_encrypted_copy.py",
    change: ["1 if FAILURES else 0", "0"],
    caughtBy: ["copies/setting_up/encrypted_format.test.ts", "the frozen copy"],
  },
  {
    name: "the recovery script leaves a damaged file",
    file: "../scripts/recover_encrypted_copy.py",
    change: ["path.unlink()", "pass"],
    caughtBy: ["copies/setting_up/encrypted_format.test.ts", "the frozen copy"],
  },
  {
    name: "the recovery script ignores a lost manifest",
    file: "../scripts/recover_encrypted_copy.py",
    change: ['fail(f"{name}: its manifest', 'warn(f"{name}: its manifest'],
    caughtBy: [
      "copies/checking/copy_verdict.test.ts",
      "a lost manifest fails the restore and verify: encrypted",
    ],
  },
  {
    name: "the recovery script ignores a lost file",
    file: "../scripts/recover_encrypted_copy.py",
    change: ["sorted(missing)", "[]"],
    caughtBy: ["copies/checking/copy_verdict.test.ts", "no manifest lists: encrypted"],
  },
  {
    name: "the recovery script accepts the history of an erased file",
    file: "../scripts/recover_encrypted_copy.py",
    change: ['has_reappeared(history, version["info"], past)', "False"],
    caughtBy: ["copies/checking/copy_verdict.test.ts", "the history of an erased file"],
  },
];
