/** The rows of the settings screen, with a description, the current value and an edit button. */

import type { ComponentChildren, ComponentType } from "preact";
import { hasCode, messageOf } from "../../api/server_error.ts";
import { settingSource, type XmlSetting } from "../../api/setting_source.ts";
import type { Form } from "../../forms/form.ts";
import type { Tree } from "../../forms/xml_tree.ts";
import { DialogButton } from "../../parts/dialog.tsx";
import { EditorDialog, type EditorDialogProps } from "../../parts/editor_dialog.tsx";
import { type Editor, type Suggest, useEditor } from "../../parts/use_editor.ts";
import { useLoad } from "../../parts/use_load.ts";

export interface EditorProps {
  readonly bucket: string;
  readonly onSaved: () => void;
}

export interface SettingKind {
  readonly title: string;
  /** A short explanation of the setting's purpose. */
  readonly hint: string;
  /** Reads the current value, and summarizes it. */
  readonly load: (bucket: string) => Promise<ComponentChildren>;
  /** The button label. Defaults to "Change". */
  readonly action?: string;
  readonly Editor: ComponentType<EditorProps>;
}

/** A setting that is one XML document with one form. */
interface FormSetting extends Pick<SettingKind, "title" | "hint"> {
  readonly name: XmlSetting;
  readonly form: Form<Tree>;
  readonly describe: (root: Tree) => ComponentChildren;
  readonly suggest?: Suggest<Tree>;
  /** Returns the dialog's fields as its children, and any properties that are not the default. */
  readonly render: (editor: Editor<Tree>, bucket: string) => Partial<EditorDialogProps<Tree>>;
}

export function formSetting(setting: FormSetting): SettingKind {
  const { title, name, form, describe, suggest, render } = setting;
  return {
    ...setting,
    load: (bucket) => settingSource(bucket, name).read().then(describe),
    Editor({ bucket, onSaved }) {
      const editor = useEditor(settingSource(bucket, name), form, suggest);
      return <EditorDialog {...{ title, editor, describe, onSaved }} {...render(editor, bucket)} />;
    },
  };
}

interface SettingProps extends EditorProps {
  readonly kind: SettingKind;
  /** A number that changes when any setting was saved, because one can affect another. */
  readonly revision: number;
}

/** Renders a setting's row, or nothing if the server does not support the setting. */
export function Setting({ bucket, kind, revision, onSaved }: SettingProps) {
  const { title, hint, load, action = "Change", Editor } = kind;
  const { value, error } = useLoad(() => load(bucket), [bucket], revision);
  if (hasCode(error, "NotImplemented")) return null;
  return (
    <section class="setting">
      <div>
        <h2>{title}</h2>
        <p class="hint">{hint}</p>
      </div>
      <div class="state">
        {error === undefined ? value : <span class="fault">{messageOf(error)}</span>}
      </div>
      <DialogButton isDisabled={value === undefined} dialog={<Editor {...{ bucket, onSaved }} />}>
        {action}
        <span class="unseen">{title}</span>
      </DialogButton>
    </section>
  );
}
