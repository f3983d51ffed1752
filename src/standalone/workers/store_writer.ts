/** The main thread's service that commits writes on behalf of workers. */

import { PARENT_OWNER } from "../../base/hashes/md5_memory.ts";
import { releaseRings } from "../../base/hashes/ring_md5.ts";
import type { BlobTarget } from "../../store/blobs.ts";
import { type BodyPlace, type FileBlobs, receivedBlob } from "../objects/file_blobs.ts";
import { ReceivedFile } from "../files/part_places.ts";
import { HashedBody } from "../../store/hashed_body.ts";
import type * as api from "../../store/object_store.ts";

/** The operations that a worker's store delegates to the main thread. */
export interface StoreWriter {
  /** See `FileBlobs.openPlace`. */
  openPlace(target: BlobTarget): Promise<BodyPlace>;
  /** See `CacheRoom.make`. */
  makeRoom(bucket: string, bytes: number, uploadId?: string): Promise<void>;
  /** Releases the destination of a body that was not received completely. */
  closePlace(target: BlobTarget, at: BodyPlace): Promise<void>;
  /** Puts a file at the front of the hashing job's queue. */
  wantHash(file: api.KeyAddress): Promise<void>;
  put(request: Whole<api.PutRequest>): Promise<api.ObjectInfo>;
  putPart(request: Whole<api.PutPartRequest>): Promise<api.PartInfo>;
  delete: api.ObjectStore["delete"];
}

/** A request whose body has been received completely. */
type Whole<Request extends api.PutRequest | api.PutPartRequest> =
  & Omit<Request, "body" | "finalize" | "sizeHint">
  & {
    readonly digest: api.BodyDigest;
    readonly body: Uint8Array<ArrayBuffer> | BodyPlace;
    readonly finalized: ReturnType<Request["finalize"]>;
  };

let lastMd5Owner = PARENT_OWNER;

/**
 * Creates one worker's StoreWriter on the main thread. Dispose of it when that worker has ended, to
 * free the MD5 buffers of the bodies that it was receiving.
 */
export function storeWriter(store: api.ObjectStore, blobs: FileBlobs): StoreWriter & Disposable {
  const md5Owner = ++lastMd5Owner;
  let md5Memory: SharedArrayBuffer | undefined;
  const discard = async (target: BlobTarget, { place, mtime }: BodyPlace) => {
    const { blob } = receivedBlob(target, new ReceivedFile(place, mtime, { md5: "", size: 0 }));
    await blobs.discard(blob);
  };
  const write = async <Finalized, T>(
    target: BlobTarget,
    { body, digest, finalized }: Pick<Whole<api.PutRequest>, "body" | "digest"> & {
      finalized: Finalized;
    },
    commit: (fields: { body: api.Body; sizeHint: number; finalize: () => Finalized }) => Promise<T>,
  ) => {
    const use = (body: api.Body) =>
      commit({ body, sizeHint: digest.size, finalize: () => finalized });
    if (body instanceof Uint8Array) return await use(new HashedBody(body, digest));
    const received = new ReceivedFile(body.place, body.mtime, digest, body.end);
    try {
      return await use(received);
    } catch (error) {
      // If the store took the file, it has already released the location, which may be in use
      // again.
      if (!received.isTaken) await discard(target, body);
      throw error;
    }
  };
  return {
    async openPlace(target) {
      const at = await blobs.openPlace(target);
      md5Memory = at.md5Memory ?? md5Memory;
      return { ...at, md5Owner };
    },
    makeRoom: (bucket, bytes, uploadId) => blobs.makeRoom(bucket, bytes, uploadId),
    closePlace: discard,
    wantHash: (file) => Promise.resolve(blobs.wantHash(file)),
    delete: (target, condition, cause) => store.delete(target, condition, cause),
    put: (request) => write(request, request, (fields) => store.put({ ...request, ...fields })),
    putPart: (request) =>
      write(partTarget(request), request, (fields) => store.putPart({ ...request, ...fields })),
    [Symbol.dispose]: () => md5Memory && releaseRings(md5Memory, md5Owner),
  };
}

export function partTarget(
  { bucket, key, uploadId, number }: Omit<api.PutPartRequest, "body" | "finalize">,
) {
  return { bucket, key, part: { uploadId, number } };
}
