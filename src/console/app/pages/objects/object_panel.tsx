/**
 * The details panel for one object. It is shown next to the list, or replaces it on small screens.
 */

import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { startDownload } from "../../api/downloads.ts";
import { isWrittenBy } from "../../api/history.ts";
import { listVersions, type ObjectDetails, readDetails } from "../../api/object_details.ts";
import type { Entry } from "../../api/objects.ts";
import { hasCode } from "../../api/server_error.ts";
import { Button } from "../../parts/button.tsx";
import { useClient } from "../../parts/client_context.ts";
import { formatBytes, formatDateTime } from "../../parts/format.ts";
import { Menu } from "../../parts/menu.tsx";
import { useLoad } from "../../parts/use_load.ts";
import { Figure } from "../../parts/figure.tsx";
import { Pending } from "../../parts/states.tsx";
import { useWindowEvent } from "../../parts/use_window_event.ts";
import type { Action } from "./action_dialog.tsx";
import { MetadataEditor, TagEditor } from "./pairs_editor.tsx";
import { Preview } from "./preview.tsx";
import { ShareDialog } from "./share_dialog.tsx";
import { VersionList } from "./version_list.tsx";
import type { ObjectProps } from "./selection.ts";

export interface ObjectPanelProps extends ObjectProps {
  /** The earlier time at which the object is shown. */
  readonly at: Date | undefined;
  /** The buttons that lead to other objects. */
  readonly children: ComponentChildren;
  readonly onClose: () => void;
  readonly onAction: (action: Action, entry: Entry) => void;
}

export function ObjectPanel(props: ObjectPanelProps) {
  const { bucket, objectKey: key, at, revision, onClose, onChange } = props;
  const client = useClient();
  const title = useRef<HTMLHeadingElement>(null);
  const { value: details, error, reload } = useLoad(
    async () => {
      if (at === undefined) return await readDetails(client, bucket, { key });
      const version = (await listVersions(client, bucket, key)).find((one) => isWrittenBy(one, at));
      return version?.isDeleteMarker === false ? await readDetails(client, bucket, version) : null;
    },
    [key],
    revision,
  );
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
        {details
          ? <Details {...props} details={details} />
          : details === null
          ? <p>This object did not exist at that time.</p>
          // In a versioned bucket, a deleted object still has versions, which are listed below.
          : hasCode(error, "404")
          ? <p>This object is deleted.</p>
          : <Pending error={error} onRetry={reload} />}
        {at === undefined && <VersionList {...{ bucket, revision, onChange }} objectKey={key} />}
      </div>
    </aside>
  );
}

function Details(props: ObjectPanelProps & { readonly details: ObjectDetails }) {
  const { bucket, objectKey, at, details, onAction } = props;
  const client = useClient();
  const [isSharing, setSharing] = useState(false);
  const { sizeBytes, modified, type } = details;
  const versionId = at && details.versionId;
  const entry = { key: objectKey, versionId, isFolder: false, sizeBytes, modified };
  const act = (action: Action) => () => onAction(action, entry);
  return (
    <>
      <Preview {...{ bucket, objectKey, versionId, type, sizeBytes }} key={details.etag} />
      <div class="buttons">
        <Button icon="download" onPress={() => startDownload(client, bucket, entry)}>
          Download
        </Button>
        {at === undefined
          ? (
            <>
              <Button icon="link" onPress={() => setSharing(true)}>Share</Button>
              <Button icon="trash" kind="danger" onPress={act("delete")}>Delete</Button>
              <Menu
                label="More actions for this object"
                items={[["Rename", "edit", act("rename")], ["Move", "move", act("move")], [
                  "Copy",
                  "copy",
                  act("copy"),
                ]]}
              />
            </>
          )
          : <Button icon="history" onPress={act("restore")}>Restore</Button>}
      </div>
      <Facts details={details} />
      {at === undefined && (
        <>
          <MetadataEditor {...props} />
          <TagEditor {...props} />
        </>
      )}
      {isSharing && <ShareDialog {...{ bucket, objectKey }} onClose={() => setSharing(false)} />}
    </>
  );
}

function Facts({ details }: { readonly details: ObjectDetails }) {
  const { sizeBytes, modified, etag, encryption, lock } = details;
  const facts = {
    Size: `${formatBytes(sizeBytes)}${
      sizeBytes < 1000 ? "" : ` (${sizeBytes.toLocaleString("en")} bytes)`
    }`,
    Modified: formatDateTime(modified),
    ETag: etag,
    Encryption: encryption,
    Locked: lock,
  };
  return (
    <dl class="facts">
      {Object.entries(facts).map(([name, value]) =>
        value && <Figure key={name} name={name} value={value} />
      )}
    </dl>
  );
}
