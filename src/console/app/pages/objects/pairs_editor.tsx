/** The sections for an object's metadata and tags, which are both lists of names and values. */

import { useState } from "preact/hooks";
import { type ObjectDetails, type Pairs, readTags } from "../../api/object_details.ts";
import { LinkButton } from "../../parts/button.tsx";
import { PairList } from "../../parts/figure.tsx";
import { lazy } from "../../parts/states.tsx";
import { useLoad } from "../../parts/use_load.ts";
import type { PairsDialogProps } from "./pairs_dialog.tsx";
import type { ObjectProps } from "./selection.ts";

const PairsDialog = lazy(async () => (await import("./pairs_dialog.tsx")).PairsDialog);

interface PairsProps extends Omit<PairsDialogProps, "onClose"> {
  readonly pairs: Pairs;
  /** The text to show when there are no pairs. */
  readonly hint?: string;
  readonly isEditable: boolean;
}

function PairsSection({ pairs, hint, isEditable, ...dialog }: PairsProps) {
  const [isOpen, setOpen] = useState(false);
  const label = `Edit ${dialog.title.toLowerCase()}`;
  return (
    <section>
      <header class="section-head">
        <h3>{dialog.title}</h3>
        {isEditable && <LinkButton label={label} onPress={() => setOpen(true)}>Edit</LinkButton>}
      </header>
      {pairs.length === 0 ? <p class="hint">{hint}</p> : <PairList pairs={pairs} />}
      {isOpen && <PairsDialog {...dialog} onClose={() => setOpen(false)} />}
    </section>
  );
}

export function MetadataEditor(props: ObjectProps & { readonly details: ObjectDetails }) {
  const { bucket, objectKey, may, details, onChange } = props;
  return (
    <PairsSection
      title="Metadata"
      pairs={[["content-type", details.type], ...Object.entries(details.metadata)]}
      isEditable={may.write}
      {...{ bucket, objectKey }}
      onSaved={onChange}
    />
  );
}

export function TagEditor({ bucket, objectKey, may, revision }: ObjectProps) {
  const { value: tags, reload } = useLoad(() => readTags(bucket, objectKey), [objectKey], revision);
  if (tags === undefined || (tags.length === 0 && !may.tag)) return null;
  return (
    <PairsSection
      title="Tags"
      pairs={tags}
      isEditable={may.tag}
      hint="No tags. Lifecycle rules and policies can filter by tags."
      {...{ bucket, objectKey }}
      onSaved={reload}
    />
  );
}
