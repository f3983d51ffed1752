/** An editor for an object's tags. */

import { readTags, writeTags } from "../../api/object_details.ts";
import { useClient } from "../../parts/client_context.ts";
import { useLoad } from "../../parts/use_load.ts";
import { PairsEditor } from "./pairs_editor.tsx";

export interface TagEditorProps {
  readonly bucket: string;
  readonly objectKey: string;
  /** A counter that changes when the object may have changed. */
  readonly revision: number;
}

export function TagEditor({ bucket, objectKey, revision }: TagEditorProps) {
  const client = useClient();
  const { value: tags, reload } = useLoad(
    () => readTags(client, bucket, objectKey),
    [objectKey],
    revision,
  );
  if (tags === undefined) return null;
  return (
    <PairsEditor
      title="Tags"
      pairs={tags}
      hint="No tags. Lifecycle rules and policies can filter by tags."
      onSave={async (pairs) => {
        await writeTags(client, bucket, objectKey, pairs);
        reload();
      }}
    />
  );
}
