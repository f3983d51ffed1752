/**
 * The details panel for one object. It is shown next to the list, or replaces it on small screens.
 */

import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { startDownload } from "../../api/downloads.ts";
import {
  findLastState,
  findStateAt,
  type History,
  historyPages,
  writtenOf,
} from "../../api/history.ts";
import { type ObjectDetails, readDetails } from "../../api/object_details.ts";
import { type Entry, folderOf, type Version } from "../../api/objects.ts";
import { hasCode } from "../../api/server_error.ts";
import { Button } from "../../parts/button.tsx";
import { PairList } from "../../parts/figure.tsx";
import { formatBytes, formatDateTime, formatMinute } from "../../parts/format.ts";
import { Menu } from "../../parts/menu.tsx";
import { useFolderPermissions, usePermissions } from "../../parts/permissions.ts";
import { Pending } from "../../parts/states.tsx";
import { useLoad } from "../../parts/use_load.ts";
import { useWindowEvent } from "../../parts/use_window_event.ts";
import type { Action } from "./action_dialog.tsx";
import { LockSection } from "./lock_facts.tsx";
import { PairsSections } from "./pairs_editor.tsx";
import { Preview } from "./preview.tsx";
import type { ObjectProps } from "./selection.ts";
import { VersionList } from "./version_list.tsx";

export interface ObjectPanelProps extends ObjectProps {
  /** The earlier time at which the object is shown. */
  readonly at: Date | undefined;
  /** The buttons that lead to other objects. */
  readonly children: ComponentChildren;
  readonly onClose: () => void;
  readonly onAction: (action: Action, entry: Entry) => void;
}

/** The details of a version. A state in a copy has only some of them. */
type Shown = ObjectDetails | Version;

export function ObjectPanel(given: Omit<ObjectPanelProps, "may">) {
  const { bucket, objectKey: key, at, revision, onClose } = given;
  const may = useFolderPermissions(bucket, folderOf(key));
  const { isAdmin } = usePermissions();
  const props = { ...given, may };
  const title = useRef<HTMLHeadingElement>(null);
  const past = useLoad(() => readHistory(bucket, key), [key], revision);
  const { history = [], problems = [] } = past.value ?? {};
  const state = at && findStateAt(history, at);
  const last = findLastState(history);
  const { value: details, error, reload } = useLoad<Shown | undefined>(
    async () => {
      if (at === undefined) return { ...await readDetails(bucket, { key }), versionId: undefined };
      if (state?.versionId !== undefined) return await readDetails(bucket, state);
      return state && { ...state, modified: writtenOf(state) };
    },
    [key, state?.versionId, state?.stateId],
    revision,
  );
  // S3 denies a missing key to a user who may list only some folders.
  const isDeleted = hasCode(error, "404") || (hasCode(error, "403") && last?.isDeleted === true);
  useLayoutEffect(() => title.current?.focus(), []);
  useWindowEvent("keydown", (event) => {
    const isCovered = document.querySelector("dialog[open], :popover-open") !== null;
    if (event.key === "Escape" && !isCovered) onClose();
  });
  return (
    <aside class="panel" aria-label="Details">
      <header>
        <h2 ref={title} tabIndex={-1}>{key.replace(/^.*\/(?=.)/, "")}</h2>
        {props.children}
        <Button icon="close" label="Close details" onPress={onClose} />
      </header>
      <div class="panel-body">
        {isDeleted && last && <Preview bucket={bucket} object={last} />}
        {details
          ? <Details {...props} details={details} />
          : at && past.value && !state
          ? <p>This object did not exist at that time.</p>
          : isDeleted
          ? <p>{describeGone(last)}</p>
          : at && past.error
          ? <Pending error={past.error} onRetry={past.reload} />
          : <Pending error={error} onRetry={reload} />}
        {isDeleted && last && may.write && (
          <div class="buttons">
            <Button kind="main" icon="history" onPress={() => props.onAction("recover", last)}>
              Restore this file
            </Button>
          </div>
        )}
        {problems.map((text) => <p key={text} class="fault">States may be missing: {text}</p>)}
        <VersionList {...props} history={history} shown={state} />
        {isAdmin && last && history.some(({ stateId }) => stateId !== undefined) && (
          <div class="buttons">
            <Button icon="trash" onPress={() => props.onAction("erase", last)}>
              Erase the past…
            </Button>
          </div>
        )}
        {details && <Facts details={details} />}
        {details && "lock" in details && may.hasObjectLock && (
          <LockSection
            {...props}
            lock={details.lock}
            version={{ key, versionId: details.versionId }}
          />
        )}
        {details && at === undefined && "metadata" in details && (
          <PairsSections {...props} details={details} />
        )}
      </div>
    </aside>
  );
}

function describeGone(last: Version | undefined): string {
  if (last === undefined) return "There is no object with this name.";
  if (last.movedTo === undefined) return "This object is deleted.";
  return last.movedTo === ""
    ? "This object was moved."
    : `This object was moved to ${last.movedTo}.`;
}

async function readHistory(bucket: string, path: string) {
  const problems: string[] = [];
  const pages = historyPages({ bucket, path, depth: "file", onProblem: (it) => problems.push(it) });
  const history: History = (await Array.fromAsync(pages)).flat(2);
  return { history, problems };
}

function Details(props: ObjectPanelProps & { readonly details: Shown }) {
  const { bucket, objectKey, at, may, details, onAction } = props;
  const entry = { etag: "", ...details, key: objectKey, isFolder: false };
  const act = (action: Action) => () => onAction(action, entry);
  return (
    <>
      <Preview bucket={bucket} object={entry} key={entry.etag} />
      {at && <p class="hint">As of {formatMinute(at)}</p>}
      <div class="buttons">
        <Button icon="download" onPress={() => startDownload(bucket, entry)}>
          Download
        </Button>
        {at === undefined
          ? (
            <>
              <Button icon="link" onPress={act("share")}>Share</Button>
              {may.delete && (
                <Button icon="trash" kind="danger" onPress={act("delete")}>Delete</Button>
              )}
              <Menu
                label="More actions for this object"
                items={[
                  may.write && may.delete && ["Rename", "edit", act("rename")],
                  may.delete && ["Move", "move", act("move")],
                  ["Copy", "copy", act("copy")],
                ]}
              />
            </>
          )
          : may.write && <Button icon="history" onPress={act("restore")}>Restore</Button>}
      </div>
    </>
  );
}

function Facts({ details }: { readonly details: Shown }) {
  const { isAdmin } = usePermissions();
  const { sizeBytes, modified, fileDate } = details;
  const { etag, encryption }: Shown & Partial<ObjectDetails> = details;
  const facts = {
    Size: `${formatBytes(sizeBytes)}${
      sizeBytes < 1000 ? "" : ` (${sizeBytes.toLocaleString("en")} bytes)`
    }`,
    Modified: formatDateTime(fileDate ?? modified),
    Stored: fileDate && formatDateTime(modified),
    ETag: isAdmin && etag ? etag : undefined,
    Encryption: encryption,
  };
  return (
    <>
      <PairList pairs={Object.entries(facts)} />
      {!isAdmin && etag && (
        <details class="technical">
          <summary>Technical details</summary>
          <PairList pairs={[["ETag", etag]]} />
        </details>
      )}
    </>
  );
}
