/**
 * The standalone store on a worker. It reads the catalog and the files, and receives bodies. The
 * main thread commits every change, and handles files that were modified externally.
 */

import { openBodyMd5 } from "../../base/hashes/body_md5.ts";
import type { Blobs, BlobTarget } from "../../store/blobs.ts";
import type { FileBlob } from "../objects/file_blob.ts";
import { FileBlobs } from "../objects/file_blobs.ts";
import type { FileStoreContext } from "../objects/file_store_context.ts";
import { receiveBody } from "../objects/receive.ts";
import { encryptionOfNew } from "../../store/encryption/bucket_encryption.ts";
import { hashBody, INLINE_BODY_BYTES_MAX } from "../../store/hashed_body.ts";
import { FileIndex } from "../file_index.ts";
import type * as api from "../../store/object_store.ts";
import { Store } from "../../store/store.ts";
import { type WorkerStore, workerStore } from "../../store/worker_store.ts";
import { needMainThread, onlyListed } from "../../base/main_thread_needed.ts";
import { openSharedContext, type SharedStore } from "./shared_store.ts";
import { partTarget, type StoreWriter } from "./store_writer.ts";

/**
 * Opens a worker's store. This function and all methods of the store may throw MainThreadNeeded.
 */
export function openWorkerStore(shared: SharedStore, writer: StoreWriter): WorkerStore {
  const context = openSharedContext(shared);
  const index = new FileIndex(context);
  // If the message is lost, the next range sends it again.
  context.learner.onWanted = (file) => void writer.wantHash(file).catch(() => {});
  const fileBlobs = new FileBlobs(context);
  const blobs = onlyListed<Blobs<FileBlob>>({
    requireSound(info) {
      if (context.damaged.hasUnsaved) needMainThread();
      fileBlobs.requireSound(info);
    },
    open(info, blob, purpose) {
      // Only the main thread has the master keys.
      const { encryption } = info.meta;
      if (encryption !== undefined && encryption.kind !== "customer") needMainThread();
      return fileBlobs.open(info, blob, purpose);
    },
  });
  const store = new Store(index, blobs);
  const receive = createReceiver(context, writer);
  return workerStore(store, {
    async put({ body, finalize, sizeHint, ...request }) {
      const { bucket, key, encryption, condition } = request;
      if (sizeHint !== undefined && sizeHint <= INLINE_BODY_BYTES_MAX) {
        const { bytes, digest } = await hashBody(body);
        return await writer.put({ ...request, body: bytes, digest, finalized: finalize(digest) });
      }
      if (encryptionOfNew(index.knownSettings(bucket), encryption) !== undefined) needMainThread();
      await store.checkEarly(request, condition);
      const received = await receive({ bucket, key, sizeHint }, body);
      return await writer.put({ ...request, ...received, finalized: finalize(received.digest) });
    },
    delete: ({ bucket, key, versionId }, condition, cause) =>
      writer.delete({ bucket, key, versionId }, condition, cause),
    async putPart({ body, finalize, sizeHint, ...request }) {
      if ((await store.findUpload(request)).meta.encryption !== undefined) needMainThread();
      const received = await receive({ ...partTarget(request), sizeHint }, body);
      return await writer.putPart({
        ...request,
        ...received,
        finalized: finalize(received.digest),
      });
    },
  });
}

/** Returns a function that writes a body to a destination that the main thread assigns. */
function createReceiver(
  { tree, temps, files, folders, isStrict, sums, verifiesReads }: FileStoreContext,
  writer: StoreWriter,
) {
  return async (target: BlobTarget, body: api.Body) => {
    tree.disks.of(target.bucket); // Forwards the request for an extra disk.
    const { md5Memory, md5Owner, ...at } = await writer.openPlace(target);
    const openMd5 = () => openBodyMd5(md5Memory, target.sizeHint, md5Owner);
    const { bucket } = target;
    // The temp name reveals whether the bucket is a mount point (see `TempFiles.newName`).
    temps.setMount(bucket, at.place.temp.includes("/"));
    const reserve = folders.reserveOf(bucket);
    const options = { temps, files, reserve, openMd5, bucket, isSynced: isStrict, bytesMax: -1 };
    const makeRoom = (bytes: number) => writer.makeRoom(bucket, bytes, target.part?.uploadId);
    try {
      const received = await receiveBody(body, {
        ...options,
        ...at,
        makeRoom,
        sums: verifiesReads ? sums : undefined,
      });
      const end = received.kind === "temp" ? received.end : undefined;
      return { body: { ...at, end }, digest: received.digest };
    } catch (error) {
      await writer.closePlace(target, at);
      throw error;
    }
  };
}
