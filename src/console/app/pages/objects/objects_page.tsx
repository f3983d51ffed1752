/** The screen for one folder: its entries, its actions, and the details of the open object. */

import { useEffect, useMemo, useState } from "preact/hooks";
import { type Entry, folderEntry } from "../../api/objects.ts";
import { hasCode } from "../../api/server_error.ts";
import { Breadcrumbs } from "../../parts/breadcrumbs.tsx";
import { Button } from "../../parts/button.tsx";
import { Closer } from "../../parts/dialog.tsx";
import { Switch, useField } from "../../parts/field.tsx";
import { formatMinute, formatMoment } from "../../parts/format.ts";
import { Icon } from "../../parts/icon.tsx";
import { notifyError } from "../../parts/notices.tsx";
import { useFolderPermissions } from "../../parts/permissions.ts";
import { goTo, linkTo } from "../../parts/route.ts";
import { Empty, Loading } from "../../parts/states.tsx";
import { Store, useStore } from "../../parts/store.ts";
import { droppedFiles } from "../../uploads/dropped_files.ts";
import { addUploads, arrivals } from "../../uploads/uploads.ts";
import { ListingFailure } from "../folder_list.tsx";
import { type Action, DIALOGS } from "./action_dialog.tsx";
import { nextOrder, sortEntries, useEntryOrder } from "./entry_order.ts";
import { isPicture, opensLarge } from "./file_kinds.ts";
import { Neighbors } from "./neighbors.tsx";
import { FolderActions, SelectionActions, UploadButtons } from "./object_actions.tsx";
import { ObjectGrid } from "./object_grid.tsx";
import { ObjectList } from "./object_list.tsx";
import { ObjectPanel } from "./object_panel.tsx";
import { describePublicity } from "./public_hint.ts";
import { ListStatus, SearchField } from "./search_bar.tsx";
import type { Folder } from "./selection.ts";
import { SortMenu } from "./sort_menu.tsx";
import { Reach } from "./time_dialog.tsx";
import { type EntryQuery, useEntries } from "./use_entries.ts";
import { useListKeys } from "./use_list_keys.ts";
import { useSelection } from "./use_selection.ts";

export interface ObjectsPageProps extends Folder {
  /** The key of the object whose details panel is open. */
  readonly openKey: string | undefined;
}

const SEARCH_AFTER_MS = 200;
const RELOAD_AFTER_MS = 500;
/** The switch stays on during navigation, so that a deleted folder can be opened. */
const showsDeleted = new Store(false);
const GRID_SETTING = "zs3-grid";

