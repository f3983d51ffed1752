/** Compares the content of two files. */

import { Buffer } from "node:buffer";
import { type Files, type OpenFile, openToRead, READ_BUFFER_BYTES } from "./files.ts";

/**
 * Returns true only if it has read the same first `size` bytes from both files. `pace` is called
 * after each step with its number of bytes.
 */
export async function haveEqualBytes(
  files: Pick<Files, "open">,
  path: string,
  otherPath: string,
  size: number,
  pace: (bytes: number) => Promise<void>,
): Promise<boolean> {
  using file = await openToRead(files, path);
  using other = await openToRead(files, otherPath);
  return file !== undefined && other !== undefined && await readEqualBytes(file, other, size, pace);
}

/** Works like `haveEqualBytes` for the next `size` bytes of two open files. */
export async function readEqualBytes(
  file: OpenFile,
  other: OpenFile,
  size: number,
  pace: (bytes: number) => Promise<void>,
): Promise<boolean> {
  const buffer = new Uint8Array(Math.min(size, READ_BUFFER_BYTES));
  const otherBuffer = new Uint8Array(buffer.length);
  for (let left = size; left > 0;) {
    const count = await file.read(buffer.subarray(0, left));
    if (count === 0 || await other.read(otherBuffer.subarray(0, count)) !== count) return false;
    if (Buffer.compare(buffer.subarray(0, count), otherBuffer.subarray(0, count)) !== 0) {
      return false;
    }
    left -= count;
    await pace(count);
  }
  return true;
}
