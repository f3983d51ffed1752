/** Names the first entries of a selection, and counts the others. */

import { formatCount } from "../../parts/format.ts";
import type { Selection } from "./selection.ts";

const NAMES_MAX = 10;

export function EntryNames({ entries }: Pick<Selection, "entries">) {
  return (
    <>
      {entries.slice(0, NAMES_MAX).map(({ key }) => <p key={key} class="key">{key}</p>)}
      {entries.length > NAMES_MAX && <p>and {formatCount(entries.length - NAMES_MAX)} more</p>}
    </>
  );
}
