/** Breaks that each let a write go ahead without the one that must precede it. */

import type { Break } from "./breaks.ts";

export const ORDERS: readonly Break[] = [
  {
    name: "a journal entry is dropped before its file is synced",
    file: "standalone/journal/settler.ts",
    change: [
      "await this.syncWritten(materialized.entry).catch((error) => failed.set(materialized, error));",
      "",
    ],
    caughtBy: [
      "faults/failed_syncs.test.ts",
      "a file whose fsync failed is rewritten from the journal",
    ],
  },
  {
    name: "a journal entry is dropped before its folders are synced",
    file: "standalone/journal/settler.ts",
    change: ["batch.flatMap(({ touched }) => touched)", "[]"],
    caughtBy: [
      "standalone/journal_replay.test.ts",
      "a replay keeps the files that the owner has written",
    ],
  },
  {
    name: "a file whose sync has failed is not written again",
    file: "standalone/journal/settler.ts",
    change: ["entries.markPending(current);\n        rewrite(current);", ""],
    caughtBy: [
      "faults/failed_syncs.test.ts",
      "a file whose fsync failed is rewritten from the journal",
    ],
  },
  {
    name: "a failed copy leaves the queue before the failure is stored",
    file: "copies/replication/sync/queue_drain.ts",
    change: ["if (hasFailures) await save();", ""],
    caughtBy: [
      "copies/setting_up/queue_drain.test.ts",
      "a failure is stored before its entry leaves the queue",
    ],
  },
  {
    name: "clearing a cache deletes the current version first",
    file: "api/admin/caches/clear_cache.ts",
    change: ["versions.toReversed()", "versions"],
    caughtBy: [
      "api/cache/deletions.test.ts",
      "only a cache is cleared, and an interruption revives no noncurrent version",
    ],
  },
  {
    name: "a failure is reported before the concurrent work has ended",
    file: "base/async/concurrency.ts",
    change: ["errors.push(error);", "throw error;"],
    caughtBy: [
      "base/async/concurrency.test.ts",
      "after a failure, eachLimited waits for the calls in flight and starts no more",
    ],
  },
  {
    name: "a failed fsync of a folder is simply repeated",
    file: "base/disk/folder_syncs.ts",
    change: ["if (this.#failed.has(path)) await this.#modify(path);", ""],
    caughtBy: [
      "faults/failed_syncs.test.ts",
      "a directory whose fsync failed is modified before the next fsync",
    ],
  },
  {
    name: "a commit is acknowledged before its fsync has ended",
    file: "base/disk/group_commit.ts",
    change: ["await this.#syncLog();", "this.#syncLog().catch(() => {});"],
    caughtBy: [
      "faults/failed_syncs.test.ts",
      "a failed fsync of the catalog is an outage of writes until a restart",
    ],
  },
  {
    name: "new commits follow log frames that may not be durable",
    file: "base/disk/group_commit.ts",
    change: ["if (isStrict) checkpoint(database);", ""],
    caughtBy: [
      "faults/failed_syncs.test.ts",
      "a start does not rely on the log frames that the previous process wrote",
    ],
  },
  {
    name: "a state file is renamed before it is synced",
    file: "base/disk/small_files.ts",
    change: ["await file.sync()", "file.sync()"],
    caughtBy: ["faults/durability/state_files.test.ts", "a small state file is durable"],
  },
  {
    name: "an earlier backup is deleted before its kept files have moved",
    file: "cli/commands/backup_directory.ts",
    change: ["await moveKept(diskFiles, oldOf(path), path);", ""],
    caughtBy: ["faults/durability/backup.test.ts", "a single server's backup is durable"],
  },
  {
    name: "an interrupted backup deletes its predecessor before the kept files have moved",
    file: "cli/commands/backup_directory.ts",
    change: [
      "if (await exists(path)) await removeReplaced(path);",
      "if (await exists(path)) await Deno.remove(old, { recursive: true });",
    ],
    caughtBy: [
      "copies/setting_up/kept_files.test.ts",
      "the next backup finishes an interrupted move of kept files",
    ],
  },
  {
    name: "MinIO's files are deleted before their verification is recorded",
    file: "cli/import/minio/volume_removal.ts",
    change: ['await saveState(folder, { phase: "removing", minioStart });', ""],
    caughtBy: [
      "cli/import/minio/volume.test.ts",
      "rm-minio records its verification before the first deletion",
    ],
  },
  {
    name: "a block counts as synced while it is replaced",
    file: "cluster/blocks/disks/disk_blocks.ts",
    change: ["if (known?.isSynced) this", "if (false) this"],
    caughtBy: [
      "faults/failed_syncs.test.ts",
      "a block that replaced a damaged one is written again after a failed fsync",
    ],
  },
  {
    name: "a node shows its mark before that is stored",
    file: "cluster/peers/membership/marks.ts",
    change: [
      "await this.#values.setValue(MARKS, { history,",
      "this.#values.setValue(MARKS, { history,",
    ],
    caughtBy: ["faults/durability/node.test.ts", "a node shows its mark only when that is stored"],
  },
  {
    name: "tombstones are purged before the horizon is raised",
    file: "cluster/peers/reaper.ts",
    change: ["await horizon.raise(Math.max(0, ...times));", ""],
    caughtBy: [
      "cluster/peers/cluster_id.test.ts",
      "an evicted node revives nothing after all nodes that knew it were replaced",
    ],
  },
  {
    name: "a lifecycle rule deletes the current version first",
    file: "jobs/lifecycle.ts",
    change: ["...removal.noncurrent].reverse()", "...removal.noncurrent]"],
    caughtBy: [
      "api/s3/buckets/bucket_lifecycle.test.ts",
      "ExpiredObjectAllVersions removes a key once its current object is old",
    ],
  },
  {
    name: "an eviction deletes the current version first",
    file: "jobs/quotas/eviction.ts",
    change: ["versions.toReversed()", "versions"],
    caughtBy: [
      "jobs/quotas/cache.test.ts",
      "an eviction waits for the copies, and deletes the current version last",
    ],
  },
  {
    name: "a history is replaced before its old content is saved",
    file: "copies/replication/format/history_writer.ts",
    change: [
      "await past?.record(existing, copy, removed);",
      "await using late = { [Symbol.asyncDispose]: () => past?.record(existing, copy, removed) };",
    ],
    caughtBy: [
      "copies/setting_up/history_order.test.ts",
      "a history is replaced only after the past has saved its old content",
    ],
  },
  {
    name: "a history's old content is deleted before the new history is stored",
    file: "copies/replication/format/history_writer.ts",
    change: ["await folder.put(history)", "folder.put(history).catch(() => {})"],
    caughtBy: [
      "copies/setting_up/history_order.test.ts",
      "a history follows its new content, and precedes the deletion of its old content",
    ],
  },
  {
    name: "a history names content that could not be saved",
    file: "copies/replication/format/history_writer.ts",
    change: ["copy, uploads));", 'copy, uploads).catch(() => ({ savedHash: "" })));'],
    caughtBy: [
      "copies/setting_up/history_order.test.ts",
      "a history follows its new content, and precedes the deletion of its old content",
    ],
  },
  {
    name: "an encrypted upload begins before it is recorded",
    file: "copies/replication/format/unfinished_uploads.ts",
    change: ["await putBytes(root, path + UPLOADS + upload.id, encodeDocument(upload));", ""],
    caughtBy: [
      "copies/setting_up/encrypted_past.test.ts",
      "the expiry deletes the chunks of interrupted uploads, and no others",
    ],
  },
  {
    name: "a mirror's serial advances before the grant announces that",
    file: "copies/replication/mirror/mirror_identity.ts",
    change: ["serial, isAdvancing: true }", "serial }"],
    caughtBy: [
      "copies/setting_up/mirror_directory.test.ts",
      "a crash between the writes of a serial raises no alarm, but a rollback does",
    ],
  },
  {
    name: "a mirror is changed before its past",
    file: "copies/replication/mirror/mirror_key.ts",
    change: ["await options.keep?.({", "void ({"],
    caughtBy: [
      "copies/setting_up/mirror_order.test.ts",
      "a mirror writes its past first, then adds versions, and deletes last",
    ],
  },
  {
    name: "a mirror deletes versions although an addition has failed",
    file: "copies/replication/mirror/mirror_key.ts",
    change: ["if (failures.length > 0) throw failures[0];", ""],
    caughtBy: [
      "copies/setting_up/mirror_order.test.ts",
      "a mirror writes its past first, then adds versions, and deletes last",
    ],
  },
  {
    name: "a mirror deletes a bucket's past before the bucket",
    file: "copies/replication/mirror/mirror_past.ts",
    change: [
      "await this.#store.deleteBucket(bucket);",
      "await this.#removeFolder(this.path).then(() => this.#store.deleteBucket(bucket));",
    ],
    caughtBy: [
      "standalone/deletion_evidence.test.ts",
      "a mirror keeps a bucket's past and record until the bucket is deleted",
    ],
  },
  {
    name: "a current copy is replaced before the past has its content",
    file: "copies/replication/past/past_keeper.ts",
    change: ["states = await saveReplaced(states, current)", ""],
    caughtBy: [
      "copies/restoring/changing_target.test.ts",
      "a key that moves into the past on S3 after its lookup is still restored",
    ],
  },
  {
    name: "a record of the past forgets content before that is deleted",
    file: "copies/replication/past/past_keeper.ts",
    change: ["await storage.discard(saved);", "storage.discard(saved).catch(() => {});"],
    caughtBy: [
      "copies/setting_up/history_order.test.ts",
      "a record of the past forgets content only after that is deleted",
    ],
  },
  {
    name: "a record of the past is written before the manifest is marked as stale",
    file: "copies/replication/past/past_manifest.ts",
    change: ["await this.#savingState;", ""],
    caughtBy: [
      "copies/checking/past_manifest.test.ts",
      "a record is written only after the manifest has been stored as stale",
    ],
  },
  {
    name: "an ordinary copy is replaced before its version is saved",
    file: "copies/replication/server/history_destination.ts",
    change: ["await writer?.prepare(mayDelete);", ""],
    caughtBy: [
      "copies/setting_up/replication_past.test.ts",
      "the target copies a version that becomes noncurrent, unless the result differs",
    ],
  },
  {
    name: "an ordinary copy is deleted before the past has its content",
    file: "copies/replication/server/history_destination.ts",
    change: ["if (deletesCopy) await keep();", ""],
    caughtBy: [
      "copies/setting_up/replication_past.test.ts",
      "a moved file has only its old name in the past, also after --delete-extra",
    ],
  },
  {
    name: "a copy gets a token before the server has made it durable",
    file: "copies/replication/server/history_site.ts",
    change: ["await this.#syncProgress(server);\n      // A full", "// A full"],
    caughtBy: [
      "faults/durability/owner_token.test.ts",
      "a token is durable on the server before its copy gets it",
    ],
  },
  {
    name: "a history is purged before its content",
    file: "copies/replication/server/remote_past.ts",
    change: [
      "await this.folder.deleteContent(version);",
      "this.folder.deleteContent(version).catch(() => {});",
    ],
    caughtBy: [
      "copies/setting_up/history_order.test.ts",
      "a history is purged only after its content",
    ],
  },
  {
    name: "a moved file loses its old copy before it has a new one",
    file: "copies/replication/sync/key_copier.ts",
    change: [
      'if (outcome === "synced") {\n        const { movedTo',
      "if (true) {\n        const { movedTo",
    ],
    caughtBy: [
      "copies/setting_up/replication_expiry.test.ts",
      "a moved file keeps its old name in a copy until the new one has arrived",
    ],
  },
  {
    name: "a drill starts before its start is stored",
    file: "copies/replication/verify/drills.ts",
    change: ["await changeProof(store, name, () => ({ startedMs: timers.now() }));", ""],
    caughtBy: [
      "copies/checking/drills.test.ts",
      "a drill that does not finish has stored its start, so that a restart waits",
    ],
  },
  {
    name: "a restore removes files before it has written the others",
    file: "copies/restore/restore_path.ts",
    change: ["removes && !isDryRun ? new", "false ? new"],
    caughtBy: [
      "server/restore_writers.test.ts",
      "a restore removes last, and spares what was written after its plan",
    ],
  },
  {
    name: "an import replaces an object before saving it",
    file: "copies/restore/writers/store_writer.ts",
    change: ["preserve(info, { info, hasContentOf })", "{}"],
    caughtBy: [
      "copies/restoring/replication_restore.test.ts",
      "no restore or import destroys content that exists nowhere else",
    ],
  },
  {
    name: "a restore replaces an object before saving it",
    file: "copies/restore/writers/store_writer.ts",
    change: ["if (saves || mayHideOne)", "if (false)"],
    caughtBy: [
      "server/restore_writers.test.ts",
      "only a restore with a time replaces a file, and it revives no revoked ACL",
    ],
  },
  {
    name: "a mirror ends before its times of arrival are durable",
    file: "server/deployments/standalone.ts",
    change: ["await diskFiles.sync(`${catalogPath(dataDir)}-wal`);", ""],
    caughtBy: ["copies/restoring/copied_fields.test.ts", "every field of a record"],
  },
  {
    name: "a restored folder gets its name before its access",
    file: "standalone/files/restored_folders.ts",
    change: ["if (mode === undefined) {", "if (true) {"],
    caughtBy: [
      "standalone/restored_folders.test.ts",
      "a folder never has its name without its access",
    ],
  },
  {
    name: "a key's new file is placed while its other files remain",
    file: "standalone/files/tree_writer.ts",
    change: [
      "this.#removeOthers(bucket, path, others, change);\n      this.#makeParents",
      "this.#makeParents",
    ],
    caughtBy: [
      "standalone/deletion_evidence.test.ts",
      "a key's other files are removed before its new file is placed",
    ],
  },
  {
    name: "the row of a missing bucket is deleted before its other rows",
    file: "standalone/objects/file_buckets.ts",
    change: ["while (await transact(deleteBatch));", ""],
    caughtBy: [
      "standalone/missing_files.test.ts",
      "missing: deleting a missing bucket destroys no link and no noncurrent version",
    ],
  },
  {
    name: "a rename moves files before it has recorded their metadata",
    file: "standalone/objects/file_renames.ts",
    change: ["this.#expect(change, rename, item))", "{})"],
    caughtBy: [
      "standalone/file_renames.test.ts",
      "a rename sends a copy and a deletion, even if a reader notices it first",
    ],
  },
  {
    name: "a file in a served folder gets its name before its content is durable",
    file: "standalone/objects/key_changes.ts",
    change: ['=== "object" && isServed)', '=== "object" && false)'],
    caughtBy: [
      "standalone/journal_replay.test.ts",
      "a served folder has a synced file and nothing to replay at the response",
    ],
  },
  {
    name: "a version is replaced before its file is kept",
    file: "standalone/objects/key_changes.ts",
    change: ["await versions.keep(bucket, key, id, isNewest);", ""],
    caughtBy: [
      "faults/durability/file_store.test.ts",
      "a temporary file is durable before it becomes an object",
    ],
  },
  {
    name: "the system bucket loses its mark of a rebuilt catalog first",
    file: "store/rules/rebuilt_buckets.ts",
    change: [".reverse()", ""],
    caughtBy: [
      "standalone/deletion_evidence.test.ts",
      "the system bucket is the last to lose its mark of a rebuilt catalog",
    ],
  },
  {
    name: "inline bytes are repaired before they are set aside",
    file: "cluster/peers/maintenance/inline_repair.ts",
    change: ["await writeAside(", "await records.rewriteInline(own, inline); await writeAside("],
    caughtBy: ["faults/durability/node.test.ts", "damaged inline bytes are durable"],
  },
  {
    name: "the file of a superseded write is deleted before its successor is durable",
    file: "standalone/journal/journal.ts",
    change: [
      "this.#entries.add(entry);\n    });",
      "this.#entries.add(entry); this.#options.tree.temps.discardInBackground(entry.obsoleteTemps); });",
    ],
    caughtBy: ["faults/durability/file_store.test.ts", "the file of a superseded write stays"],
  },
  {
    name: "a directory changes its owner before its entries",
    file: "cli/run_as.ts",
    change: [
      "for (const { name } of",
      "lchownSync(folder, user.uid, user.gid); for (const { name } of",
    ],
    caughtBy: ["cli/run_as.test.ts", "an interrupted change of owner"],
  },
  {
    name: "changes leave their queue before they are counted",
    file: "copies/replication/sync/change_counter.ts",
    change: [
      "if (losses.length > 0 &&",
      "await store.index.removeEvents(handled); if (losses.length > 0 &&",
    ],
    caughtBy: ["copies/checking/mass_change.test.ts", "changes leave their queue only after"],
  },
  {
    name: "changes leave their queue although their hold was not stored",
    file: "copies/replication/sync/change_counter.ts",
    change: ["({ keepMs }) => keepMs));", "({ keepMs }) => keepMs)).catch(() => {});"],
    caughtBy: ["copies/checking/mass_change.test.ts", "changes leave their queue only after"],
  },
  {
    name: "changes leave their queue although their counts were not stored",
    file: "copies/replication/sync/change_counter.ts",
    change: ['ignoreCodes("StorageFull")', "() => {}"],
    caughtBy: ["copies/checking/mass_change.test.ts", "changes leave their queue only after"],
  },
  {
    name: "the last chunk is sent before the content is verified",
    file: "copies/replication/format/send_chunks.ts",
    change: [
      "filled += piece.length;",
      "filled += piece.length; if (total === size) yield [index, buffer];",
    ],
    caughtBy: ["copies/setting_up/send_chunks.test.ts", "the last chunk waits"],
  },
  {
    name: "a chunk is recorded although it has not arrived",
    file: "copies/replication/format/send_chunks.ts",
    change: ["index < earlier.count);", "index < earlier.count).catch(() => {});"],
    caughtBy: ["copies/setting_up/send_chunks.test.ts", "chunks are resumed only if"],
  },
  {
    name: "a failed upload is cleaned up while its requests still run",
    file: "copies/remote/overlapped.ts",
    change: ["await Promise.allSettled(running);", ""],
    caughtBy: ["copies/setting_up/send_chunks.test.ts", "a failed upload waits"],
  },
  {
    name: "earlier histories are erased although their chunks remain",
    file: "copies/replication/erase/erase_sealed.ts",
    change: ["isPreserved ||= (await", "isPreserved = (await"],
    caughtBy: [
      "copies/setting_up/history_order.test.ts",
      "an erasure keeps the earlier histories",
    ],
  },
  {
    name: "earlier histories are erased before their chunks",
    file: "copies/replication/erase/erase_sealed.ts",
    change: [
      "for (const chunk of",
      "await versions.erase(root, name, { isNeeded: !!present }); for (const chunk of",
    ],
    caughtBy: [
      "copies/setting_up/history_order.test.ts",
      "an erasure keeps the earlier histories",
    ],
  },
  {
    name: "a full target loses a history before its content",
    file: "copies/replication/verify/erase_full.ts",
    change: [
      "await folder?.listSaved(key)",
      "await folder?.listSaved(key).finally(() => folder.delete(key))",
    ],
    caughtBy: ["copies/setting_up/history_order.test.ts", "a full target loses a history only"],
  },
  {
    name: "parts are sent before their upload is stored",
    file: "copies/remote/upload_parts.ts",
    change: ["await uploads?.save();", ""],
    caughtBy: [
      "copies/setting_up/upload_order.test.ts",
      "an upload is stored before its first part",
    ],
  },
  {
    name: "a part is recorded before it has arrived",
    file: "copies/remote/upload_parts.ts",
    change: ["const etag = copied", 'partial.etags[index] = ""; const etag = copied'],
    caughtBy: [
      "copies/setting_up/upload_order.test.ts",
      "an upload is stored before its first part",
    ],
  },
  {
    name: "an upload is forgotten before it is completed",
    file: "copies/remote/upload_parts.ts",
    change: ["await upload.complete(", "uploads?.remove(partial.id); await upload.complete("],
    caughtBy: ["copies/setting_up/upload_order.test.ts", "an upload is forgotten only after"],
  },
  {
    name: "a failed upload is forgotten before it is aborted",
    file: "copies/remote/upload_parts.ts",
    change: ["const isAborted =", "uploads?.remove(partial.id); const isAborted ="],
    caughtBy: ["copies/setting_up/upload_order.test.ts", "an upload is forgotten only after"],
  },
  {
    name: "an abandoned upload is forgotten before it is deleted",
    file: "copies/replication/sync/abandoned_uploads.ts",
    change: ["const isDeleted =", "uploads.remove(upload.id); const isDeleted ="],
    caughtBy: ["copies/setting_up/upload_order.test.ts", "an upload is forgotten only after"],
  },
  {
    name: "a deleted bucket's records are removed before their manifest",
    file: "copies/replication/upkeep/deleted_buckets.ts",
    change: ["await storage.delete(PAST_MANIFEST);", ""],
    caughtBy: [
      "copies/setting_up/expiry_order.test.ts",
      "a deleted bucket's horizon and manifest",
    ],
  },
  {
    name: "a deleted bucket's states expire before its horizon is stored",
    file: "copies/replication/upkeep/deleted_buckets.ts",
    change: ["horizonMs > (record.horizonMs ?? 0)", "false"],
    caughtBy: [
      "copies/setting_up/expiry_order.test.ts",
      "a deleted bucket's horizon and manifest",
    ],
  },
  {
    name: "a target is replaced before its recovery key is retained",
    file: "copies/replication/targets/server_target_store.ts",
    change: ["server.id === id && key !== recoveryKey", "false"],
    caughtBy: ["copies/setting_up/former_keys.test.ts", "a target changes only after"],
  },
  {
    name: "a target is removed before its recovery key is retained",
    file: "copies/replication/targets/server_target_store.ts",
    change: ["id === idOfName(name ?? id)", "false"],
    caughtBy: ["copies/setting_up/former_keys.test.ts", "a target changes only after"],
  },
  {
    name: "a declared target is dropped before its recovery key is retained",
    file: "copies/replication/targets/server_target_store.ts",
    change: ["!isWanted(server)", "false"],
    caughtBy: ["copies/setting_up/former_keys.test.ts", "a target changes only after"],
  },
  {
    name: "an erasure starts before the queued changes are counted",
    file: "copies/replication/verify/extra_guard.ts",
    change: ["await counter.settle(bucket)", "true"],
    caughtBy: ["copies/checking/mass_changes.test.ts", "erasing trip/29 waits until"],
  },
  {
    name: "states expire before the horizon is stored",
    file: "copies/replication/sync/past_upkeep.ts",
    change: ["await this.#writeRecord(storage).catch(() => noteCoverageDue(past));", ""],
    caughtBy: ["copies/setting_up/expiry_order.test.ts", "an expiry first stores its horizon"],
  },
  {
    name: "states expire before their changes are counted",
    file: "copies/replication/sync/past_upkeep.ts",
    change: ["[target, COUNTED_QUEUE]", "[target]"],
    caughtBy: ["copies/setting_up/expiry_order.test.ts", "an expiry first stores its horizon"],
  },
  {
    name: "a writable mirror drops expired content before it has the horizon",
    file: "copies/replication/sync/past_upkeep.ts",
    change: ["await expire(expiry).catch", "await Promise.reject(new Error()).catch"],
    caughtBy: ["copies/setting_up/expiry_order.test.ts", "leaves the mirror writable"],
  },
];