export function ObjectsPage({ bucket, prefix, at, openKey }: ObjectsPageProps) {
  const folder = { bucket, prefix, at };
  const may = useFolderPermissions(bucket, prefix);
  const [searchText, searchField] = useField();
  const [isSubmitted, setSubmitted] = useState(false);
  const [isDeep, setDeep] = useState(false);
  const isWithDeleted = useStore(showsDeleted);
  const [isGrid, setGrid] = useState(() => localStorage.getItem(GRID_SETTING) === "true");
  const [order, setOrder] = useEntryOrder();
  const [isSelectingAll, setSelectingAll] = useState(false);
  const [dialog, setDialog] = useState<{ action: Action; entries: readonly Entry[] }>();
  const [changes, setChanges] = useState(0);
  const revision = changes + useDebounced(useStore(arrivals), RELOAD_AFTER_MS);
  const search = useDebounced(searchText, SEARCH_AFTER_MS);
  // The delay lets the list drop the results of the previous search first.
  const areResultsDue = useDebounced(isSubmitted && search === searchText, 0);

  const query = { ...folder, search, isRecursive: isDeep && search !== "", isWithDeleted };
  // S3's order approximates the ascending names of a huge folder. Others need the whole listing.
  const isSorted = order.by !== "name" || order.isDescending;
  const isPast = at !== undefined || isWithDeleted;
  const viewScan = search !== "" ? "search" : isSorted ? "sort" : isPast ? "history" : undefined;
  const scan = viewScan ?? (isSelectingAll ? "selection" : undefined);
  const list = useEntries(query, revision, scan !== undefined);
  // The past arrives in no particular order.
  const entries = useMemo(
    () => list.isComplete || isSorted || isPast ? sortEntries(list.entries, order) : list.entries,
    [list.entries, list.isComplete, order],
  );
  const selector = useSelection({ entries, list, openKey, isSelectingAll, setSelectingAll });
  const { chosen } = selector;
  const askToDelete = (entries: readonly Entry[]) => setDialog({ action: "delete", entries });
  const onDelete = may.delete && at === undefined ? askToDelete : undefined;
  useListKeys({ entries, selector, openKey, onDelete });

  const { dropping, ...drop } = useDrop((data) => {
    if (at !== undefined) notifyError(new Error("Go back to the present to upload files."));
    else if (!may.write) notifyError(new Error("You may not upload to this folder."));
    else addUploads(bucket, prefix, droppedFiles(data)).catch(notifyError);
  });
  const refresh = () => setChanges((count) => count + 1);
  const closePanel = () => goTo({ page: "objects", ...folder });
  const changed = () => {
    selector.clear();
    refresh();
    const isOpenObject = dialog?.entries.some(({ key }) => key === openKey);
    if (isOpenObject && dialog?.action !== "copy") closePanel();
  };
  const restore = (entry: Entry) => setDialog({ action: "recover", entries: [entry] });
  const switchLayout = () => {
    setGrid(!isGrid);
    localStorage.setItem(GRID_SETTING, String(!isGrid));
  };
  // A picture is still useful in the narrow panel next to the list, but a video or a PDF is not.
  const isLarge = openKey !== undefined && opensLarge(openKey) && (isGrid || !isPicture(openKey));
  const Entries = isGrid ? ObjectGrid : ObjectList;
  const ActionDialog = dialog && DIALOGS[dialog.action];
  // A user can pass through a folder that leads to permitted ones, but can do nothing there.
  const isClosed = hasCode(list.error, "AccessDenied") && !may.write && at === undefined;
  const isEmpty = entries.length === 0 && list.isComplete;
  return (
    <div class={`folder${openKey === undefined ? "" : isLarge ? " with-picture" : " with-panel"}`}>
      <section class={dropping ? "content dropping" : "content"} aria-label="Objects" {...drop}>
        <header class="page-head">
          <Breadcrumbs {...folder} />
          {!isClosed && (
            <FolderActions
              {...{ ...folder, may }}
              onAction={(action) => setDialog({ action, entries: [folderEntry(prefix)] })}
              onRefresh={refresh}
            />
          )}
        </header>
        {at && (
          <p class="earlier">
            <span>
              This is the state of <span title={formatMoment(at)}>{formatMinute(at)}</span>.{" "}
              <Reach bucket={bucket} path={prefix} />
            </span>
            <a href={linkTo({ page: "objects", bucket, prefix })}>Back to the present</a>
          </p>
        )}
        {may.isReadOnly && <p class="hint reach">This folder is served read-only.</p>}
        {!at && may.publicReads && <p class="earlier">{describePublicity("This folder", may)}</p>}
        {list.problem && (
          <p class="earlier" role="alert">This list may be inaccurate: {list.problem}</p>
        )}
        <div class="toolbar" hidden={isClosed && !isWithDeleted}>
          {chosen.length === 0
            ? (
              <>
                <SearchField {...searchField} onSubmitted={setSubmitted} />
                {searchText !== "" && (
                  <Switch label="In subfolders" isOn={isDeep} onChange={setDeep} />
                )}
                {!at && (may.history || isWithDeleted) && (
                  <Switch
                    label="Show deleted"
                    isOn={isWithDeleted}
                    onChange={(isOn) =>
                      showsDeleted.change(() => isOn)}
                  />
                )}
                <span class="buttons views">
                  {may.history && (
                    <Button
                      icon="history"
                      label="View at an earlier time"
                      onPress={() => setDialog({ action: "time", entries: [folderEntry(prefix)] })}
                    />
                  )}
                  <SortMenu order={order} onChange={setOrder} />
                  <Button
                    icon={isGrid ? "list" : "grid"}
                    label={isGrid ? "Show as a list" : "Show as a grid"}
                    onPress={switchLayout}
                  />
                </span>
              </>
            )
            : (
              <SelectionActions
                may={may}
                selection={{ ...folder, entries: chosen }}
                onAction={(action) => setDialog({ action, entries: chosen })}
                extent={selector.extent}
                onClear={selector.clear}
              />
            )}
        </div>
        {isWithDeleted && !at && (
          <p class="hint reach">
            <Reach bucket={bucket} path={prefix} />
          </p>
        )}
        {list.error !== undefined
          ? <ListingFailure {...{ bucket, prefix }} error={list.error} onRetry={refresh} />
          : list.isLoading
          ? <Loading />
          : isEmpty
          ? <NothingHere {...query} mayWrite={may.write} />
          : (
            <>
              <Entries
                {...{ ...folder, selector, openKey, entries, order }}
                isComplete={list.isComplete}
                takesFocus={isSubmitted && areResultsDue}
                onSort={(by) => setOrder(nextOrder(order, by))}
                onRestore={may.write ? restore : undefined}
                onEnd={scan === undefined ? list.loadMore : undefined}
              />
              <ListStatus list={list} scan={scan} />
            </>
          )}
        {dropping && may.write && (
          <p class="drop-here">
            <Icon name="upload" />Drop to upload here
          </p>
        )}
      </section>
      {openKey !== undefined && (
        <ObjectPanel
          key={openKey}
          {...{ bucket, at, revision }}
          objectKey={openKey}
          onClose={closePanel}
          onChange={refresh}
          onAction={(action, entry) => setDialog({ action, entries: [entry] })}
        >
          <Neighbors
            {...{ openKey, entries }}
            isLargeOnly={isGrid && isLarge}
            loadMore={scan === undefined ? list.loadMore : undefined}
            onOpen={(key) => goTo({ page: "objects", ...folder, key })}
          />
        </ObjectPanel>
      )}
      {ActionDialog && (
        <Closer.Provider value={() => setDialog(undefined)}>
          <ActionDialog selection={{ ...folder, entries: dialog.entries }} onChange={changed} />
        </Closer.Provider>
      )}
    </div>
  );
}

