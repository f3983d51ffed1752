/** Builds JPEG files with the layout of a camera's. */

import { Buffer } from "node:buffer";

/** Inserts an Exif segment with an orientation and a preview at the start of `photo`. */
export function withPreview(photo: Uint8Array, preview: Uint8Array, orientation = 1): Uint8Array {
  const secondDirectory = 26;
  const previewOffset = 56;
  // A directory has a count, entries (a tag, a type, a count and a value), and the next offset.
  const tiff = words(
    ...[0x4d4d, 42, 0, 8],
    ...[1, 0x112, 3, 0, 1, orientation, 0, 0, secondDirectory],
    ...[2, 0x201, 4, 0, 1, 0, previewOffset, 0x202, 4, 0, 1, 0, preview.length, 0, 0],
  );
  const exif = Buffer.concat([Buffer.from("Exif\0\0"), tiff, preview]);
  return Buffer.concat([words(0xffd8, 0xffe1, exif.length + 2), exif, photo.subarray(2)]);
}

function words(...values: number[]): Buffer {
  const bytes = Buffer.alloc(2 * values.length);
  values.forEach((value, at) => bytes.writeUInt16BE(value, 2 * at));
  return bytes;
}
