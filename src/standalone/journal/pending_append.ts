/** Reads an object whose last bytes are in an `append` entry, and may be missing from its file. */

import { type Files, type OpenFile, openToRead } from "../../base/disk/files.ts";
import type { CatalogSession } from "../catalog/catalog_session.ts";
import type { ObjectSnapshot } from "../catalog/object_snapshot.ts";
import type { TempFiles } from "../files/temp_files.ts";
import { type JournalEntry, parsePredecessors } from "./journal_entry.ts";

export interface PendingAppend {
  /** The position of the bytes in the object. The file has everything before it. */
  readonly offset: number;
  /** The bytes, or the absolute path of their temp file. */
  readonly tail: Uint8Array | string;
}

/** The calls with which a file is read. */
export type ReadFile = Pick<OpenFile, "read" | "readSync" | "seekSync" | "close">;

export function offsetOf({ predecessors }: Pick<JournalEntry, "predecessors">): number {
  return predecessors?.[0]?.[0] ?? 0;
}

/** Describes an entry from the catalog. Returns undefined unless it is an unsettled append. */
export function findPendingAppend(
  read: CatalogSession,
  temps: TempFiles,
  entry: ObjectSnapshot["entry"],
): PendingAppend | undefined {
  if (entry?.action !== "append") return undefined;
  const offset = offsetOf({ predecessors: parsePredecessors(entry.baseline) });
  const tail = entry.temp === null ? read.findJournalBody(entry.seq) : temps.path(entry.temp);
  return tail === undefined ? undefined : { offset, tail };
}

/** Opens the whole object. Returns undefined if its file or its temp file is missing. */
export async function openAppended(
  files: Pick<Files, "open">,
  path: string,
  append: PendingAppend,
): Promise<OpenFile | undefined> {
  using opened = new DisposableStack();
  const head = opened.use(await openToRead(files, path));
  const tail = head && await openTail(files, append);
  if (head === undefined || tail === undefined) return undefined;
  opened.move();
  return joinFiles(head, append.offset, tail);
}

/** Opens the bytes of the entry. Returns undefined if their temp file is missing. */
export async function openTail(
  files: Pick<Files, "open">,
  { tail }: PendingAppend,
): Promise<ReadFile | undefined> {
  if (typeof tail === "string") return await openToRead(files, tail);
  let position = 0;
  const readSync = (buffer: Uint8Array): number => {
    const bytes = tail.subarray(position, position + buffer.length);
    buffer.set(bytes);
    position += bytes.length;
    return bytes.length;
  };
  return {
    readSync,
    read: (buffer) => Promise.resolve(readSync(buffer)),
    seekSync: (offset) => void (position = offset),
    close() {},
  };
}

/** Presents the first `offset` bytes of `head` and all of `tail` as one read-only file. */
function joinFiles(head: ReadFile, offset: number, tail: ReadFile): OpenFile {
  let position = 0;
  const select = (buffer: Uint8Array): [ReadFile, Uint8Array] => {
    const isHead = position < offset;
    const file = isHead ? head : tail;
    file.seekSync(isHead ? position : position - offset);
    return [file, isHead ? buffer.subarray(0, offset - position) : buffer];
  };
  const advance = (count: number): number => {
    position += count;
    return count;
  };
  const close = (): void => [head, tail].forEach((file) => file.close());
  const refuse = (): never => {
    throw new TypeError("an object with a pending append is only open for reading");
  };
  return {
    readSync(buffer) {
      const [file, piece] = select(buffer);
      return advance(file.readSync(piece));
    },
    async read(buffer) {
      const [file, piece] = select(buffer);
      return advance(await file.read(piece));
    },
    seekSync: (to) => void (position = to),
    close,
    [Symbol.dispose]: close,
    write: refuse,
    writeSync: refuse,
    setMtime: refuse,
    backdate: refuse,
    sync: refuse,
  };
}
