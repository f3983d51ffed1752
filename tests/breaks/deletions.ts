/** Breaks that each ignore the evidence in one row of src/DELETIONS.md. */

import type { Break } from "./breaks.ts";

export const DELETIONS: readonly Break[] = [
  {
    row: "An object or a version",
    name: "peers remove a noncurrent version that no rule has removed",
    file: "cluster/peers/index/key_plan.ts",
    change: [
      'case "archive":',
      'case "archive":\nif (current) this.#removed.add(this.#chain.placeOf(current));',
    ],
    caughtBy: [
      "contract/cluster_store.test.ts",
      "a cluster in memory: versions: concurrent deletions of a key's versions all succeed, in any order",
    ],
  },
  {
    row: "A refused write of a new key",
    name: "a refused write undoes another writer's change",
    file: "cluster/peers/consensus/registers.ts",
    change: ["sent.find(({ id }) => isLastChange(current, id))", "sent[0]"],
    caughtBy: [
      "cluster/peers/registers.test.ts",
      "the rollback of a refused write spares another writer's record",
    ],
  },
  {
    row: "A refused overwrite",
    name: "a refused overwrite deletes the object of a bucket that exists",
    file: "cluster/peers/consensus/registers.ts",
    change: ["isOrphan || attempt.before === undefined", "true"],
    caughtBy: [
      "cluster/peers/registers.test.ts",
      "registers: an unconfirmed report of a deleted bucket deletes no object",
    ],
  },
  {
    row: "A bucket and its uploads",
    name: "peers delete a bucket that gained an object while it closed",
    file: "cluster/peers/index/peer_buckets.ts",
    change: ["isEmpty = !records.hasObjects(name)", "isEmpty = true"],
    caughtBy: [
      "cluster/peers/lost_writes.test.ts",
      "a write that races with DeleteBucket does not remove the object that it replaces",
    ],
  },
  {
    row: "An upload",
    name: "an upload is swept while its bucket is only closing",
    file: "cluster/peers/reaper.ts",
    change: [" && !isClosing(bucket)", ""],
    caughtBy: [
      "cluster/peers/reaper.test.ts",
      "an upload is swept only after a later, final deletion of its bucket",
    ],
  },
  {
    row: "An upload",
    name: "an upload is swept with an earlier bucket of the same name",
    file: "cluster/peers/reaper.ts",
    change: ["upload.version < bucket.version", "true"],
    caughtBy: [
      "cluster/peers/reaper.test.ts",
      "an upload is swept only after a later, final deletion of its bucket",
    ],
  },
  {
    row: "A part",
    name: "a part is swept because one node lacks its upload",
    file: "cluster/peers/reaper.ts",
    change: [" ?? await quorum.find(owner)", ""],
    caughtBy: [
      "cluster/peers/reaper.test.ts",
      "a part is swept only if its upload has ended, or it is old and a quorum has none",
    ],
  },
  {
    row: "A queued event",
    name: "peers remove an event that was not handled",
    file: "cluster/peers/index/peer_events.ts",
    change: ["sequencer === one.sequencer && ", ""],
    caughtBy: [
      "contract/event_queues.test.ts",
      "three nodes: events stay queued in change order until they are removed",
    ],
  },
  {
    row: "A tombstone",
    name: "a tombstone is purged before every member has it",
    file: "cluster/peers/rules.ts",
    change: ["untilSeq: followedSeq", "untilSeq: Number.MAX_SAFE_INTEGER"],
    caughtBy: [
      "cluster/peers/reaper.test.ts",
      "a tombstone is purged only when it is old and every member has pulled it",
    ],
  },
  {
    row: "A blank cluster's records",
    name: "a used cluster discards its records for another",
    file: "cluster/peers/membership/cluster_id.ts",
    change: ['if (own.phase === "used") return false;', ""],
    caughtBy: [
      "cluster/peers/cluster_id.test.ts",
      "used clusters of 1 and 1 stay apart, and each node logs that once",
    ],
  },
  {
    row: "A returning node's copy of a record",
    name: "a returning node drops records that no member can have purged",
    file: "cluster/peers/consensus/range_sync.ts",
    change: [" && record.version < returning.purgedBefore", ""],
    caughtBy: [
      "cluster/peers/sync.test.ts",
      "ranges: an evicted node drops old unknown records and pushes nothing",
    ],
  },
  {
    row: "An unreferenced block",
    name: "blocks are collected on the word of an outdated index",
    file: "cluster/blocks/upkeep/block_visit.ts",
    change: ["isCaughtUp && ", ""],
    caughtBy: [
      "cluster/peers/upkeep.test.ts",
      "garbage: a lease or a failed catch-up prevents deletion",
    ],
  },
  {
    row: "An unreferenced block",
    name: "a leased block is collected",
    file: "cluster/blocks/upkeep/block_visit.ts",
    change: ["!facts.isLeased && ", ""],
    caughtBy: [
      "cluster/blocks/ledger.test.ts",
      "ledger, peers: a lease survives a crash, flushed: true",
    ],
  },
  {
    row: "A surplus copy",
    name: "a surplus copy is dropped without a lease on the others",
    file: "cluster/blocks/upkeep/block_visit.ts",
    change: ["unconfirmed.has(hash) || changed", "changed"],
    caughtBy: [
      "cluster/blocks/surplus_copies.test.ts",
      "a surplus copy is dropped only after its home has leased one under this placement",
    ],
  },
  {
    row: "A surplus copy",
    name: "a surplus copy is dropped under an outdated placement",
    file: "cluster/blocks/upkeep/block_visit.ts",
    change: [" || placement.epoch !== epoch", ""],
    caughtBy: [
      "cluster/blocks/surplus_copies.test.ts",
      "a surplus copy is dropped only after its home has leased one under this placement",
    ],
  },
  {
    row: "A block on a draining disk",
    name: "a disk drops a block before another disk has it",
    file: "cluster/blocks/disks/disk_set.ts",
    change: ["await this.#store(hash, bytes, this.#disks.filter((disk) => disk !== source));", ""],
    caughtBy: [
      "cluster/blocks/disks.test.ts",
      "a disk that becomes the data directory is not drained into itself",
    ],
  },
  {
    row: "A damaged block",
    name: "a damaged block is dropped without being kept aside",
    file: "cluster/blocks/disks/disk_blocks.ts",
    change: ["await this.#files.keepAside(hash);", ""],
    caughtBy: [
      "faults/durability/node.test.ts",
      "a damaged block is copied aside before it is dropped",
    ],
  },
  {
    row: "A version, an upload or a part",
    name: "PostgreSQL changes a row that the rule has not seen",
    file: "cluster/postgres/index/key_writes.ts",
    change: ["AND revision = $4 AND", "AND $4::bigint IS NOT NULL AND"],
    caughtBy: [
      "cluster/postgres/references.test.ts",
      "a deletion spares a row that another node has replaced since its rule ran",
    ],
  },
  {
    row: "A bucket's row",
    name: "PostgreSQL deletes a bucket that has versions",
    file: "cluster/postgres/index/postgres_buckets.ts",
    change: ['keys?.["found"] === true', "false"],
    caughtBy: [
      "contract/postgres_store.test.ts",
      "PostgreSQL: a bucket with objects cannot be deleted",
    ],
  },
  {
    row: "Block references",
    name: "forgetting a version removes other versions' references",
    file: "cluster/postgres/references.ts",
    change: ["AND body = $2", "AND $2::bigint IS NOT NULL"],
    caughtBy: [
      "cluster/postgres/references.test.ts",
      "forgetting a body releases only the blocks that no other body has",
    ],
  },
  {
    row: "An event's row",
    name: "PostgreSQL removes another event with the same number",
    file: "cluster/postgres/index/postgres_events.ts",
    change: ["AND (seq, key, text) IN", "OR (seq, key, text) IN"],
    caughtBy: [
      "cluster/postgres/marks.test.ts",
      "marks: a delivered event does not remove another one that has its number",
    ],
  },
  {
    row: "A node's row",
    name: "a predecessor is forgotten although another node has not outlived it",
    file: "cluster/postgres/registry.ts",
    change: ["node !== old && node.silentMs >= limitMs", "false"],
    caughtBy: [
      "cluster/postgres/registry.test.ts",
      "registry: a predecessor is forgotten only if the others have all of its blocks",
    ],
  },
  {
    row: "The file of a version",
    name: "the removal of a noncurrent version deletes the key's current file",
    file: "standalone/journal/apply_entry.ts",
    change: [
      "versions.remove(bucket, version.key, version.id)",
      "writer.remove(bucket, version.key, neighborOf)",
    ],
    caughtBy: [
      "contract/file_store.test.ts",
      "FileStore: versions: concurrent deletions of a key's versions all succeed, in any order",
    ],
  },
  {
    row: "The record of a vanished file",
    name: "a scan drops a record without a second lookup",
    file: "standalone/objects/directory_scan.ts",
    change: [" && tree.findFile(bucket, key) === undefined;", ";"],
    caughtBy: [
      "standalone/deletion_evidence.test.ts",
      "a scan keeps the record of a file that one read of its directory has missed",
    ],
  },
  {
    row: "The record of a noncurrent version",
    name: "a repair forgets a version whose file exists",
    file: "standalone/maintenance/store_check.ts",
    change: ['if (kind === "missing") await repair?.forget', "await repair?.forget"],
    caughtBy: [
      "standalone/store_check.test.ts",
      "damaged and missing noncurrent versions are reported, and a repair removes the missing ones",
    ],
  },
  {
    row: "A bucket",
    name: "a bucket with only noncurrent versions is deleted",
    file: "standalone/objects/file_buckets.ts",
    change: [" || change.hasVersions(name)", ""],
    caughtBy: [
      "contract/file_store.test.ts",
      "FileStore: versions: a deletion hides the object, and can be undone",
    ],
  },
  {
    row: "An empty folder",
    name: "the deletion of a folder includes another program's folder",
    file: "standalone/objects/deleted_folders.ts",
    change: [" || tree.isIgnored(bucket, `${folder}/${name}`)", ""],
    caughtBy: [
      "standalone/deletion_evidence.test.ts",
      "a deleted folder stays whole if it has a file or another program's folder",
    ],
  },
  {
    row: "An earlier backup",
    name: "a backup that a server has used is replaced",
    file: "cli/commands/backup_directory.ts",
    change: ["if (await isUnusedBackup(path)) return", "return"],
    caughtBy: [
      "copies/setting_up/backup.test.ts",
      "backup replaces an unused backup, but not a used backup or other files",
    ],
  },
  {
    row: "A file in a backup",
    name: "a backup does not keep a file that the new one lacks",
    file: "standalone/maintenance/kept_files.ts",
    change: ["now.stat.size < old.size) return true", "now.stat.size < old.size) return false"],
    caughtBy: ["faults/durability/backup.test.ts", "a single server's backup is durable"],
  },
  {
    row: "A file in a backup",
    name: "a backup expires files that are not due",
    file: "cli/commands/backup_command.ts",
    change: ["of need.listDue(request.keepMs)", "of need.kept"],
    caughtBy: ["copies/setting_up/kept_files.test.ts", "--keep sets how long"],
  },
  {
    row: "A backup's copy of a linked file",
    name: "a link to a damaged file replaces its intact copy",
    file: "standalone/maintenance/object_backup.ts",
    change: ["!isEqual || ", ""],
    caughtBy: ["copies/setting_up/same_disk_backup.test.ts", "the only intact one"],
  },
  {
    row: "A database's write-ahead log",
    name: "the log of a killed server is deleted",
    file: "base/disk/data_dir.ts",
    change: ["[WRITE_VERSION_OFFSET] === 1", "[WRITE_VERSION_OFFSET] > 0"],
    caughtBy: [
      "faults/failed_syncs.test.ts",
      "a start does not rely on the log frames that the previous process wrote",
    ],
  },
  {
    row: "MinIO's files",
    name: "MinIO's files are removed although the copy lacks items",
    file: "cli/import/minio/volume_removal.ts",
    change: ["leftOut === 0 && !hasMinioRun", "!hasMinioRun"],
    caughtBy: [
      "cli/import/minio/volume.test.ts",
      "rm-minio names a policy that the import has missed, and deletes nothing",
    ],
  },
  {
    row: "MinIO's files",
    name: "MinIO's files are removed although the copy is damaged",
    file: "cli/import/minio/volume_removal.ts",
    change: ["if (failed > 0)", "if (false)"],
    caughtBy: [
      "cli/import/minio/volume.test.ts",
      "rm-minio deletes nothing if the copy is damaged, even with --force",
    ],
  },
  {
    row: "An expired or evicted version",
    name: "a lifecycle rule expires an object that has been replaced",
    file: "jobs/lifecycle.ts",
    change: ["{ ifMatch: etag, ifCurrent: version.object }", "undefined"],
    caughtBy: [
      "jobs/lifecycle.test.ts",
      "lifecycle: an object that replaces an expired one during a run is kept",
    ],
  },
  {
    row: "An expired or evicted version",
    name: "an object is evicted before it is replicated",
    file: "jobs/quotas/eviction.ts",
    change: ["if (hold !== undefined) {", "if (false) {"],
    caughtBy: [
      "jobs/quotas/cache.test.ts",
      "an eviction waits for the copies, and deletes the current version last",
    ],
  },
  {
    row: "An unsent object of a recorder",
    name: "a recorder drops unsent objects for a write that still does not fit",
    file: "jobs/quotas/recorder.ts",
    change: ["if (findBytes() > sumBytes(unsent)) return false;", ""],
    caughtBy: [
      "copies/setting_up/drop_unsent.test.ts",
      "a recorder spares locked files and the file in flight, and drops none in vain",
    ],
  },
  {
    row: "An unsent object of a recorder",
    name: "a drop deletes the earlier copy on the target",
    file: "store/rules/replication_queue.ts",
    change: [" || cause.isUnsent", ""],
    caughtBy: [
      "copies/setting_up/drop_unsent.test.ts",
      "a dropped file keeps its earlier copy, even if deletions are replicated",
    ],
  },
  {
    row: "An unfinished upload",
    name: "a recent upload expires",
    file: "jobs/upload_expiry.ts",
    change: ["if (nowMs - ageFrom(upload.initiatedMs) <= ageMsMax) continue;", ""],
    caughtBy: [
      "jobs/upload_expiry.test.ts",
      "only expired uploads of this server's buckets are aborted, despite a racing client",
    ],
  },
  {
    row: "An unfinished upload",
    name: "a lifecycle rule aborts an upload a day early",
    file: "store/rules/lifecycle.ts",
    change: ["initiatedMs, uploadDays,", "initiatedMs, uploadDays - 1,"],
    caughtBy: [
      "store/rules/lifecycle.test.ts",
      "a rule aborts no upload that is younger than its limit",
    ],
  },
  {
    row: "An object during a restore",
    name: "a restore deletes an object that was written after its plan",
    file: "copies/restore/writers/store_writer.ts",
    change: ["store.delete(address, condition,", "store.delete(address, undefined,"],
    caughtBy: [
      "server/restore_writers.test.ts",
      "a restore removes last, and spares what was written after its plan",
    ],
  },
  {
    row: "A symbolic link during a restore",
    name: "a restore removes the file that has replaced a link",
    file: "standalone/files/restored_folders.ts",
    change: ["if (old === link.target) files.remove", "if (true) files.remove"],
    caughtBy: [
      "standalone/deletion_evidence.test.ts",
      "a restore does not remove the file that has replaced an unwanted link",
    ],
  },
  {
    row: "A bucket during a restore",
    name: "a restore tries to delete another bucket that has objects",
    file: "server/recovery/restore_server.ts",
    change: ["!await isEmpty(store, name)", "false"],
    caughtBy: [
      "server/recovery/other_bucket.test.ts",
      "a restore leaves out a bucket whose name another bucket with objects has",
    ],
  },
  {
    row: "A damaged cache entry",
    name: "the successor of a damaged entry is dropped",
    file: "store/cache_entries.ts",
    change: ["{ ifMatch, ifMatchModifiedMs }", "undefined"],
    caughtBy: [
      "api/cache/deletions.test.ts",
      "a damaged entry is dropped only from a cache without copies, and only if unchanged",
    ],
  },
  {
    row: "A damaged cache entry",
    name: "a damaged entry of a replicated cache is dropped",
    file: "store/cache_entries.ts",
    change: [" || settings?.replication !== undefined", ""],
    caughtBy: [
      "api/cache/deletions.test.ts",
      "a damaged entry is dropped only from a cache without copies, and only if unchanged",
    ],
  },
  {
    row: "All entries of a cache",
    name: "a bucket that is no cache is cleared",
    file: "api/admin/caches/clear_cache.ts",
    change: ["if (!isCache(bucket?.settings)) throw", "if (false) throw"],
    caughtBy: [
      "api/cache/deletions.test.ts",
      "only a cache is cleared, and an interruption revives no noncurrent version",
    ],
  },
  {
    row: "A version during an import",
    name: "an import deletes a version that a listing has merely omitted",
    file: "copies/restore/import_store.ts",
    change: [" || await asProblem(source.has(infoOf(version)))", ""],
    caughtBy: [
      "cli/import/remote/import_remote.test.ts",
      "--delete deletes only what an unordered or incomplete listing's server denies",
    ],
  },
  {
    row: "A bucket during an import",
    name: "the last pass deletes a bucket that the source still has",
    file: "cli/import/server_import.ts",
    change: [" || copy.createdMs === original?.createdMs", ""],
    caughtBy: [
      "copies/import/running_import.test.ts",
      "a running server is imported, and the last pass copies what has changed",
    ],
  },
  {
    row: "An object on a target",
    name: "a lost file is deleted from its copies",
    file: "copies/replication/sync/key_copier.ts",
    change: ["isGone = isFollowed && isLost", "isGone = isLost"],
    caughtBy: [
      "copies/setting_up/key_copier.test.ts",
      "a target without a past follows a deletion, but not the loss of a file",
    ],
  },
  {
    row: "A version on a target that copies deletions",
    name: "a mirror drops a version that no deletion names",
    file: "copies/replication/mirror/mirror_key.ts",
    change: [" || !(isSpare || isDeleted(copy))", ""],
    caughtBy: [
      "copies/setting_up/mirror_order.test.ts",
      "a mirror drops an absent version only if a deletion names it",
    ],
  },
  {
    row: "A version on a target that copies deletions",
    name: "a history drops a version that no deletion names",
    file: "copies/replication/format/history_writer.ts",
    change: ["old.filter((it) => !isDeleted(it))", "[]"],
    caughtBy: [
      "copies/setting_up/history_order.test.ts",
      "a history keeps an absent version that no deletion names",
    ],
  },
  {
    row: "An object on a target",
    name: "an eviction deletes the copy on a bucket's target",
    file: "store/rules/replication_queue.ts",
    change: [" && !isExpiry", ""],
    caughtBy: [
      "copies/setting_up/copied_deletions.test.ts",
      "an evicted object stays on the target",
    ],
  },
  {
    row: "An extra copy",
    name: "verify deletes the copy of an evicted object",
    file: "copies/replication/verify/verify_batch.ts",
    change: ["if (!holdsVersions(target)) return", "if (false) return"],
    caughtBy: [
      "copies/setting_up/copied_deletions.test.ts",
      "an evicted object stays on the target",
    ],
  },
  {
    row: "An extra copy",
    name: "an extra copy is deleted despite objections",
    file: "copies/replication/verify/verify_batch.ts",
    change: [" && objections.every(({ isDoubt }) => isDoubt && isConfirmed)", ""],
    caughtBy: [
      "copies/setting_up/replication_command_guards.test.ts",
      "--delete-extra waits for the answer to a mass change",
    ],
  },
  {
    row: "An erased state",
    name: "an erasure includes content that the server still has",
    file: "copies/replication/erase/erase_past.ts",
    change: [".filter((info) => !ids.has(stateIdOf(info)))", ""],
    caughtBy: [
      "copies/setting_up/erase_past.test.ts",
      "erase empties the past of a folder, with versions",
    ],
  },
  {
    row: "A version that a target retains",
    name: "an erasure deletes the current version on a versioned target",
    file: "copies/remote/erase_versions.ts",
    change: ["!isMarker && !isLatest", "!isMarker"],
    caughtBy: [
      "copies/setting_up/erase_past.test.ts",
      "erase empties the past of a folder, with versions",
    ],
  },
  {
    row: "An interrupted upload to a target",
    name: "chunks that are in use are deleted as abandoned",
    file: "copies/replication/sync/abandoned_uploads.ts",
    change: ['if (use !== "unused") return use === "used";', ""],
    caughtBy: [
      "copies/setting_up/history_order.test.ts",
      "the chunks of an interrupted upload stay if a history names them",
    ],
  },
  {
    row: "A marker or a later version in a mirror",
    name: "a mirror replaces a later version with a damaged one",
    file: "copies/replication/mirror/mirror_key.ts",
    change: ["!await areIntact(source, [gap, ...following])", "false"],
    caughtBy: [
      "copies/setting_up/mirror_order.test.ts",
      "a mirror keeps its copy of a later version whose original is damaged",
    ],
  },
  {
    row: "A bucket in a mirror",
    name: "the deletion of a bucket removes lost files from its mirror",
    file: "copies/replication/mirror/mirror.ts",
    change: [
      "return await mirror.deleteBucket(found,",
      "return await past.remove() ?? await mirror.deleteBucket(found,",
    ],
    caughtBy: [
      "copies/setting_up/replication_mirror.test.ts",
      "a deleted bucket leaves the mirror, unless the mirror has its only copy",
    ],
  },
  {
    row: "A state in a copy's past",
    name: "the past discards content that a kept state needs",
    file: "copies/replication/past/past_keeper.ts",
    change: ["if (!kept.has(id)) await storage.discard", "await storage.discard"],
    caughtBy: [
      "copies/setting_up/history_order.test.ts",
      "a record of the past forgets content only after that is deleted",
    ],
  },
  {
    row: "A deleted bucket's copy",
    name: "a deleted bucket's only copy expires without an answer",
    file: "copies/replication/upkeep/deleted_buckets.ts",
    change: ["mayDelete && await confirm(key)", "mayDelete"],
    caughtBy: [
      "copies/setting_up/replication_expiry.test.ts",
      "a bucket that was deleted while its copy kept no past expires after an answer",
    ],
  },
  {
    row: "The source of a move",
    name: "a move deletes a source that was replaced after its copy",
    file: "api/console/move/transfer_file.ts",
    change: ["{ ifMatch: copied.etag, ifCurrent: copied }", "{}"],
    caughtBy: [
      "server/move_jobs.test.ts",
      "a file that changes while the job runs is neither lost nor replaced",
    ],
  },
];
