/** Formats a served folder for the commands that messages suggest. */

/** Returns the entry of `--buckets` that serves the folder. */
export function formatFolderEntry(
  bucket: string,
  { path, isReadOnly }: { readonly path: string; readonly isReadOnly: boolean },
): string {
  const escaped = path.replace(/[,:%]| $/g, encodeURIComponent);
  return `${bucket}:dir=${escaped}${isReadOnly ? ":readonly" : ""}`;
}
