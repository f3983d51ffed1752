/**
 * The details panel for one object. It is shown next to the list, or replaces it on small screens.
 */

import type { ComponentChildren } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { startDownload } from "../../api/downloads.ts";
import { isWrittenBy } from "../../api/history.ts";
import { listVersions, type ObjectDetails, readDetails } from "../../api/object_details.ts";
import type { Entry } from "../../api/objects.ts";
import { hasCode } from "../../api/server_error.ts";
import { Button } from "../../parts/button.tsx";
import { useClient } from "../../parts/client_context.ts";
import { formatBytes, formatDateTime } from "../../parts/format.ts";
import { Menu } from "../../parts/menu.tsx";
import { Failure, Loading } from "../../parts/states.tsx";
import { useLoad } from "../../parts/use_load.ts";
import type { Action } from "./action_dialog.tsx";
import { MetadataEditor, TagEditor } from "./pairs_editor.tsx";
import { Preview } from "./preview.tsx";
import { ShareDialog } from "./share_dialog.tsx";
import { VersionList } from "./version_list.tsx";

export interface ObjectPanelProps {
  readonly bucket: string;
  readonly objectKey: string;
  /** The earlier time at which the object is shown. */
  readonly at: Date | undefined;
  /** A counter that changes when the object may have changed. */
  readonly revision: number;
  /** The buttons that lead to other objects. */
  readonly children: ComponentChildren;
  readonly onClose: () => void;
  /** Called after the object is modified. */
  readonly onChange: () => void;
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
  useEffect(() => {
    const close = (event: KeyboardEvent) => {
      const isCovered = document.querySelector("dialog[open], :popover-open") !== null;
      if (event.key === "Escape" && !isCovered) onClose();
    };
    addEventListener("keydown", close);
    return () => removeEventListener("keydown", close);
  }, []);
  return (
    <aside class="panel" aria-label="Details">
      <header>
        <h2 ref={title} tabIndex={-1}>{key.replace(/^.*\/(?=.)/, "")}</h2>
        {props.children}
        <Button kind="quiet" icon="close" label="Close details" onPress={onClose} />
      </header>
      <div class="panel-body">
        {details
          ? <Details {...props} details={details} />
          : details === null
          ? <p>This object did not exist at that time.</p>
          // In a versioned bucket, a deleted object still has versions, which are listed below.
          : hasCode(error, "404")
          ? <p>This object is deleted.</p>
          : error !== undefined
          ? <Failure error={error} onRetry={reload} />
          : <Loading />}
        {at === undefined && <VersionList {...{ bucket, revision, onChange }} objectKey={key} />}
      </div>
    </aside>
  );
}

function Details(props: ObjectPanelProps & { readonly details: ObjectDetails }) {
  const { bucket, objectKey, at, details, onChange, onAction } = props;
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
          <MetadataEditor {...{ bucket, objectKey, details, onChange }} />
          <TagEditor {...{ bucket, objectKey }} revision={props.revision} />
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
        value && (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        )
      )}
    </dl>
  );
}
