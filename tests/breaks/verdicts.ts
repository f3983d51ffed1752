/** Breaks that each make zs3 call something safe, complete or verified without evidence. */

import type { Break } from "./breaks.ts";

export const VERDICTS: readonly Break[] = [
  {
    name: "a node is safe to stop despite obstacles",
    file: "api/admin/node_endpoints.ts",
    change: ["isSafe: obstacles.length === 0", "isSafe: true"],
    caughtBy: [
      "api/admin/node_endpoints.test.ts",
      "safe-to-stop answers an administrator, once the node has joined",
    ],
  },
  {
    name: "a backup that left objects out succeeds",
    file: "cli/commands/backup_command.ts",
    change: ["return report.account.exitCode", "return 0"],
    caughtBy: [
      "copies/setting_up/backup.test.ts",
      "a node's backup keeps the blocks that the node has lost",
    ],
  },
  {
    name: "doctor finds no problems despite a bad finding",
    file: "cli/commands/doctor_command.ts",
    change: ['state === "bad").length', "false).length"],
    caughtBy: ["cli/verdicts.test.ts", "doctor fails if one of its findings is bad"],
  },
  {
    name: "a node is called safe to stop without an answer to that question",
    file: "cli/commands/nodes_command.ts",
    change: ['isSafe === true ? "safe"', 'isSafe !== false ? "safe"'],
    caughtBy: ["cli/verdicts.test.ts", "a node is safe to stop only if the server says so"],
  },
  {
    name: "safe-to-stop succeeds for a node that must keep running",
    file: "cli/commands/nodes_command.ts",
    change: ["isSafe === true ? 0 : 1", "0"],
    caughtBy: ["cli/verdicts.test.ts", "a node is safe to stop only if the server says so"],
  },
  {
    name: "a node can be switched off before its cluster has released it",
    file: "cli/commands/remove_node.ts",
    change: ["if (progress.isComplete)", "if (progress.blocksLeft === 0)"],
    caughtBy: [
      "cli/verdicts.test.ts",
      "a node can be switched off only when its removal is complete",
    ],
  },
  {
    name: "a drain ends one copy short",
    file: "cluster/blocks/node/drain.ts",
    change: ["size < needed", "size < needed - 1"],
    caughtBy: [
      "cluster/blocks/drain_count.test.ts",
      "a drain ends only when every copy is on another node's disk",
    ],
  },
  {
    name: "a drain trusts the indexes of the other nodes",
    file: "cluster/blocks/node/drain.ts",
    change: ["if (mayFinish)", "if (false)"],
    caughtBy: [
      "cluster/blocks/drain_count.test.ts",
      "a drain ends only when every copy is on another node's disk",
    ],
  },
  {
    name: "a drain ends although a disk cannot be read",
    file: "cluster/blocks/node/drain.ts",
    change: ["blocksLeft === 0 && disks.length > 0", "false"],
    caughtBy: [
      "cluster/blocks/drain_count.test.ts",
      "an unreadable disk or a new placement makes the count unknown",
    ],
  },
  {
    name: "a drain stays complete under a new placement",
    file: "cluster/blocks/node/drain.ts",
    change: ["isMember && placement.epoch, ", ""],
    caughtBy: [
      "cluster/blocks/drain_count.test.ts",
      "an unreadable disk or a new placement makes the count unknown",
    ],
  },
  {
    name: "a node is safe to stop without a test of the other disks",
    file: "cluster/blocks/node/stop_check.ts",
    change: ["    auditNodes,", ""],
    caughtBy: [
      "cluster/blocks/stop_check.test.ts",
      "each step of the check can find that a node is not safe to stop",
    ],
  },
  {
    name: "a node is safe to stop with one copy too few",
    file: "cluster/blocks/node/stop_check.ts",
    change: [".length < needed);", ".length < needed - 1);"],
    caughtBy: [
      "cluster/blocks/stop_check.test.ts",
      "each step of the check can find that a node is not safe to stop",
    ],
  },
  {
    name: "a node is safe to stop although the other copies are damaged",
    file: "cluster/blocks/node/stop_check.ts",
    change: ["bad: unsound.size", "bad: 0"],
    caughtBy: [
      "cluster/blocks/stop_check.test.ts",
      "each step of the check can find that a node is not safe to stop",
    ],
  },
  {
    name: "a node is safe to stop although another has failed during the check",
    file: "cluster/blocks/node/stop_check.ts",
    change: ["readSamples,\n    findNodeObstacles,", "readSamples,"],
    caughtBy: [
      "cluster/blocks/stop_check.test.ts",
      "each step of the check can find that a node is not safe to stop",
    ],
  },
  {
    name: "a peer is released before it has drained",
    file: "cluster/peers/node_drain.ts",
    change: ['report?.["blocksLeft"] === 0 && report[', "report?.["],
    caughtBy: [
      "cluster/peers/removal.test.ts",
      "removal: three nodes serve until three new ones have all the data",
    ],
  },
  {
    name: "a released peer with last copies can be switched off",
    file: "cluster/peers/node_drain.ts",
    change: ["isComplete: progress.blocksLeft === 0", "isComplete: true"],
    caughtBy: [
      "cluster/peers/removal.test.ts",
      "removal: last copies need a flag, and are handed over at the next start",
    ],
  },
  {
    name: "a PostgreSQL node with blocks left can be switched off",
    file: "cluster/postgres/node_removal.ts",
    change: [" && progress.blocksLeft === 0", ""],
    caughtBy: [
      "cli/verdicts.test.ts",
      "the removal of a restarted PostgreSQL node is complete only without blocks",
    ],
  },
  {
    name: "a job that could not verify an item has no problems",
    file: "jobs/account.ts",
    change: ['notVerified === 0 ? "no', 'true ? "no'],
    caughtBy: [
      "jobs/account.test.ts",
      "an account says 'no problems' only if every item is verified",
    ],
  },
  {
    name: "a job that left an item out succeeds",
    file: "jobs/account.ts",
    change: ["this.#counts.leftOut + this.#counts.failed === 0", "this.#counts.failed === 0"],
    caughtBy: [
      "jobs/account.test.ts",
      "an account says 'no problems' only if every item is verified",
    ],
  },
  {
    name: "a master key can be removed although an upload needs it",
    file: "jobs/maintenance/retire_key.ts",
    change: ["if (!mayUseKey) continue", "continue"],
    caughtBy: [
      "jobs/maintenance/retire_key.test.ts",
      "a master key stays in use while anything that may need it is left",
    ],
  },
  {
    name: "a master key can be removed although a version was not moved",
    file: "jobs/maintenance/retire_key.ts",
    change: ["leave(report, describeObject(version.object), error)", "{}"],
    caughtBy: [
      "jobs/maintenance/retire_key.test.ts",
      "a master key stays in use while anything that may need it is left",
    ],
  },
  {
    name: "a master key can be removed although a disk is missing",
    file: "jobs/maintenance/retire_key.ts",
    change: ['leave(report, name, "its directory is missing")', ""],
    caughtBy: [
      "jobs/maintenance/retire_key.test.ts",
      "a master key stays in use while anything that may need it is left",
    ],
  },
  {
    name: "a master key can be removed although a node may still use it",
    file: "jobs/maintenance/retire_key.ts",
    change: ["leave(report, address, reason)", ""],
    caughtBy: [
      "jobs/maintenance/retire_key.test.ts",
      "a master key stays in use while anything that may need it is left",
    ],
  },
  {
    name: "a mirror is complete before its first copy has finished",
    file: "copies/replication/mirror/mirror_past.ts",
    change: ["!listIncomplete(path).includes(name)", "true"],
    caughtBy: [
      "copies/setting_up/replication_mirror.test.ts",
      "a restore fails if the first copy to the mirror has not finished",
    ],
  },
  {
    name: "a restore is complete without a check of the manifest",
    file: "copies/restore/sources/completeness.ts",
    change: ["await checkManifest(request, copy, chosen, account);", ""],
    caughtBy: [
      "copies/restoring/replication_manifest.test.ts",
      "a history of release 0.4.0 must agree with the manifest",
    ],
  },
  {
    name: "an unfinished import is served as complete",
    file: "server/deployments/unfinished_imports.ts",
    change: [
      "!config.acceptsIncompleteImport) {\n    throw new StartError(\n      `${state}: run",
      "false) {\n    throw new StartError(\n      `${state}: run",
    ],
    caughtBy: [
      "copies/import/unfinished_import.test.ts",
      "a server starts after its interrupted restore has been accepted once",
    ],
  },
  {
    name: "the previous secret is called needless too early",
    file: "server/renew_secrets.ts",
    change: ["remaining.length === 0", "true"],
    caughtBy: [
      "cli/verdicts.test.ts",
      "the previous secret is not called needless while the users cannot be decrypted",
    ],
  },
  {
    name: "a lifecycle run succeeds despite a failed deletion",
    file: "jobs/lifecycle.ts",
    change: ["throw run.firstError", ""],
    caughtBy: ["jobs/lifecycle.test.ts", "a failed deletion blocks no other key"],
  },
  {
    name: "a drain ends although the node has the last copy of a master key",
    file: "cluster/blocks/node/drain.ts",
    change: ["left === 0 && waitsFor.length > 0", "false"],
    caughtBy: ["cluster/blocks/drain_count.test.ts", "a drain does not end while an object needs"],
  },
  {
    name: "a file counts as verified by its first chunk",
    file: "copies/replication/format/history_folder.ts",
    change: [
      "{ key, size } of this.#chunksOf(version)",
      "{ key, size } of this.#chunksOf(version).slice(0, 1)",
    ],
    caughtBy: [
      "copies/setting_up/encrypted_copy.test.ts",
      "verify notices the loss of a file's last chunk",
    ],
  },
  {
    name: "an upload counts as erased although its deletion was refused",
    file: "copies/replication/erase/erase_uploads.ts",
    change: ["upload)) return false;", "upload)) return true;"],
    caughtBy: ["copies/setting_up/history_order.test.ts", "an interrupted upload is erased only"],
  },
  {
    name: "an upload counts as erased although the target retains its versions",
    file: "copies/replication/erase/erase_uploads.ts",
    change: [".isPreserved) return false;", ".isPreserved) continue;"],
    caughtBy: ["copies/setting_up/history_order.test.ts", "an interrupted upload is erased only"],
  },
  {
    name: "a removal succeeds although the node stopped while it waited",
    file: "cli/commands/remove_node.ts",
    change: ["waitsFor = progress.waitsFor;", ""],
    caughtBy: ["cli/verdicts.test.ts", "a removal fails if the node stops"],
  },
  {
    name: "an erasure succeeds although a full target keeps replaced content",
    file: "copies/replication/verify/erase_full.ts",
    change: ["copied && copied.id !== stateIdOf(present.info)", "false"],
    caughtBy: ["copies/providers/full_erase.test.ts", "erase fails while a full encrypted copy"],
  },
  {
    name: "a resumed upload accepts chunks of other content",
    file: "copies/replication/format/send_chunks.ts",
    change: ["count === earlier.count && digest !== earlier.digest", "false"],
    caughtBy: ["copies/setting_up/send_chunks.test.ts", "chunks are resumed only if"],
  },
  {
    name: "a restore succeeds although its manifest is gone",
    file: "copies/restore/sources/completeness.ts",
    change: ["mayHaveExpired || !reader.isComplete", "true"],
    caughtBy: [
      "copies/checking/copy_verdict.test.ts",
      "a lost manifest fails the restore and verify: plain",
    ],
  },
  {
    name: "verify passes although the manifest is gone",
    file: "copies/replication/verify/verify_manifest.ts",
    change: ['[{ key: KEY, kind: "missing", reason: LOST }]', "[]"],
    caughtBy: [
      "copies/checking/copy_verdict.test.ts",
      "a lost manifest fails the restore and verify: plain",
    ],
  },
  {
    name: "a restore ignores a manifest that no state names",
    file: "copies/restore/sources/completeness.ts",
    change: ["stored.concat(named ?? [])", "[].concat(named ?? [])"],
    caughtBy: [
      "copies/checking/copy_verdict.test.ts",
      "a manifest counts although no state names it: plain",
    ],
  },
  {
    name: "a restore ignores the losses since the manifest",
    file: "copies/restore/sources/completeness.ts",
    change: ["await checkLaterChanges(request, copy.sinceMs, account);", ""],
    caughtBy: [
      "copies/checking/copy_verdict.test.ts",
      "the past reveals the loss of a file that no manifest lists: plain",
    ],
  },
  {
    name: "a restore is complete although later states are lost",
    file: "copies/restore/sources/lost_states.ts",
    change: ["losses.length + later.length === 0", "true"],
    caughtBy: [
      "copies/checking/copy_verdict.test.ts",
      "a restore fails if the manifests have outlived",
    ],
  },
  {
    name: "a restore accepts the history of an erased file",
    file: "copies/replication/past/copy_reader.ts",
    change: ["throw new Error(REAPPEARED);", ""],
    caughtBy: [
      "copies/checking/copy_verdict.test.ts",
      "the history of an erased file is not accepted",
    ],
  },
  {
    name: "verify accepts the history of an erased file",
    file: "copies/replication/verify/verify_batch.ts",
    change: ["Boolean(isEncrypted(destination) && target.keepMs)", "false"],
    caughtBy: [
      "copies/checking/copy_verdict.test.ts",
      "the history of an erased file is not accepted",
    ],
  },
  {
    name: "a file that the manifest lacks counts as verified",
    file: "copies/replication/format/manifest_expectations.ts",
    change: ["this.#strays.add(key)", ""],
    caughtBy: [
      "copies/checking/copy_verdict.test.ts",
      "the history of an erased file is not accepted",
    ],
  },
  {
    name: "another file's chunk passes as authentic",
    file: "copies/replication/format/history_folder.ts",
    change: ["chunkDigests[index] !== chunkDigestOf(bytes)", "false"],
    caughtBy: ["copies/checking/copy_verdict.test.ts", "the download of a past file never returns"],
  },
  {
    name: "a server on an unfinished mirror has no problems",
    file: "server/deployments/standalone.ts",
    change: ["listIncompleteProblems(dataDir)", "[]"],
    caughtBy: ["copies/checking/copy_verdict.test.ts", "a server on an unfinished mirror reports"],
  },
  {
    name: "a removal is accepted without room on the other nodes",
    file: "cluster/members/removal.ts",
    change: ["if (needed <= room) return undefined;", "return;"],
    caughtBy: ["cluster/members/removal_room.test.ts", "a removal is refused"],
  },
  {
    name: "a backup reuses the copy of an object with another ETag",
    file: "standalone/maintenance/previous_backup.ts",
    change: ["known?.etag !== row.etag) return undefined", "known === undefined) return undefined"],
    caughtBy: [
      "copies/setting_up/reused_copies.test.ts",
      "replaced by one of the same size and time",
    ],
  },
  {
    name: "a backup reuses a copy whose size or time has changed",
    file: "standalone/maintenance/previous_backup.ts",
    change: [" || !describesFile(recorded, found.stat)", ""],
    caughtBy: ["copies/setting_up/reused_copies.test.ts", "its truncated copy of an object"],
  },
  {
    name: "a backup reuses the copy of an earlier upload with the same ETag",
    file: "standalone/maintenance/previous_backup.ts",
    change: ["known.modified === row.modified ? known : row", "known"],
    caughtBy: ["copies/setting_up/reused_copies.test.ts", "for a current upload"],
  },
  {
    name: "a backup reuses a copy that it has found damaged",
    file: "standalone/maintenance/previous_backup.ts",
    change: ["if (this.#isWorseInPrevious(objectInfo(row, null))) return undefined;", ""],
    caughtBy: [
      "jobs/maintenance/accounts.test.ts",
      "a backup keeps the good copy of a damaged object",
    ],
  },
  {
    name: "a backup reuses a copy although the file has a new change time",
    file: "standalone/maintenance/previous_backup.ts",
    change: ["known.ctime === ctimeMs && ", ""],
    caughtBy: [
      "jobs/maintenance/accounts.test.ts",
      "a backup keeps the good copy of a damaged object",
    ],
  },
  {
    name: "a backup takes every copy on the same disk for a hard link",
    file: "standalone/maintenance/previous_backup.ts",
    change: [" && ino !== null && copy.ino === ino", ""],
    caughtBy: [
      "jobs/maintenance/accounts.test.ts",
      "a backup keeps the good copy of a damaged object",
    ],
  },
  {
    name: "a backup reuses a copy without reporting the file's known damage",
    file: "standalone/maintenance/previous_backup.ts",
    change: [" && !this.#context.damaged.has(objectInfo(row, null))", ""],
    caughtBy: ["copies/setting_up/reused_copies.test.ts", "reports known damage"],
  },
  {
    name: "a backup reuses the copy of a changed file that has no hash",
    file: "standalone/maintenance/object_backup.ts",
    change: ["!isUnproved && ", ""],
    caughtBy: ["copies/setting_up/reused_copies.test.ts", "an edit of an unhashed file"],
  },
  {
    name: "a backup trusts a change time from the second in which it read the file",
    file: "standalone/maintenance/object_backup.ts",
    change: ["ctimeToRecord(stat, readMs)", "stat.ctimeMs"],
    caughtBy: ["copies/setting_up/reused_copies.test.ts", "an edit from the second"],
  },
  {
    name: "a backup records a doubtful file as equal to its copy",
    file: "standalone/maintenance/object_backup.ts",
    change: ['match === "same" && isSettled ?', "isSettled ?"],
    caughtBy: ["copies/setting_up/reused_copies.test.ts", "both states of a doubtful file"],
  },
  {
    name: "a backup reuses the copy of a version with another ETag",
    file: "standalone/maintenance/previous_backup.ts",
    change: ["known?.etag !== row.etag || known.modified", "known?.modified"],
    caughtBy: ["copies/setting_up/reused_copies.test.ts", "size and time of an earlier object"],
  },
  {
    name: "a backup reuses the copy of an earlier version with the same ETag",
    file: "standalone/maintenance/previous_backup.ts",
    change: [" || known.modified !== row.modified", ""],
    caughtBy: ["copies/setting_up/reused_copies.test.ts", "for a noncurrent upload"],
  },
  {
    name: "a backup reuses a version's copy whose size has changed",
    file: "standalone/maintenance/previous_backup.ts",
    change: ["found?.stat.size === row.size && found.stat", "found?.stat"],
    caughtBy: [
      "copies/setting_up/reused_copies.test.ts",
      "its truncated copy of a noncurrent version",
    ],
  },
  {
    name: "a backup reuses a version's copy whose time has changed",
    file: "standalone/maintenance/previous_backup.ts",
    change: [" && found.stat.mtimeMs === known.mtime", ""],
    caughtBy: [
      "copies/setting_up/reused_copies.test.ts",
      "its edited copy of a noncurrent version",
    ],
  },
  {
    name: "a backup reuses a version's copy that it has found damaged",
    file: "standalone/maintenance/previous_backup.ts",
    change: [" || this.#isWorseInPrevious(info)", ""],
    caughtBy: ["copies/setting_up/reused_copies.test.ts", "version that it has found damaged"],
  },
  {
    name: "an undo counts as complete although objects were destroyed while it ran",
    file: "copies/replication/targets/holds.ts",
    change: ["(this.#replacedMs.get(bucket) ?? -Infinity) > startedMs", "false"],
    caughtBy: ["copies/checking/undone_status.test.ts", "new damage ends the claim"],
  },
];
