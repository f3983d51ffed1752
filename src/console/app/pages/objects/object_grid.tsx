/** The grid of a folder's entries, with thumbnails of its pictures and videos. */

import { describeAbsence } from "../../api/history.ts";
import { Icon } from "../../parts/icon.tsx";
import { iconOf } from "./file_kinds.ts";
import {
  entryAttributes,
  EntryLink,
  type EntryProps,
  EntrySelector,
  type ObjectListProps,
  RestoreButton,
  SelectAll,
  useEntryRows,
} from "./object_list.tsx";
import { useThumbnail } from "./thumbnails.ts";
import { isUndecodable } from "./undecodable.ts";
import type { Layout } from "./use_rows.ts";

const TILE_PIXELS_MIN = 160;
const COLUMNS_MIN = 3;
/** The height of a tile's name. It must match `.tiles .name` in style/4_objects.css. */
const NAME_PIXELS = 26;

export function ObjectGrid(props: ObjectListProps) {
  const { entries, isComplete, onEnd } = props;
  const rows = useEntryRows(props, layoutOf);
  const { first, end, columns, rowPixels } = rows;
  const style = {
    gridTemplateColumns: `repeat(${columns}, minmax(0, 1fr))`,
    gridAutoRows: `${rowPixels}px`,
    height: `${Math.ceil(entries.length / columns) * rowPixels}px`,
    paddingTop: `${Math.floor(first / columns) * rowPixels}px`,
  };
  return (
    <>
      <label class="select-all">
        <SelectAll selector={props.selector} />Select all
      </label>
      <div class="scroll grid" ref={rows.ref}>
        <ul class="tiles" style={style}>
          {entries.slice(first, end).map((entry, at) => (
            <Tile key={entry.key} {...props} {...{ entry, rows }} index={first + at} />
          ))}
        </ul>
        {!isComplete && onEnd && <p class="hint more" role="status">Loading more…</p>}
      </div>
    </>
  );
}

function layoutOf(widthPixels: number): Layout {
  const columns = Math.max(COLUMNS_MIN, Math.floor(widthPixels / TILE_PIXELS_MIN));
  return { columns, rowPixels: Math.round(widthPixels / columns) + NAME_PIXELS, spareRows: 1 };
}

function Tile(props: EntryProps) {
  const { bucket, prefix, entry, selector, openKey } = props;
  const { key, isDeleted } = entry;
  const icon = iconOf(entry);
  const thumbnail = useThumbnail(bucket, entry);
  return (
    <li
      class={key === openKey || selector.keys.has(key) ? "selected" : ""}
      {...entryAttributes(props)}
    >
      <EntrySelector {...props} />
      <EntryLink {...props}>
        <span class="picture">
          {thumbnail
            ? <img src={thumbnail} alt="" />
            : isUndecodable(bucket, entry)
            ? (
              <span class="placeholder" aria-hidden="true">
                <Icon name="image" />No preview
              </span>
            )
            : <Icon name={icon} />}
          {thumbnail && icon === "video" && <Icon name="play" />}
        </span>
        <span class="name">{key.slice(prefix.length)}</span>
      </EntryLink>
      {isDeleted && <span class="badge">{describeAbsence(entry)}</span>}
      <RestoreButton {...props} />
    </li>
  );
}
