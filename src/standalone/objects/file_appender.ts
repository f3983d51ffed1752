/**
 * Prepares appends. It continues an object's MD5, CRC and piece sums from the state in its row, and
 * reads the object only if that state is missing or wrong.
 */

import { concat } from "@std/bytes/concat";
import { allSettled } from "../../base/async/concurrency.ts";
import { look } from "../../base/disk/lookups.ts";
import { isWithin, parentsOf } from "../../base/disk/paths.ts";
import { resumeMd5 } from "../../base/hashes/body_md5.ts";
import {
  combineFullObject,
  isChecksumTypeAllowed,
  openDigest,
} from "../../base/hashes/checksum.ts";
import {
  INITIAL_MD5,
  InlineMd5,
  MD5_BLOCK_BYTES,
  type ResumedMd5,
} from "../../base/hashes/md5_state.ts";
import {
  type AnnouncedTail,
  type Appender,
  BlobGone,
  type Blobs,
  type Grown,
  type Growth,
} from "../../store/blobs.ts";
import { TRAILER_BYTES } from "../../store/encryption/chunk_format.ts";
import { endsWithTrailer } from "../../store/encryption/trailer.ts";
import { findContentHash } from "../../store/etag_hash.ts";
import { chunksOf } from "../../store/hashed_body.ts";
import type { StoredObject } from "../../store/model.ts";
import type { Body, Checksum, ChecksumValue, ObjectInfo } from "../../store/object_store.ts";
import { cannotAppend, cannotAppendTrailer } from "../../store/rules/append.ts";
import { withMeta } from "../../store/rules/changes.ts";
import type { HotObject } from "../catalog/hot_objects.ts";
import { findGrowth } from "../catalog/saved_growth.ts";
import { mayWriteInPlace } from "../files/file_steps.ts";
import { GrowingSums } from "../files/sums/growing_sums.ts";
import type { BlobReader } from "./blob_reader.ts";
import type { BlobGrowth, FileBlob } from "./file_blob.ts";
import type { FileStoreContext } from "./file_store_context.ts";

/** The operations of FileBlobs that an append uses. */
export interface AppendParts extends Pick<Blobs<FileBlob>, "write"> {
  readonly reader: BlobReader;
  /** Accounts for the space of `bytes`. Throws StorageFull. */
  requireRoom(bucket: string, bytes: number): Promise<void>;
}

type Base = StoredObject<FileBlob>;

/** The hashes of an object, before the new bytes. */
interface Hashes {
  readonly md5: ResumedMd5;
  readonly crc: ChecksumValue;
  readonly sums: GrowingSums | undefined;
}

export class FileAppender implements Appender<FileBlob> {
  readonly #context: FileStoreContext;
  readonly #parts: AppendParts;

  constructor(context: FileStoreContext, parts: AppendParts) {
    this.#context = context;
    this.#parts = parts;
  }

