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

/** The metadata is never empty, because it includes the content type. */
const NO_TAGS = "No tags. Lifecycle rules and policies can filter by tags.";

interface PairsProps extends Omit<PairsDialogProps, "onClose"> {
  readonly pairs: Pairs;
  readonly isEditable: boolean;
}

function Section({ pairs, isEditable, ...dialog }: PairsProps) {
  const [isOpen, setOpen] = useState(false);
  const label = `Edit ${dialog.title.toLowerCase()}`;
  return (
    <section>
      <header class="section-head">
        <h3>{dialog.title}</h3>
        {isEditable && <LinkButton label={label} onPress={() => setOpen(true)}>Edit</LinkButton>}
      </header>
      {pairs.length === 0 ? <p class="hint">{NO_TAGS}</p> : <PairList pairs={pairs} />}
      {isOpen && <PairsDialog {...dialog} onClose={() => setOpen(false)} />}
    </section>
  );
}

export function PairsSections(props: ObjectProps & { readonly details: ObjectDetails }) {
  const { bucket, objectKey, may, details, revision, onChange } = props;
  const { value: tags, reload } = useLoad(() => readTags(bucket, objectKey), [objectKey], revision);
  const object = { bucket, objectKey };
  return (
    <>
      <Section
        title="Metadata"
        pairs={details.metadata}
        isEditable={may.write}
        {...object}
        onSaved={onChange}
      />
      {tags && (tags.length > 0 || may.tag) && (
        <Section title="Tags" pairs={tags} isEditable={may.tag} {...object} onSaved={reload} />
      )}
    </>
  );
}
