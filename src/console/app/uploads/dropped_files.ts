/** Collects selected or dropped files with their relative paths. */

export interface FoundFile {
  /** The relative path, such as "holiday/beach.jpg". */
  readonly path: string;
  readonly file: File;
}

/**
 * Yields the dropped files, including those in folders. The entries are collected up front, because
 * the DataTransfer is only valid during the drop event.
 */
export async function* droppedFiles(data: DataTransfer): AsyncGenerator<FoundFile> {
  const entries = Array.from(data.items).flatMap((item) => item.webkitGetAsEntry() ?? []);
  for (const entry of entries) yield* filesBelow(entry);
}

export function chosenFiles(files: FileList): readonly FoundFile[] {
  return Array.from(files, (file) => ({ path: file.webkitRelativePath || file.name, file }));
}

async function* filesBelow(entry: FileSystemEntry): AsyncGenerator<FoundFile> {
  if (entry.isFile) {
    const source = entry as FileSystemFileEntry;
    const file = await new Promise<File>((resolve, reject) => source.file(resolve, reject));
    yield { path: entry.fullPath.slice(1), file };
    return;
  }
  const reader = (entry as FileSystemDirectoryEntry).createReader();
  // `readEntries` returns batches of up to 100 entries, and an empty batch at the end.
  while (true) {
    const entries = await new Promise<FileSystemEntry[]>((resolve, reject) =>
      reader.readEntries(resolve, reject)
    );
    if (entries.length === 0) return;
    for (const inner of entries) yield* filesBelow(inner);
  }
}
