/**
 * Finds the blobs that Bazel's messages name. The field numbers are those of
 * build/bazel/remote/execution/v2/remote_execution.proto in github.com/bazelbuild/remote-apis.
 */

import { BinaryReader, WireType } from "@bufbuild/protobuf/wire";
import type { TimeSlice } from "../../base/async/concurrency.ts";

export interface BlobReference {
  /** "tree" if the blob is a `Tree` message, which names further blobs. */
  readonly kind: "file" | "tree";
  readonly hash: string;
  readonly size: number;
}

/** The fields of a message that lead to digests, by number. */
export interface Schema {
  readonly [field: number]: Schema | BlobReference["kind"];
}

export const ACTION_RESULT: Schema = {
  2: { 2: "file" }, // output_files.digest
  3: { 3: "tree" }, // output_directories.tree_digest
  6: "file", // stdout_digest
  8: "file", // stderr_digest
};
const DIRECTORY: Schema = { 1: { 2: "file" } }; // files.digest
export const TREE: Schema = { 1: DIRECTORY, 2: DIRECTORY }; // root and children

const HASH_CHARS_MIN = 32; // MD5, the shortest of the protocol's hashes

/** Returns the blobs that a message names, or undefined if the bytes are not such a message. */
export async function findReferences(
  message: Uint8Array,
  schema: Schema,
  turn: TimeSlice,
): Promise<BlobReference[] | undefined> {
  const references: BlobReference[] = [];
  try {
    for (const reference of readReferences(message, schema)) {
      // Bazel never downloads the empty blob, and need not upload it.
      if (reference !== undefined && reference.size !== 0) references.push(reference);
      if (turn.isOver) await turn.rest();
    }
    return references;
  } catch {
    return undefined;
  }
}

/** Yields each reference. Yields undefined before every field, so that the caller can pause. */
function* readReferences(
  message: Uint8Array,
  schema: Schema,
): Generator<BlobReference | undefined> {
  const reader = new BinaryReader(message);
  while (reader.pos < reader.len) {
    yield undefined;
    const [number, type] = reader.tag();
    const field = type === WireType.LengthDelimited ? schema[number] : undefined;
    if (field === undefined) reader.skip(type, number);
    else if (typeof field === "object") yield* readReferences(reader.bytes(), field);
    else yield parseDigest(reader.bytes(), field);
  }
}

function parseDigest(message: Uint8Array, kind: BlobReference["kind"]): BlobReference {
  const reader = new BinaryReader(message);
  let hash = "";
  let size = 0;
  while (reader.pos < reader.len) {
    const [number, type] = reader.tag();
    if (number === 1 && type === WireType.LengthDelimited) hash = reader.string();
    else if (number === 2 && type === WireType.Varint) size = Number(reader.int64());
    else reader.skip(type, number);
  }
  // The minimum length also bounds the number of references in a message.
  if (size !== 0 && hash.length < HASH_CHARS_MIN) throw new RangeError("not a digest");
  return { kind, hash, size };
}
