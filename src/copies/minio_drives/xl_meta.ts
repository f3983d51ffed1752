/**
 * Parses `xl.meta`, which holds the versions of one MinIO object and the content of small versions.
 * The file consists of the magic "XL2 ", a major and a minor format version, and a sequence of
 * MessagePack values. The format is defined in MinIO's cmd/xl-storage-format-v2.go and
 * cmd/xl-storage-meta-inline.go.
 *
 * These fields of a version are not read:
 * - `EcAlgo` and `CSumAlgo` have only one value each: Reed-Solomon and HighwayHash.
 * - `EcN`, the number of parity shards, follows from `EcM` and `EcDist`.
 * - `Size` is the sum of `PartSizes`, and `PartIdx` only speeds up ranges of compressed objects.
 * - `PartETags` is empty once an upload is complete.
 *
 * These internal entries have no effect on what clients get:
 * - `replication-*` and the `*-timestamp` entries track MinIO's own replication. zs3 sends every
 *   imported version to the imported targets again.
 * - `archive-type` and `archive-info` cache the index of a ZIP file.
 * - `erasure-upgraded`, `healing` and `data-mov` record how MinIO wrote the shards.
 * - `actual-object-size` is used only for replicas of SSE-C objects, which are left out.
 * - `transition-tier`, `transitioned-*` and `tier-free-*` locate data in a remote tier. Such an
 *   object is left out because of its `transition-status`.
 */

import { Buffer, isUtf8 } from "node:buffer";
import { decode, decodeMulti } from "@msgpack/msgpack";
import { openXxhash64 } from "../../base/hashes/digests.ts";
import { toUuid } from "../../store/version_id.ts";

export type MinioVersion = MinioObject | MinioMarker;

export interface MinioMarker {
  readonly kind: "marker";
  /** The version id as 32 hex digits, or "null" for the null version. */
  readonly id: string;
  readonly modifiedMs: number;
  /** The sub-millisecond part of the timestamp, in nanoseconds. */
  readonly moreNs: number;
}

/** The object metadata that both on-disk formats provide. */
export interface ObjectMetadata extends Omit<MinioMarker, "kind"> {
  readonly kind: "object";
  readonly parts: readonly MinioPart[];
  /** Whether the object appears to come from a multipart upload. */
  readonly isMultipart: boolean;
  /** The headers that the client sent, plus `etag`, by lowercase name. */
  readonly headers: ReadonlyMap<string, string>;
  /** MinIO's internal metadata, by lowercase name without the `x-minio-internal-` prefix. */
  readonly notes: ReadonlyMap<string, string>;
  /** The checksums in MinIO's encoding. See checksum.ts. */
  readonly checksums: Uint8Array | undefined;
}

export interface MinioObject extends ObjectMetadata {
  /** The UUID of the directory next to xl.meta that holds the part files. */
  readonly folder: string;
  readonly dataShards: number;
  /** The zero-based shard of each drive, by its position in the set. Data shards come first. */
  readonly distribution: readonly number[];
  /**
   * The shard that this drive claims to hold. It is unreliable, because a CopyObject that changes
   * only metadata overwrites it with the drive's position.
   */
  readonly claimedShard: number;
  /** The number of stored bytes that are erasure-coded together. */
  readonly blockBytes: number;
  /** This drive's shard, if it is inlined in xl.meta. */
  readonly inline: Uint8Array | undefined;
}

export interface MinioPart {
  readonly number: number;
  /** The uncompressed size. */
  readonly size: number;
  /** The size after compression and encryption. */
  readonly storedSize: number;
}

/** Thrown for a metadata file that is damaged or has an unsupported format. */
export class UnknownFormat extends Error {}

export type Fields = { readonly [name: string]: unknown };

const HEAD_BYTES = 8;
/** The offset of the minor format version. */
const MINOR_AT = 6;
const TYPES = { object: 1, marker: 2 };
/** The size of MinIO's largest erasure set, and the block size of its releases before 2021. */
const SHARDS_MAX = 16;
const BLOCK_BYTES_MAX = 10 * 1024 * 1024;
const OPTIONS = { useBigInt64: true };
const INTERNAL = "x-minio-internal-";

/** Returns the versions, newest first. Throws UnknownFormat. */
export function parseXlMeta(bytes: Uint8Array): MinioVersion[] {
  if (new TextDecoder().decode(bytes.subarray(0, 4)) !== "XL2 ") {
    throw new UnknownFormat("its xl.meta does not begin with MinIO's file signature");
  }
  try {
    const [first, ...rest] = decodeMulti(bytes.subarray(HEAD_BYTES), OPTIONS);
    const [sum] = rest;
    // Files with minor version 1 have no checksum.
    const hasSum = first instanceof Uint8Array && bytes[MINOR_AT] !== 1;
    if (hasSum && sumOf(first) !== Number(sum)) throw new RangeError("wrong checksum");
    const inline = rest.find(isFields) ?? {};
    return entriesOf(first).flatMap((entry) => readVersion(entry, inline));
  } catch (cause) {
    if (cause instanceof UnknownFormat) throw cause;
    throw new UnknownFormat("its xl.meta is damaged", { cause });
  }
}