function NothingHere(props: EntryQuery & { readonly mayWrite: boolean }) {
  const { bucket, prefix, at, search, isRecursive, mayWrite } = props;
  if (search !== "") {
    return (
      <Empty icon="search" title="Nothing found">
        <p>No name in this folder{isRecursive && " or its subfolders"} contains “{search}”.</p>
      </Empty>
    );
  }
  if (at !== undefined) return <Empty icon="history" title="Nothing was here at that time" />;
  const title = prefix === "" ? "This bucket is empty" : "This folder is empty";
  if (!mayWrite) return <Empty icon="folder" title={title} />;
  return (
    <Empty icon="upload" title={title}>
      <p>Drop files or whole folders here, or choose them.</p>
      <UploadButtons bucket={bucket} prefix={prefix} />
    </Empty>
  );
}

/** Returns `value` once it has not changed for `delayMs`. */
function useDebounced<Value>(value: Value, delayMs: number): Value {
  const [settled, setSettled] = useState(value);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(value), delayMs);
    return () => clearTimeout(timer);
  }, [value]);
  return settled;
}

function useDrop(onDrop: (data: DataTransfer) => void) {
  const [depth, setDepth] = useState(0);
  return {
    dropping: depth > 0,
    onDragEnter: () => setDepth((depth) => depth + 1),
    onDragLeave: () => setDepth((depth) => Math.max(0, depth - 1)),
    onDragOver: (event: DragEvent) => event.preventDefault(),
    onDrop: (event: DragEvent) => {
      event.preventDefault();
      setDepth(0);
      if (event.dataTransfer !== null) onDrop(event.dataTransfer);
    },
  };
}
