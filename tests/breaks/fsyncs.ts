/** Breaks that each leave out one fsync. */

import type { Break } from "./breaks.ts";

export const FSYNCS: readonly Break[] = [
  {
    name: "a file system without fsync is accepted",
    file: "base/disk/catalog_support.ts",
    change: [".sync()", ""],
    caughtBy: [
      "base/disk/catalog_support.test.ts",
      "a share without F_FULLFSYNC is named, and the probe leaves nothing behind",
    ],
  },
  {
    name: "a disk's thread does not sync a copy",
    file: "base/disk/disk_program.ts",
    change: [".then(() => system.fsync(to))", ""],
    caughtBy: [
      "faults/durability/state_files.test.ts",
      "a disk's thread syncs a file as a part of copying it",
    ],
  },
  {
    name: "syncing a path does nothing",
    file: "base/disk/files.ts",
    change: ["callsFor(path).fsync(path)", "Promise.resolve()"],
    caughtBy: ["faults/durability/state_files.test.ts", "a small state file is durable"],
  },
  {
    name: "syncing an open file does nothing",
    file: "base/disk/files.ts",
    change: ["this.#file.syncData()", "Promise.resolve()"],
    caughtBy: ["faults/durability/state_files.test.ts", "a small state file is durable"],
  },
  {
    name: "a shared fsync of a folder does nothing",
    file: "base/disk/folder_syncs.ts",
    change: ["await this.#files.sync(path);", ""],
    caughtBy: ["faults/durability/state_files.test.ts", "a record of a mirror's past is durable"],
  },
  {
    name: "a change of a folder relies on an fsync that began earlier",
    file: "base/disk/folder_syncs.ts",
    change: ["return sync.next ??=", "return sync.running ??"],
    caughtBy: [
      "faults/durability/state_files.test.ts",
      "a folder that changes during its fsync is synced again",
    ],
  },
  {
    name: "a commit is not synced",
    file: "base/disk/group_commit.ts",
    change: ["await this.#log.sync();", ""],
    caughtBy: ["faults/durability/file_store.test.ts", "a new catalog and each commit are durable"],
  },
  {
    name: "the log that follows an exclusive connection has no durable name",
    file: "base/disk/group_commit.ts",
    change: ["await this.#options.files.sync(dirname(this.#options.path));", ";"],
    caughtBy: [
      "faults/full_boot.test.ts",
      "an exclusive connection hides failed changes, and is replaced durably",
    ],
  },
  {
    name: "the ballast replaces a log before it is synced",
    file: "base/disk/ballast.ts",
    change: ["file.syncSync();", ""],
    caughtBy: [
      "base/disk/ballast.test.ts",
      "the ballast replaces a log only when it durably holds the log's bytes",
    ],
  },
  {
    name: "a checkpoint stays in the cache of a drive on macOS",
    file: "base/disk/group_commit.ts",
    change: ["PRAGMA fullfsync = ON; PRAGMA checkpoint_fullfsync = ON", ""],
    caughtBy: [
      "base/disk/group_commit.test.ts",
      "strict durability asks macOS to flush the drive's cache at checkpoints",
    ],
  },
  {
    name: "a checkpoint of the records is not synced",
    file: "base/disk/group_commit.ts",
    change: ["synchronous = ${isStrict", "synchronous = ${false"],
    caughtBy: [
      "faults/durability/node.test.ts",
      "SQLite syncs the checkpoints of the records, the index of blocks and the ledger",
    ],
  },
  {
    name: "a read-only folder disables all fsyncs",
    file: "base/disk/read_only_files.ts",
    change: ["files.sync(path)", "Promise.resolve()"],
    caughtBy: [
      "faults/durability/state_files.test.ts",
      "a file beside a read-only folder is durable",
    ],
  },
  {
    name: "a state file is not synced",
    file: "base/disk/small_files.ts",
    change: ["file.sync()", "Promise.resolve()"],
    caughtBy: ["faults/durability/state_files.test.ts", "a small state file is durable"],
  },
  {
    name: "the name of a state file is not synced",
    file: "base/disk/small_files.ts",
    change: ["await files.sync(dirname(to));", ""],
    caughtBy: ["faults/durability/state_files.test.ts", "a small state file is durable"],
  },
  {
    name: "the system call for a path is left out",
    file: "base/disk/system_calls.ts",
    change: ["file.sync()", "Promise.resolve()"],
    caughtBy: ["faults/durability/state_files.test.ts", "a small state file is durable"],
  },
  {
    name: "a synchronous copy is not synced",
    file: "base/disk/system_calls.ts",
    change: ["file.syncDataSync();", ""],
    caughtBy: [
      "faults/durability/state_files.test.ts",
      "the losing side of a conflict is durable once the returned paths are synced",
    ],
  },
  {
    name: "the mark of a backup is not synced",
    file: "cli/commands/backup_directory.ts",
    change: ["await diskFiles.sync(target);", ""],
    caughtBy: ["faults/durability/backup.test.ts", "a single server's backup is durable"],
  },
  {
    name: "the name of a backup is not synced",
    file: "cli/commands/backup_directory.ts",
    change: ["await diskFiles.sync(dirname(path));", ""],
    caughtBy: ["faults/durability/backup.test.ts", "a single server's backup is durable"],
  },
  {
    name: "doctor times writes without an fsync",
    file: "cli/doctor/sync_speed.ts",
    change: ["file.syncDataSync();", ""],
    caughtBy: [
      "faults/durability/state_files.test.ts",
      "each time that doctor measures is that of an fsync",
    ],
  },
  {
    name: "the folders of an extra disk are not synced",
    file: "cluster/blocks/disks/block_dir.ts",
    change: [".map(files.sync)", ""],
    caughtBy: [
      "faults/durability/node.test.ts",
      "the folders of an extra disk are durable before it takes blocks",
    ],
  },
  {
    name: "the name of a block is not synced",
    file: "cluster/blocks/disks/block_files.ts",
    change: ["await this.#folderSyncs.sync(this.#folder(folder))", ""],
    caughtBy: ["faults/durability/node.test.ts", "a node's records and blocks are durable"],
  },
  {
    name: "a new folder of blocks is not synced",
    file: "cluster/blocks/disks/block_files.ts",
    change: ["await this.#folderSyncs.sync(this.#root)", ""],
    caughtBy: ["faults/durability/node.test.ts", "a node's records and blocks are durable"],
  },
  {
    name: "a checkpoint of the index of blocks is not synced",
    file: "cluster/blocks/disks/block_index.ts",
    change: ["synchronous = ${synchronous}", "synchronous = OFF"],
    caughtBy: [
      "faults/durability/node.test.ts",
      "SQLite syncs the checkpoints of the records, the index of blocks and the ledger",
    ],
  },
  {
    name: "the marker of a disk is not synced",
    file: "cluster/blocks/disks/disk_list.ts",
    change: ["`), true)", "`), false)"],
    caughtBy: ["faults/durability/node.test.ts", "the marker of a disk is durable"],
  },
  {
    name: "the name of a disk's marker is not synced",
    file: "cluster/blocks/disks/disk_list.ts",
    change: ["await files.sync(path);", ""],
    caughtBy: ["faults/durability/node.test.ts", "the marker of a disk is durable"],
  },
  {
    name: "a block is not synced",
    file: "cluster/blocks/disks/queued_files.ts",
    change: ["if (isSynced) await file.sync();", ""],
    caughtBy: ["faults/durability/node.test.ts", "a node's records and blocks are durable"],
  },
  {
    name: "the copy of a damaged block is not synced",
    file: "cluster/blocks/disks/queued_files.ts",
    change: ["this.#files.copySync(", "Deno.copyFileSync("],
    caughtBy: [
      "faults/durability/node.test.ts",
      "a damaged block is copied aside before it is dropped",
    ],
  },
  {
    name: "the mark of buffered leases is not synced",
    file: "cluster/blocks/ledger/ledger.ts",
    change: ["synchronous = FULL", "synchronous = NORMAL"],
    caughtBy: [
      "faults/durability/node.test.ts",
      "the ledger commits its mark of buffered leases with an fsync",
    ],
  },
  {
    name: "a checkpoint of a new ledger is not synced",
    file: "cluster/blocks/ledger/ledger.ts",
    change: ["synchronous = NORMAL;", "synchronous = OFF;"],
    caughtBy: [
      "faults/durability/node.test.ts",
      "SQLite syncs the checkpoints of the records, the index of blocks and the ledger",
    ],
  },
  {
    name: "a checkpoint of a marked ledger is not synced",
    file: "cluster/blocks/ledger/ledger.ts",
    change: ['synchronous = NORMAL"', 'synchronous = OFF"'],
    caughtBy: [
      "faults/durability/node.test.ts",
      "SQLite syncs the checkpoints of the records, the index of blocks and the ledger",
    ],
  },
  {
    name: "the folders of a node's backup are not synced",
    file: "cluster/peers/maintenance/content_backup.ts",
    change: ["files.sync(path)", "{}"],
    caughtBy: ["faults/durability/backup.test.ts", "a node's backup is durable"],
  },
  {
    name: "the names of a node's databases are not synced",
    file: "cluster/peers/records/disk_content.ts",
    change: ["files.sync(each)", "{}"],
    caughtBy: ["faults/durability/node.test.ts", "a node's records and blocks are durable"],
  },
  {
    name: "PostgreSQL may acknowledge a commit without an fsync",
    file: "cluster/postgres/index/session.ts",
    change: ["THEN 'on' ELSE", "THEN 'off' ELSE"],
    caughtBy: [
      "cluster/postgres/postgres_setup.test.ts",
      "the defaults of a database do not weaken or break anything",
    ],
  },
  {
    name: "the content that a restore replaces is not synced",
    file: "copies/import/replaced_objects.ts",
    change: [".map(diskFiles.sync)", ""],
    caughtBy: [
      "faults/durability/file_store.test.ts",
      "content that a repair or a restore sets aside is durable",
    ],
  },
  {
    name: "a file that a backup writes is not synced",
    file: "jobs/maintenance/backup_files.ts",
    change: ["await target.sync();\n    this", "this"],
    caughtBy: [
      "faults/durability/backup.test.ts",
      "an object that a backup takes from the journal is durable",
    ],
  },
  {
    name: "a file that a backup copies is not synced",
    file: "jobs/maintenance/backup_files.ts",
    change: ["await target.sync();\n      return", "return"],
    caughtBy: ["faults/durability/backup.test.ts", "a single server's backup is durable"],
  },
  {
    name: "a reflink in a backup is not synced",
    file: "jobs/maintenance/backup_files.ts",
    change: ["await this.#files.sync(to)", "{}"],
    caughtBy: ["faults/durability/backup.test.ts", "a reflink in a backup is durable"],
  },
  {
    name: "the removal of a mirror's complete time is not synced",
    file: "base/disk/state_file.ts",
    change: ["this.#files.sync(dirname(this.path))", ""],
    caughtBy: [
      "faults/durability/state_files.test.ts",
      "the time at which a mirror was complete is durable",
    ],
  },
  {
    name: "the mark of an incomplete mirror is not synced",
    file: "base/disk/state_file.ts",
    change: ["this.#files.sync(dirname(this.path))", ""],
    caughtBy: [
      "faults/durability/state_files.test.ts",
      "the mark of an incomplete mirror is durable",
    ],
  },
  {
    name: "a new mirror is probed without an fsync",
    file: "copies/replication/mirror/mirror_directory.ts",
    change: ["await diskFiles.sync(path)", ""],
    caughtBy: [
      "faults/durability/state_files.test.ts",
      "the probe of a new mirror reaches its disk",
    ],
  },
  {
    name: "an open mirror is probed without an fsync",
    file: "copies/replication/mirror/mirror_directory.ts",
    change: ["await diskFiles.sync(`${path}/.index`)", ""],
    caughtBy: [
      "copies/setting_up/mirror_directory.test.ts",
      "a mirror is probed while it opens and closes, but not while it is idle",
    ],
  },
  {
    name: "the end of a mirror is not synced",
    file: "base/disk/state_file.ts",
    change: ["this.#files.sync(dirname(this.path))", ""],
    caughtBy: [
      "faults/durability/state_files.test.ts",
      "the creation and the end of a mirror are durable",
    ],
  },
  {
    name: "a new mirror is not synced",
    file: "copies/replication/mirror/mirror_identity.ts",
    change: ["await diskFiles.sync(folder)", ""],
    caughtBy: [
      "faults/durability/state_files.test.ts",
      "the creation and the end of a mirror are durable",
    ],
  },
  {
    name: "a link in a mirror's past is not synced",
    file: "copies/replication/mirror/mirror_past.ts",
    change: ["files.sync(temp)", "undefined"],
    caughtBy: ["faults/durability/file_store.test.ts", "a link in a mirror's past is durable"],
  },
  {
    name: "a mirror's past links a file that the journal has not synced",
    file: "copies/replication/mirror/mirror_past.ts",
    change: [" && tree?.isSettled(info)", ""],
    caughtBy: ["faults/durability/file_store.test.ts", "a small object in a mirror's past"],
  },
  {
    name: "the name of a settled file in a mirror's past is not synced",
    file: "copies/replication/mirror/mirror_past.ts",
    change: ["await this.#syncName(path);\n    return true;", "return true;"],
    caughtBy: ["faults/durability/file_store.test.ts", "a small object in a mirror's past"],
  },
  {
    name: "a file of a mirror's past is not synced",
    file: "copies/replication/mirror/mirror_past.ts",
    change: ["await file.sync();", ""],
    caughtBy: ["faults/durability/state_files.test.ts", "a record of a mirror's past is durable"],
  },
  {
    name: "a name in a mirror's past is not synced",
    file: "copies/replication/mirror/mirror_past.ts",
    change: ["await this.#folderSyncs.sync(parentOf(path));", ""],
    caughtBy: ["faults/durability/state_files.test.ts", "a record of a mirror's past is durable"],
  },
  {
    name: "a folder of a mirror's past is not synced",
    file: "copies/replication/mirror/mirror_past.ts",
    change: ["PRIVATE_FOLDER);\n    await this.#syncName(path);", "PRIVATE_FOLDER);"],
    caughtBy: ["faults/durability/state_files.test.ts", "a record of a mirror's past is durable"],
  },
  {
    name: "a mirror's receipt is not synced",
    file: "copies/replication/mirror/mirror_receipt.ts",
    change: ["await syncSystemRecord(store, dataDir, this.#key);", ""],
    caughtBy: [
      "faults/durability/state_files.test.ts",
      "a mirror's receipt is durable even with relaxed durability",
    ],
  },
  {
    name: "the record of a copy's owner is not synced",
    file: "copies/replication/server/history_site.ts",
    change: ["if (mirroring) await syncSystemRecord(", "void ("],
    caughtBy: [
      "faults/durability/owner_token.test.ts",
      "a token is durable on the server before its copy gets it",
    ],
  },
  {
    name: "a system record is never synced",
    file: "jobs/system_record.ts",
    change: ["await diskFiles.sync(each)", "{}"],
    caughtBy: [
      "faults/durability/state_files.test.ts",
      "a mirror's receipt is durable even with relaxed durability",
    ],
  },
  {
    name: "the mark of a folder that is being restored is not synced",
    file: "copies/restore/served_folders.ts",
    change: ["await diskFiles.sync(path);", ""],
    caughtBy: [
      "faults/durability/state_files.test.ts",
      "the mark of a folder that is being restored is durable",
    ],
  },
  {
    name: "the records of a node's backup are not synced",
    file: "server/deployments/node_maintenance.ts",
    change: ["await diskFiles.sync(file)", ""],
    caughtBy: ["faults/durability/backup.test.ts", "a node's backup is durable"],
  },
  {
    name: "the marker of a data directory is not synced",
    file: "server/deployments/required_data_dir.ts",
    change: ["await diskFiles.sync(resolveAbsolute(path))", ""],
    caughtBy: [
      "faults/durability/state_files.test.ts",
      "the marker of a data directory is durable",
    ],
  },
  {
    name: "the catalog of a backup is not synced",
    file: "server/deployments/standalone_maintenance.ts",
    change: ["await diskFiles.sync(path);", ""],
    caughtBy: ["faults/durability/backup.test.ts", "a single server's backup is durable"],
  },
  {
    name: "the master key of a backup is not synced",
    file: "server/deployments/standalone_maintenance.ts",
    change: ["await diskFiles.sync(keyFilePath(to));", ""],
    caughtBy: ["faults/durability/backup.test.ts", "a single server's backup is durable"],
  },
  {
    name: "the sums of a backup are not synced",
    file: "server/deployments/standalone_maintenance.ts",
    change: ["await diskFiles.sync(sumsPath(dataDir));", ""],
    caughtBy: ["faults/durability/backup.test.ts", "a single server's backup is durable"],
  },
  {
    name: "the end of an import is not synced",
    file: "base/disk/state_file.ts",
    change: ["this.#files.sync(dirname(this.path))", ""],
    caughtBy: [
      "faults/durability/state_files.test.ts",
      "the list of unfinished imports is durable",
    ],
  },
  {
    name: "a restored file is not synced",
    file: "server/recovery/plain_files.ts",
    change: ["await file.sync();", ""],
    caughtBy: ["faults/durability/state_files.test.ts", "a restored plain file is durable"],
  },
  {
    name: "the name of a restored file is not synced",
    file: "server/recovery/plain_files.ts",
    change: ["await folderSyncs.sync(dirname(path));", ""],
    caughtBy: ["faults/durability/state_files.test.ts", "a restored plain file is durable"],
  },
  {
    name: "the folders of a restored file are not synced",
    file: "server/recovery/plain_files.ts",
    change: ["await folderSyncs.sync(dirname(path)).catch(unlessDenied)", ""],
    caughtBy: ["faults/durability/state_files.test.ts", "a restored plain file is durable"],
  },
  {
    name: "the name of a new catalog is not synced",
    file: "standalone/file_store.ts",
    change: ["await files.sync(folder)", ""],
    caughtBy: ["faults/durability/file_store.test.ts", "a new catalog and each commit are durable"],
  },
  {
    name: "a restored link is not synced",
    file: "standalone/files/restored_folders.ts",
    change: ["await files.sync(path)", ""],
    caughtBy: ["faults/durability/state_files.test.ts", "a restored link is durable"],
  },
  {
    name: "a temporary file is not synced",
    file: "standalone/files/temp_files.ts",
    change: ["this.#options.files.sync(path), ", ""],
    caughtBy: [
      "faults/durability/file_store.test.ts",
      "a temporary file is durable before it becomes an object",
    ],
  },
  {
    name: "the name of a temporary file is not synced",
    file: "standalone/files/temp_files.ts",
    change: [", this.syncFolder(name)", ""],
    caughtBy: [
      "faults/durability/file_store.test.ts",
      "a temporary file is durable before it becomes an object",
    ],
  },
  {
    name: "the temporary directory is never synced",
    file: "standalone/files/temp_files.ts",
    change: ["await this.#folderSyncs.sync(parentOf(this.path(name)));", ""],
    caughtBy: ["faults/durability/file_store.test.ts", "a part is durable when it is acknowledged"],
  },
  {
    name: "a file that crosses file systems is not synced",
    file: "standalone/files/tree_writer.ts",
    change: ["files.copySync(", "Deno.copyFileSync("],
    caughtBy: [
      "faults/durability/file_store.test.ts",
      "a file that is copied across file systems is durable before its rename",
    ],
  },
  {
    name: "a promoted version is not synced",
    file: "standalone/files/version_files.ts",
    change: ["this.#isStrict, async (path) => {\n      if", "false, async (path) => {\n      if"],
    caughtBy: [
      "faults/durability/file_store.test.ts",
      "a temporary file is durable before it becomes an object",
    ],
  },
  {
    name: "a noncurrent version is not synced",
    file: "standalone/files/version_files.ts",
    change: ["this.#files.sync(name),", ""],
    caughtBy: [
      "faults/durability/file_store.test.ts",
      "a version is durable although a crash left its",
    ],
  },
  {
    name: "the copy of a noncurrent version is named before it is synced",
    file: "standalone/files/version_files.ts",
    change: ["await this.#files.sync(copy);", ";"],
    caughtBy: [
      "faults/durability/file_store.test.ts",
      "a noncurrent version is durable when its successor is acknowledged",
    ],
  },
  {
    name: "the name of a noncurrent version is not synced",
    file: "standalone/files/version_files.ts",
    change: ["await this.#tree.folderSyncs.sync(folder)", ""],
    caughtBy: [
      "faults/durability/file_store.test.ts",
      "a noncurrent version is durable when its successor is acknowledged",
    ],
  },
  {
    name: "a deep folder is pruned before it is synced",
    file: "standalone/journal/emptied_folders.ts",
    change: ["await tree.folderSyncs.sync(tree.absolute(bucket, path));", ""],
    caughtBy: [
      "faults/durability/file_store.test.ts",
      "the removal of a deep key is durable before its folders are pruned",
    ],
  },
  {
    name: "the file thread does not sync",
    file: "standalone/journal/file_thread.ts",
    change: ["system.fsync(path)", "Promise.resolve()"],
    caughtBy: [
      "standalone/file_steps.test.ts",
      "the file thread writes a burst, and a file that it cannot sync is written again",
    ],
  },
  {
    name: "the journal does not sync one file on request",
    file: "standalone/journal/journal.ts",
    change: ["await this.#settler.syncWritten(entry);", ""],
    caughtBy: [
      "faults/durability/file_store.test.ts",
      "a file that the journal cannot sync does not become a noncurrent version",
    ],
  },
  {
    name: "the upload that loses a conflict is not synced",
    file: "standalone/journal/replaced_content.ts",
    change: ["files.copySync(unfinished", "Deno.copyFileSync(unfinished"],
    caughtBy: [
      "faults/durability/state_files.test.ts",
      "the losing side of a conflict is durable once the returned paths are synced",
    ],
  },
  {
    name: "the file that loses a conflict is not synced",
    file: "standalone/journal/replaced_content.ts",
    change: ["files.copySync(source", "Deno.copyFileSync(source"],
    caughtBy: [
      "faults/durability/state_files.test.ts",
      "the losing side of a conflict is durable once the returned paths are synced",
    ],
  },
  {
    name: "the journal does not sync a file",
    file: "standalone/journal/settler.ts",
    change: ["files.sync(written.path)", "Promise.resolve()"],
    caughtBy: [
      "faults/durability/file_store.test.ts",
      "a small object is durable when its journal entry is dropped",
    ],
  },
  {
    name: "the journal does not sync a folder",
    file: "standalone/journal/settler.ts",
    change: ["this.#options.tree.folderSyncs.sync(path)", "Promise.resolve()"],
    caughtBy: [
      "faults/durability/file_store.test.ts",
      "a temporary file is durable before it becomes an object",
    ],
  },
  {
    name: "the journal skips the fsyncs of a burst",
    file: "standalone/journal/settler.ts",
    change: [
      "batches.sync(files.map(([entry, path]) => [entry, path]))",
      "files.map(() => Promise.resolve())",
    ],
    caughtBy: [
      "faults/durability/file_store.test.ts",
      "a small object is durable when its journal entry is dropped",
    ],
  },
  {
    name: "the mark of a refill is not synced",
    file: "standalone/maintenance/disk_recovery.ts",
    change: ["await files.sync(folder)", ""],
    caughtBy: ["faults/durability/file_store.test.ts", "each step of a refill is durable"],
  },
  {
    name: "the directory of a refilled bucket is not synced",
    file: "standalone/maintenance/disk_recovery.ts",
    change: ["await files.sync(parentOf(path))", ""],
    caughtBy: ["faults/durability/file_store.test.ts", "each step of a refill is durable"],
  },
  {
    name: "the end of a refill is not synced",
    file: "standalone/maintenance/disk_recovery.ts",
    change: ["await files.sync(temps.folder(bucket));", ""],
    caughtBy: ["faults/durability/file_store.test.ts", "each step of a refill is durable"],
  },
  {
    name: "a refilled file is not synced",
    file: "standalone/maintenance/disk_recovery.ts",
    change: ["await file.sync();", ""],
    caughtBy: ["faults/durability/file_store.test.ts", "each step of a refill is durable"],
  },
  {
    name: "the name of a refilled file is not synced",
    file: "standalone/maintenance/disk_recovery.ts",
    change: ["await tree.folderSyncs.sync(folder)", ""],
    caughtBy: ["faults/durability/file_store.test.ts", "each step of a refill is durable"],
  },
  {
    name: "the bytes that a repair sets aside are not synced",
    file: "standalone/maintenance/file_integrity.ts",
    change: ["await files.sync(each)", ""],
    caughtBy: [
      "faults/durability/file_store.test.ts",
      "content that a repair or a restore sets aside is durable",
    ],
  },
  {
    name: "the names of a backup's kept files are not synced",
    file: "standalone/maintenance/kept_folder.ts",
    change: ["files.sync(path)", "{}"],
    caughtBy: ["faults/durability/backup.test.ts", "a single server's backup is durable"],
  },
  {
    name: "the folders of a backup are not synced",
    file: "standalone/maintenance/store_backup.ts",
    change: ["files.sync(path)", "{}"],
    caughtBy: ["faults/durability/backup.test.ts", "a single server's backup is durable"],
  },
  {
    name: "the names of a backup's parts are not synced",
    file: "standalone/maintenance/upload_backup.ts",
    change: [".add(parentOf(to))", ""],
    caughtBy: ["faults/durability/backup.test.ts", "a single server's backup is durable"],
  },
  {
    name: "the deletion of a folder is not synced",
    file: "standalone/objects/deleted_folders.ts",
    change: ["await tree.folderSyncs.sync(", "void ("],
    caughtBy: [
      "faults/durability/file_store.test.ts",
      "a rename and the deletion of a folder are durable",
    ],
  },
  {
    name: "a part is acknowledged without an fsync",
    file: "standalone/objects/file_blobs.ts",
    change: ["bytesMax: -1, place }", "bytesMax: -1, place, isSynced: false }"],
    caughtBy: ["faults/durability/file_store.test.ts", "a part is durable when it is acknowledged"],
  },
  {
    name: "an object that is joined from parts is not synced",
    file: "standalone/objects/file_blobs.ts",
    change: ["temps.create(temp, isStrict,", "temps.create(temp, false,"],
    caughtBy: [
      "faults/durability/file_store.test.ts",
      "a temporary file is durable before it becomes an object",
    ],
  },
  {
    name: "the new folders of a move are not synced",
    file: "standalone/objects/copied_folders.ts",
    change: ["await tree.folderSyncs.sync(", "void ("],
    caughtBy: [
      "faults/durability/file_store.test.ts",
      "the folders and links that a move makes are durable",
    ],
  },
  {
    name: "a link that follows its target is not synced",
    file: "standalone/objects/moving_links.ts",
    change: ["await tree.folderSyncs.sync(", "void ("],
    caughtBy: [
      "faults/durability/file_store.test.ts",
      "the folders and links that a move makes are durable",
    ],
  },
  {
    name: "a rename is not synced",
    file: "standalone/objects/file_renames.ts",
    change: ["await tree.folderSyncs.sync(tree.absolute(bucket, folder));", ""],
    caughtBy: [
      "faults/durability/file_store.test.ts",
      "a rename and the deletion of a folder are durable",
    ],
  },
  {
    name: "an unsynced file becomes a noncurrent version",
    file: "standalone/objects/key_changes.ts",
    change: ["if (isNewest()) await journal.syncFile(bucket, key);", ""],
    caughtBy: [
      "faults/durability/file_store.test.ts",
      "a file that the journal cannot sync does not become a noncurrent version",
    ],
  },
  {
    name: "a small file in a served folder is not synced",
    file: "standalone/objects/restored_blob.ts",
    change: ["temps.create(temp, isStrict,", "temps.create(temp, false,"],
    caughtBy: [
      "standalone/journal_replay.test.ts",
      "a served folder has a synced file and nothing to replay at the response",
    ],
  },
  {
    name: "a linked file is not synced",
    file: "standalone/objects/restored_blob.ts",
    change: ["files.sync(path), ", ""],
    caughtBy: [
      "faults/durability/file_store.test.ts",
      "a link to a file that was added by hand is durable",
    ],
  },
  {
    name: "the name of a linked file is not synced",
    file: "standalone/objects/restored_blob.ts",
    change: [", temps.syncFolder(temp)", ""],
    caughtBy: [
      "faults/durability/file_store.test.ts",
      "a link to a file that was added by hand is durable",
    ],
  },
  {
    name: "a received body is not synced",
    file: "standalone/objects/spool.ts",
    change: ["file.sync(), ", ""],
    caughtBy: ["faults/durability/file_store.test.ts", "a part is durable when it is acknowledged"],
  },
  {
    name: "the name of a received body is not synced",
    file: "standalone/objects/spool.ts",
    change: [", temps.syncFolder(this.#place.temp)", ""],
    caughtBy: ["faults/durability/file_store.test.ts", "a part is durable when it is acknowledged"],
  },
  {
    name: "the count of a recorder's drops is not synced",
    file: "base/disk/small_files.ts",
    change: ["await overwritten.sync();", ""],
    caughtBy: [
      "faults/durability/state_files.test.ts",
      "the count of a recorder's drops is durable",
    ],
  },
  {
    name: "the name of a recorder's count is not synced",
    file: "base/disk/small_files.ts",
    change: ["if (oldBytes === 0) await files.sync(dirname(path));", "{}"],
    caughtBy: [
      "faults/durability/state_files.test.ts",
      "the count of a recorder's drops is durable",
    ],
  },
  {
    name: "a long body is synced only at its end",
    file: "standalone/objects/spool.ts",
    change: ["files.sync(temps.path(this.#place.temp))", "{}"],
    caughtBy: ["faults/durability/file_store.test.ts", "a long body is synced while it arrives"],
  },
  {
    name: "a worker receives bodies without an fsync",
    file: "standalone/workers/worker_store.ts",
    change: ["isSynced: isStrict", "isSynced: false"],
    caughtBy: [
      "faults/durability/file_store.test.ts",
      "a part that a worker receives is durable too",
    ],
  },
  {
    name: "the inline bytes that a node sets aside are not synced",
    file: "cluster/blocks/blobs/write_aside.ts",
    change: ["await diskFiles.sync(each)", ""],
    caughtBy: ["faults/durability/node.test.ts", "damaged inline bytes are durable"],
  },
  {
    name: "the name of a block that is set aside is not synced",
    file: "cluster/blocks/disks/block_files.ts",
    change: ["await this.#files.sync(each)", ""],
    caughtBy: ["faults/durability/node.test.ts", "a damaged block is copied aside"],
  },
];
