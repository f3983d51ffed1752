/** A body that is read in chunks, whose buffers the reader may hand back. */

export interface ByteSource {
  /**
   * Returns at least one byte, or undefined at the end. The caller owns the bytes. `spare` is a
   * previously returned chunk, or a view of one, whose buffer may be reused.
   */
  read(spare?: Uint8Array): Promise<Uint8Array | undefined>;
}
