/** Fails single writes of a history's update, to test that each precedes the one that needs it. */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { eraseEarlierHistories } from "../../../src/copies/replication/erase/erase_sealed.ts";
import { encodeSealedHistory } from "../../../src/copies/replication/format/sealed_history.ts";
import { deleteUnrecorded } from "../../../src/copies/replication/verify/erase_full.ts";
import { eraseUpload } from "../../../src/copies/replication/erase/erase_uploads.ts";
import { recordedIdOf } from "../../../src/copies/replication/format/key_history.ts";
import { discardChunks } from "../../../src/copies/replication/sync/abandoned_uploads.ts";
import { HistoryWriter } from "../../../src/copies/replication/format/history_writer.ts";
import { keepPast, replacePast } from "../../../src/copies/replication/past/past_keeper.ts";
import { findIntactPast } from "../../../src/copies/replication/past/past_storage.ts";
import { RemotePast } from "../../../src/copies/replication/server/remote_past.ts";
import { copyObject } from "../../../src/copies/remote/copy_object.ts";
import { createRemoteBucket, openRemote, startZs3 } from "../../support/copies/remote_targets.ts";
import { openLocalBucket } from "../../support/stores/local_bucket.ts";

const refuse = () => Promise.reject(new Error("refused"));

/** Returns a key with one version, whose content is saved with its history. */
async function openKey() {
  const stack = new AsyncDisposableStack();
  const target = stack.use(await startZs3());
  await createRemoteBucket(target, "copy");
  const { store, bucket, put } = stack.use(await openLocalBucket());
  const root = stack.use(openRemote(target, "copy"));
  const remote = stack.use(openRemote(target, `copy/${bucket}`, { sharesWith: root }));
  const storage = new RemotePast(root, remote, await store.findBucket(bucket));
  const { folder } = storage;
  const address = { bucket, key: "a" };
  const options = { store, address, remote, folder, copiesDeletions: true, isDeleted: () => true };
  const update = async (more = {}) => (await HistoryWriter.open({ ...options, ...more })).finish();
  await put("a", "first");
  await update();
  const [first] = (await folder.find("a")).versions;
  const assertKept = async () => {
    assertEquals((await folder.find("a"))?.versions.map(({ info }) => info.etag), [
      first.info.etag,
    ]);
    assert(await folder.hasContent(first));
  };
  return Object.assign(stack, { ...options, storage, put, update, first, assertKept });
}

Deno.test("a history is replaced only after the past has saved its old content", async () => {
  await using key = await openKey();
  await key.put("a", "second");
  await assertRejects(
    () => key.update({ past: { record: refuse, listUsed: () => [] } }),
    Error,
    "refused",
  );
  await key.assertKept();
});

Deno.test("a history follows its new content, and precedes the deletion of its old content", async () => {
  await using key = await openKey();
  await key.put("a", "second");
  for (const write of ["saveContent", "put"]) {
    key.folder[write] = refuse;
    await assertRejects(() => key.update(), Error, "refused");
    delete key.folder[write];
    await key.assertKept();
  }
  await key.update();
  assertEquals(await key.folder.hasContent(key.first), false);
});

Deno.test("a history keeps an absent version that no deletion names", async () => {
  await using key = await openKey();
  await key.store.delete(key.address);
  await key.update({ isDeleted: () => false });
  await key.assertKept();
});

Deno.test("a history is purged only after its content", async () => {
  await using key = await openKey();
  key.folder.deleteContent = refuse;
  const purge = { deletesCopy: true, isExpired: () => true, used: new Map() };
  await assertRejects(() => key.storage.purge("a", purge), Error, "refused");
  await key.assertKept();
});

Deno.test("a record of the past forgets content only after that is deleted", async () => {
  await using key = await openKey();
  const { storage, store, address, remote } = key;
  await key.put("b", "content");
  await copyObject(store, { ...address, key: "b" }, remote);
  const nowMs = Date.now() + 1;
  const keeping = { keepMs: 60_000, nowMs, changesMs: [nowMs], usage: { objects: 0, bytes: 0 } };
  await keepPast(storage, { key: "b", isDestructive: true }, keeping);
  const past = await findIntactPast(storage, "b");
  storage.discard = refuse;
  await assertRejects(
    () => replacePast(storage, past, { ...past, states: [] }, keeping),
    Error,
    "refused",
  );
  assertEquals(await findIntactPast(storage, "b"), past);
  // Content that the record still names is not discarded.
  await replacePast(storage, past, { ...past, isUnlisted: true }, keeping);
});

Deno.test("the chunks of an interrupted upload stay if a history names them", async () => {
  await using key = await openKey();
  await discardChunks(key.storage, { id: recordedIdOf(key.first), key: "a", size: 5 });
  await key.assertKept();
});

Deno.test("an erasure keeps the earlier histories while a lock preserves their chunks", async () => {
  await using key = await openKey();
  const earlier = encodeSealedHistory(await key.folder.find("a"));
  await key.folder.delete("a");
  const erased = [];
  const versions = {
    readNoncurrent: () => [earlier],
    erase: (_root, name) => (erased.push(name), { isPreserved: true }),
  };
  assert((await eraseEarlierHistories(key.storage, versions, "a", false)).isPreserved);
  assertEquals(erased, [...key.folder.listChunks(key.first)]);
});

Deno.test("a full target loses a history only after its content", async () => {
  await using key = await openKey();
  await key.store.delete(key.address);
  const erase = () => deleteUnrecorded({ store: key.store, ...key.address }, key.storage, "a");
  key.folder.deleteContent = refuse;
  await assertRejects(erase, Error, "refused");
  await key.assertKept();
});

Deno.test("an interrupted upload is erased only if the target retains none of it", async () => {
  await using key = await openKey();
  const { storage, folder } = key;
  const erase = (isPreserved: boolean) => {
    const versions = { isVersioned: true, erase: () => ({ isPreserved }) };
    const upload = { kind: "chunks", id: "0".repeat(32), key: "a", size: 5 };
    return eraseUpload({ storage }, versions, upload);
  };
  assertEquals([await erase(false), await erase(true)], [true, false]);
  folder.deleteChunks = () => false;
  assertEquals(await erase(false), false);
});
