/** Chooses a folder by browsing the buckets and folders that the user may list. */

import { useState } from "preact/hooks";
import { listBuckets } from "../api/buckets.ts";
import { hasCode } from "../api/server_error.ts";
import { Button } from "../parts/button.tsx";
import { Field } from "../parts/field.tsx";
import { formatCount } from "../parts/format.ts";
import { Icon } from "../parts/icon.tsx";
import { Fault } from "../parts/states.tsx";
import { useLoad } from "../parts/use_load.ts";
import { findFolders } from "./folder_list.tsx";
import { sortEntries } from "./objects/entry_order.ts";
import type { Folder } from "./objects/selection.ts";
import { useEntries } from "./objects/use_entries.ts";

const SHOWN_MAX = 1000;

/**
 * Returns the chosen folder and the control. The folder is undefined while the list of all buckets
 * is open. It is the open folder, or a new one below it if the user has entered a name.
 */
export function useFolderPicker(start?: Folder) {
  const [open, setOpen] = useState(start);
  /** The name of the new folder, or undefined while its field is hidden. */
  const [name, setName] = useState<string>();
  const browse = (folder: Folder | undefined) => {
    setOpen(folder);
    setName(undefined);
  };
  const names = (name ?? "").split("/").map((part) => part.trim()).filter((part) => part !== "");
  const chosen = open &&
    { bucket: open.bucket, prefix: open.prefix + names.map((part) => `${part}/`).join("") };
  const picker = (
    <div class="picker">
      <div class="picker-head">
        <Button
          icon="previous"
          label="Parent folder"
          isDisabled={open === undefined}
          onPress={() => browse(open && parentOf(open))}
        />
        <h3 aria-live="polite">{open ? `${open.bucket}/${open.prefix}` : "All buckets"}</h3>
        {open && <Button icon="plus" onPress={() => setName(name ?? "")}>New folder</Button>}
      </div>
      {open ? <Subfolders {...open} onOpen={browse} /> : <Roots onOpen={browse} />}
      {name !== undefined && (
        <Field label="Name of the new folder" value={name} onChange={setName} isFocused />
      )}
    </div>
  );
  return [chosen, picker] as const;
}

interface ListProps {
  readonly onOpen: (folder: Folder) => void;
}

/** Lists the buckets, or those of one bucket's folders that the user's policies name. */
function Roots({ onOpen, only }: ListProps & { readonly only?: string }) {
  const { value, error } = useLoad(async (signal) => {
    const named = await findFolders(signal);
    if (only !== undefined) return named.filter(({ bucket }) => bucket === only);
    const buckets = (await listBuckets(signal)).map(({ name }) => ({ bucket: name, prefix: "" }));
    return [
      ...buckets,
      ...named.filter((it) => !buckets.some(({ bucket }) => bucket === it.bucket)),
    ];
  }, [only]);
  if (error !== undefined) return <Fault error={error} />;
  const rows = (value ?? []).map((it) => [`${it.bucket}/${it.prefix}`, it] as const);
  return <Rows {...{ rows, onOpen }} isComplete={value !== undefined} />;
}

function Subfolders({ bucket, prefix, onOpen }: Folder & ListProps) {
  const query = { bucket, prefix, search: "", isRecursive: false, isWithDeleted: false };
  const { entries, error, isComplete, isScanning } = useEntries(query, 0, true);
  if (hasCode(error, "AccessDenied")) return <Roots only={bucket} onOpen={onOpen} />;
  if (error !== undefined) return <Fault error={error} />;
  const folders = sortEntries(entries.filter(({ isFolder }) => isFolder));
  const rows = folders.slice(0, SHOWN_MAX)
    .map(({ key }) => [key.slice(prefix.length), { bucket, prefix: key }] as const);
  return (
    <>
      <Rows {...{ rows, onOpen }} isComplete={!isScanning} />
      {(folders.length > SHOWN_MAX || (!isComplete && !isScanning)) && (
        <p class="hint">
          Only the first {formatCount(rows.length)}{" "}
          folders are shown. To choose another, enter its name under New folder.
        </p>
      )}
    </>
  );
}

interface RowsProps extends ListProps {
  readonly rows: readonly (readonly [text: string, folder: Folder])[];
  readonly isComplete: boolean;
}

function Rows({ rows, isComplete, onOpen }: RowsProps) {
  return (
    <ul aria-label="Folders" aria-busy={!isComplete}>
      {rows.map(([text, folder]) => (
        <li key={`${folder.bucket}/${folder.prefix}`} class="name">
          <button type="button" onClick={() => onOpen(folder)}>
            <Icon name={folder.prefix === "" ? "bucket" : "folder"} />
            <span>{text}</span>
          </button>
        </li>
      ))}
      {rows.length === 0 && <li class="hint">{isComplete ? "No folders here" : "Loading…"}</li>}
    </ul>
  );
}

function parentOf({ bucket, prefix }: Folder): Folder | undefined {
  return prefix === "" ? undefined : { bucket, prefix: prefix.replace(/[^/]*\/$/, "") };
}