  requireBucket(bucket: string): void {
    if (!this.#context.tree.places.folders.has(bucket)) return;
    throw cannotAppend("in a served folder, because its owner may write to the file meanwhile");
  }

  async open(base: Base, announced: AnnouncedTail): Promise<Growth<FileBlob>> {
    const { sizeHint, checksumAlgorithm } = announced;
    this.#context.journal.appends.syncAhead(base.info);
    const oldEnd = await this.#parts.reader.readEnd(base.info, base.blob, TRAILER_BYTES);
    const hashes = await this.#resume(base, oldEnd, sizeHint) ?? await this.#read(base, sizeHint);
    const { md5, crc, sums } = hashes;
    // The request's own checksum may have another algorithm than the object's.
    const tailCrc = checksumAlgorithm === crc.algorithm ? undefined : openDigest(crc.algorithm);
    let size = 0;
    let end = oldEnd;
    return {
      take(chunk) {
        size += chunk.length;
        end = concat([end, chunk.subarray(-TRAILER_BYTES)]).subarray(-TRAILER_BYTES);
        tailCrc?.update(chunk);
        sums?.update(chunk);
        return md5.take(chunk);
      },
      extend: async (tail, sent) => {
        // Such a file would be decrypted after a loss of the catalog. See `StoreCore.commit`.
        if (endsWithTrailer(end)) throw cannotAppendTrailer();
        const growth = {
          md5: await md5.saveWords(),
          sums: sums?.end(),
          saveSums: () => sums?.save(),
        };
        const tailValue = tailCrc?.base64() ?? sent?.value;
        if (tailValue === undefined) throw new TypeError("the announced checksum is missing");
        const checksum = combine(crc, base.info.size, tailValue, size);
        return {
          md5: await md5.digest(),
          checksum,
          ...await this.#place(base, tail, size, growth),
        };
      },
      [Symbol.dispose]: () => md5[Symbol.dispose](),
    };
  }

  /** Returns undefined unless the saved state and the last bytes yield the recorded hash. */
  async #resume(
    { info, blob }: Base,
    end: Uint8Array,
    sizeHint: number | undefined,
  ): Promise<Hashes | undefined> {
    const { md5Thread, sums: store, verifiesReads } = this.#context;
    const { size } = info;
    const saved = findGrowth(hotOf(blob).row);
    const hash = findContentHash(info);
    const crc = findCrc(info);
    if (saved === undefined || hash === undefined || crc === undefined) return undefined;
    const rest = end.subarray(end.length - size % MD5_BLOCK_BYTES);
    const state = { words: saved.md5, size: size - rest.length };
    const proof = new InlineMd5(state);
    await proof.take(rest);
    if (await proof.digest() !== hash) return undefined;
    const content = { hash, size, grown: saved.sums };
    const sums = GrowingSums.resume(store, content, () => this.#newId(), sizeHint);
    // Lost sums are worth one read of the object, but only if the next append can continue them.
    if (sums === undefined && verifiesReads && store.canSave) return undefined;
    using opened = new DisposableStack();
    const md5 = opened.use(resumeMd5(md5Thread.share(sizeHint), sizeHint, state));
    await md5.take(rest);
    opened.move();
    return { md5, crc, sums };
  }

  /** Reads and verifies the whole object, so that its new hashes hide no damage. */
  async #read({ info, blob }: Base, sizeHint: number | undefined): Promise<Hashes> {
    const { md5Thread, sums: store } = this.#context;
    const total = sizeHint === undefined ? undefined : info.size + sizeHint;
    using opened = new DisposableStack();
    const md5 = opened.use(resumeMd5(md5Thread.share(total), total, INITIAL_MD5));
    const algorithm = findCrc(info)?.algorithm ?? "CRC64NVME";
    const crc = openDigest(algorithm);
    const sums = new GrowingSums(store, this.#newId());
    using object = await this.#parts.reader.open(info, blob, "verification");
    for await (const chunk of chunksOf(object)) {
      crc.update(chunk);
      sums.update(chunk);
      await md5.take(chunk);
    }
    opened.move();
    return { md5, crc: { algorithm, value: crc.base64() }, sums };
  }

  /** Returns a blob that extends the key's file in place, or else a longer copy of the object. */
  async #place(
    base: Base,
    tail: FileBlob,
    size: number,
    growth: BlobGrowth,
  ): Promise<Pick<Grown<FileBlob>, "blob" | "isCopy">> {
    const { catalog, journal, tree } = this.#context;
    const { bucket, key } = base.info;
    if (journal.findPending(bucket, key) !== undefined) await journal.appends.awaitFile(base.info);
    if (await tree.run(bucket, mayWriteInPlace, bucket, key)) {
      if (tail.kind === "temp") await this.#parts.requireRoom(bucket, size);
      await this.#syncIfForeign(base);
      return { blob: withGrowth(tail, { ...growth, isTail: true }), isCopy: false };
    }
    // A file that has replaced the one of `base` says nothing about the need for a copy.
    if (!catalog.read.isCurrent(hotOf(base.blob))) throw new BlobGone();
    const target = { bucket, key, sizeHint: base.info.size + size };
    const { blob } = await this.#parts.write(target, this.#readBoth(base, tail, size));
    return { blob: withGrowth(blob, growth), isCopy: true };
  }

  /** Syncs a file that another program has written, because the append is lost without it. */
  async #syncIfForeign({ info }: Base): Promise<void> {
    const { files, tree, isStrict } = this.#context;
    if (!isStrict || info.arrivedMs === undefined) return;
    const path = await look(() => tree.findFile(info.bucket, info.key)?.path);
    if (path === undefined) throw new BlobGone();
    const root = tree.bucketPath(info.bucket);
    const folders = parentsOf(path).filter((folder) => isWithin(root, folder));
    await allSettled([files.sync(path), ...folders.map((folder) => tree.folderSyncs.sync(folder))]);
  }

  async *#readBoth({ info, blob }: Base, tail: FileBlob, size: number): Body {
    const { reader } = this.#parts;
    using head = await reader.open(info, blob, "verification");
    yield* chunksOf(head);
    using rest = await reader.open({ ...withMeta(info, info.meta), size }, tail, "comparison");
    yield* chunksOf(rest);
  }

  #newId(): string {
    return this.#context.random.bytes(7).toHex();
  }
}

function hotOf(blob: FileBlob): HotObject {
  if ("hot" in blob && blob.hot !== undefined) return blob.hot;
  throw new TypeError("only the current version can be appended to");
}

function withGrowth(blob: FileBlob, growth: BlobGrowth): FileBlob {
  if (blob.kind === "bytes" || blob.kind === "temp") return { ...blob, growth };
  throw new TypeError("the blob belongs to another version");
}

/** Returns the object's checksum if it is a CRC of all bytes, which can be continued. */
function findCrc({ meta: { checksum } }: ObjectInfo): ChecksumValue | undefined {
  const isCrc = checksum?.type === "FULL_OBJECT" &&
    isChecksumTypeAllowed(checksum.algorithm, "FULL_OBJECT");
  return isCrc ? checksum : undefined;
}

function combine(old: ChecksumValue, oldSize: number, tail: string, size: number): Checksum {
  const { algorithm } = old;
  const pieces = [{ value: old.value, size: oldSize }, { value: tail, size }];
  return { algorithm, value: combineFullObject(algorithm, pieces), type: "FULL_OBJECT" };
}
