/**
 * A generic editor for settings that are lists of rules. A form adds new rules. Existing rules are
 * preserved unchanged, including those that other clients wrote.
 */

import type { ComponentType } from "preact";
import { useState } from "preact/hooks";
import type { SettingName } from "../../api/bucket_settings.ts";
import { element, parseXml } from "../../api/xml.ts";
import { Button } from "../../parts/button.tsx";
import { Dialog } from "../../parts/dialog.tsx";
import { type EditorProps, Setting, useSetting } from "./setting.tsx";

export interface RuleFormProps {
  readonly bucket: string;
  /** Called with the XML of the new rule. */
  readonly onAdd: (rule: string) => Promise<void>;
}

export interface RuleKind {
  readonly name: SettingName;
  readonly title: string;
  readonly hint: string;
  /** The name of the XML document's root element. */
  readonly root: string;
  /** The text to show when there are no rules. */
  readonly none: string;
  /**
   * Whether removing the last rule deletes the document. Otherwise an empty document is written.
   */
  readonly isDeletable: boolean;
  /** Returns a one-line description of a rule. */
  readonly describe: (rule: Element) => string;
  readonly Form: ComponentType<RuleFormProps>;
}

export function RuleSetting(
  { bucket, kind }: { readonly bucket: string; readonly kind: RuleKind },
) {
  const setting = useSetting(bucket, kind.name);
  const { title, hint, none, describe } = kind;
  const rules = rulesOf(setting.document);
  return (
    <Setting
      {...{ title, hint, setting }}
      state={rules.length === 0 ? none : <Rules texts={rules.map(describe)} />}
      editor={(props) => <RulesDialog {...props} kind={kind} />}
    />
  );
}

function Rules({ texts }: { readonly texts: readonly string[] }) {
  return <ul>{texts.map((text) => <li key={text}>{text}</li>)}</ul>;
}

function RulesDialog({ kind, setting, onClose }: EditorProps & { readonly kind: RuleKind }) {
  const rules = rulesOf(setting.document);
  const [isAdding, setAdding] = useState(rules.length === 0);
  const { title, root, isDeletable, describe, Form } = kind;
  const write = (texts: readonly string[]) =>
    setting.write(texts.length === 0 && isDeletable ? undefined : element(root, ...texts));
  const texts = rules.map((rule) => new XMLSerializer().serializeToString(rule));
  const add = async (rule: string) => {
    await write([...texts, rule]);
    setAdding(false);
  };
  return (
    <Dialog title={title} onClose={onClose}>
      <ul class="rules">
        {rules.map((rule, at) => (
          <li key={texts[at]}>
            <span>{describe(rule)}</span>
            <Button
              icon="trash"
              label={`Remove: ${describe(rule)}`}
              onPress={() => write(texts.toSpliced(at, 1))}
            />
          </li>
        ))}
      </ul>
      {isAdding
        ? <Form bucket={setting.bucket} onAdd={add} />
        : <Button icon="plus" onPress={() => setAdding(true)}>Add a rule</Button>}
    </Dialog>
  );
}

function rulesOf(document: string | undefined): readonly Element[] {
  return document === undefined ? [] : Array.from(parseXml(document).children);
}