/** Returns the checksum, which is the low 32 bits of an XXH64. */
export function sumOf(bytes: Uint8Array): number {
  const hash = openXxhash64();
  hash.update(bytes);
  return new DataView(Uint8Array.fromBase64(hash.base64()).buffer).getUint32(4);
}

/**
 * Returns the version entries. Older files store them as a list, and newer files as a sequence in
 * which a short header precedes each entry.
 */
function entriesOf(first: unknown): Fields[] {
  if (!(first instanceof Uint8Array) && !isFields(first)) throw new RangeError("no versions");
  const list = first instanceof Uint8Array ? Array.from(decodeMulti(first, OPTIONS)) : [first];
  const [head] = list;
  if (isFields(head)) return asList(head["Versions"]).filter(isFields);
  const HEAD_VALUES = 3;
  return list.slice(HEAD_VALUES).filter((_, index) => index % 2 === 1)
    .map((value) => decode(value as Uint8Array, OPTIONS) as Fields);
}

function readVersion(entry: Fields, inline: Fields): MinioVersion[] {
  const marker = entry["DelObj"];
  if (Number(entry["Type"]) === TYPES.marker && isFields(marker)) {
    return isHidden(marker) ? [] : [{ kind: "marker", ...stampOf(marker) }];
  }
  const object = entry["V2Obj"];
  if (Number(entry["Type"]) !== TYPES.object || !isFields(object)) {
    throw new UnknownFormat("it was written by a MinIO from before 2021");
  }
  if (isHidden(object)) return [];
  const stamp = stampOf(object);
  const sizes = asList(object["PartASizes"] ?? object["PartSizes"]);
  const checksums = (object["MetaSys"] as Fields | undefined)?.[`${INTERNAL}crc`];
  const headers = stringsOf(object["MetaUsr"]);
  const storedSizes = asList(object["PartSizes"]);
  const own = inline[stamp.id === "null" ? "null" : toUuid(stamp.id)];
  return [{
    kind: "object",
    ...stamp,
    folder: toUuid(hexOf(object["DDir"])),
    dataShards: integerOf(object["EcM"], 1, SHARDS_MAX),
    distribution: asList(object["EcDist"] ?? [1]).map((each) => integerOf(each, 1, SHARDS_MAX) - 1),
    claimedShard: integerOf(object["EcIndex"] ?? 1, 1, SHARDS_MAX) - 1,
    blockBytes: integerOf(object["EcBSize"], 1, BLOCK_BYTES_MAX),
    parts: asList(object["PartNums"]).map((number, index) => ({
      number: Number(number),
      size: Number(sizes[index]),
      storedSize: integerOf(storedSizes[index], 0, Number.MAX_SAFE_INTEGER),
    })),
    isMultipart: headers.get("etag")?.includes("-") ?? false,
    headers,
    notes: splitMeta(object["MetaSys"]).notes,
    checksums: checksums instanceof Uint8Array ? checksums : undefined,
    inline: own instanceof Uint8Array ? own : undefined,
  }];
}

/**
 * Returns whether a client has deleted the version. MinIO retains it until the deletion has reached
 * the replication targets (`purgestatus`) or the remote tier (`free-version`).
 */
function isHidden({ MetaSys }: Fields): boolean {
  const entries = stringsOf(MetaSys);
  return entries.has(`${INTERNAL}free-version`) ||
    Boolean(entries.get(`${INTERNAL}purgestatus`) || entries.get("purgestatus"));
}

function integerOf(value: unknown, min: number, max: number): number {
  const number = Number(value);
  if (Number.isInteger(number) && number >= min && number <= max) return number;
  throw new RangeError("a number is out of range");
}

function stampOf({ ID, MTime }: Fields): Omit<MinioMarker, "kind"> {
  const id = hexOf(ID);
  const PER_MS = 1_000_000n;
  const time = BigInt(MTime as number | bigint);
  // The timestamp must fit in 64 bits. A single invalid date would make every listing of the bucket
  // fail.
  if (BigInt.asIntN(64, time) !== time) throw new RangeError("no time");
  return {
    id: /^0*$/.test(id) ? "null" : id,
    modifiedMs: Number(time / PER_MS),
    moreNs: Number(time % PER_MS),
  };
}

/** Splits metadata into the client's headers and MinIO's internal entries. */
export function splitMeta(value: unknown): Pick<ObjectMetadata, "headers" | "notes"> {
  const headers = new Map<string, string>();
  const notes = new Map<string, string>();
  for (const [name, text] of stringsOf(value)) {
    if (name.startsWith(INTERNAL)) notes.set(name.slice(INTERNAL.length), text);
    else headers.set(name, text);
  }
  return { headers, notes };
}

function stringsOf(value: unknown): ReadonlyMap<string, string> {
  return new Map(
    Object.entries(isFields(value) ? value : {}).map(([name, text]) => [
      name.toLowerCase(),
      text instanceof Uint8Array ? decodeValue(text) : String(text),
    ]),
  );
}

/** MinIO stores header bytes as they arrived. Latin-1 preserves those that are not UTF-8. */
function decodeValue(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString(isUtf8(bytes) ? "utf8" : "latin1");
}

function hexOf(value: unknown): string {
  return value instanceof Uint8Array ? value.toHex() : "";
}

export function asList(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}

export function isFields(value: unknown): value is Fields {
  return typeof value === "object" && value !== null && !Array.isArray(value) &&
    !(value instanceof Uint8Array);
}
