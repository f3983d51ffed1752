/** The rows of the settings screen, with a description, the current value and an edit button. */

import type { ComponentChildren, ComponentType } from "preact";
import { readSetting, type SettingName, writeSetting } from "../../api/bucket_settings.ts";
import { hasCode, messageOf } from "../../api/server_error.ts";
import { DialogButton } from "../../parts/dialog.tsx";
import { notify } from "../../parts/notices.tsx";
import { useLoad } from "../../parts/use_load.ts";

export interface EditorProps {
  readonly bucket: string;
  /** The setting's document, or undefined if it is not configured. */
  readonly document: string | undefined;
  /** Saves the document, or deletes the setting if `document` is undefined. */
  readonly write: (document: string | undefined) => Promise<void>;
}

export interface SettingKind {
  readonly title: string;
  /** A short explanation of the setting's purpose. */
  readonly hint: string;
  /** Summarizes the current value. */
  readonly describe: (document: string | undefined, bucket: string) => ComponentChildren;
  /** The button label. Defaults to "Change". */
  readonly action?: string;
  readonly Editor: ComponentType<EditorProps>;
}

interface SettingProps {
  readonly bucket: string;
  readonly name: SettingName;
  /** The rows that show and edit this document. */
  readonly kinds: readonly SettingKind[];
}

/** Renders a setting's rows, or nothing if the server does not support the setting. */
export function Setting({ bucket, name, kinds }: SettingProps) {
  const load = async () => ({ document: await readSetting(bucket, name) });
  const { value, error, reload } = useLoad(load, [bucket, name]);
  const write = async (document: string | undefined) => {
    await writeSetting(bucket, name, document);
    notify("Saved");
    reload();
  };
  if (hasCode(error, "NotImplemented")) return null;
  return kinds.map(({ title, hint, describe, action = "Change", Editor }) => (
    <section key={title} class="setting">
      <div>
        <h2>{title}</h2>
        <p class="hint">{hint}</p>
      </div>
      <div class="state">
        {error === undefined
          ? value && describe(value.document, bucket)
          : <span class="fault">{messageOf(error)}</span>}
      </div>
      <DialogButton
        isDisabled={value === undefined}
        dialog={<Editor {...{ bucket, write }} document={value?.document} />}
      >
        {action}
        <span class="unseen">{title}</span>
      </DialogButton>
    </section>
  ));
}
