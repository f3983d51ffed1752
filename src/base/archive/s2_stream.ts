/**
 * Decodes a stream of Snappy or S2 frames:
 * https://github.com/google/snappy/blob/main/framing_format.txt
 */

import { Buffer } from "node:buffer";
import { checksumOf } from "../hashes/checksum.ts";
import { CorruptBlock, decompressBlock } from "./s2_block.ts";
import { ByteReader } from "../bytes.ts";

const COMPRESSED = 0x00;
const UNCOMPRESSED = 0x01;
/**
 * The first frame type that a decoder may skip. This range includes padding and the stream
 * identifier.
 */
const SKIPPABLE = 0x80;
/** S2's maximum block size. Snappy's maximum is 64 KiB. */
export const S2_BLOCK_BYTES_MAX = 4 * 1024 * 1024;

/** Yields the decompressed blocks. Throws CorruptBlock if the stream is corrupt or truncated. */
export async function* decompressS2(
  compressed: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  const reader = new ByteReader(compressed[Symbol.asyncIterator]());
  for (let head = await reader.read(4); head.length > 0; head = await reader.read(4)) {
    const [type = 0, low = 0, middle = 0, high = 0] = head;
    const length = low + 256 * middle + 65536 * high;
    const bytes = await reader.read(length);
    const isComplete = head.length === 4 && bytes.length === length;
    if (!isComplete || (type < SKIPPABLE && length < 4)) throw new CorruptBlock("truncated frame");
    if (type >= SKIPPABLE) continue;
    if (type > UNCOMPRESSED) throw new CorruptBlock(`unknown frame type ${type}`);
    const content = bytes.subarray(4);
    const block = type === COMPRESSED ? decompressBlock(content, S2_BLOCK_BYTES_MAX) : content;
    if (Buffer.from(bytes).readUInt32LE() !== maskedCrc(block)) {
      throw new CorruptBlock("frame checksum mismatch");
    }
    yield block;
  }
}

function maskedCrc(bytes: Uint8Array): number {
  const crc = Buffer.from(checksumOf("CRC32C", bytes), "base64").readUInt32BE();
  return (((crc >>> 15) | (crc << 17)) + 0xa282ead8) >>> 0;
}
