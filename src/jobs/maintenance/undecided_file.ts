/** Describes a file in a served folder that may have been either edited or damaged. */

import type { Problem } from "../../base/problem.ts";
import type { DamagedObject } from "../../store/damaged_objects.ts";
import type { ServedFile } from "./integrity.ts";

export function undecidedFile(
  { bucket, key, reason }: DamagedObject,
  { path, isReadOnly }: ServedFile,
): Problem {
  const subject = `${bucket}/${key}`;
  const command = `zs3 repair ${quoteForShell(subject)}`;
  const restoring = isReadOnly
    ? "Otherwise copy an intact file over it, because zs3 may not write to this folder"
    : `To restore it from a mirror or another replication target, run: ${command} --keep=copy`;
  return {
    kind: "undecided-file",
    subject,
    message: `${subject} is damaged or was edited: ${reason}. ` +
      `zs3 has changed neither the file ${path} nor its copies`,
    remedy: `To keep the file as it is, run: ${command} --keep=file (this updates the copies). ` +
      restoring,
  };
}

/** Quotes a word for a POSIX shell, because any client can choose a key. */
function quoteForShell(word: string): string {
  return /^[\w./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;
}
