/**
 * A generic editor for settings that are lists of rules. A form adds new rules. Existing rules are
 * preserved unchanged, including those that other clients wrote.
 */

import type { ComponentType } from "preact";
import { useState } from "preact/hooks";
import { element, parseXml } from "../../api/xml.ts";
import { Button } from "../../parts/button.tsx";
import { Dialog } from "../../parts/dialog.tsx";
import type { EditorProps, SettingKind } from "./setting.tsx";

export interface RuleFormProps {
  readonly bucket: string;
  /** Called with the XML of the new rule. */
  readonly onAdd: (rule: string) => Promise<void>;
}

export interface RuleKind extends Pick<SettingKind, "title" | "hint"> {
  /** The name of the XML document's root element. */
  readonly root: string;
  /** The text to show when there are no rules. */
  readonly none: string;
  /** Whether the setting cannot be deleted, so that an empty document is written instead. */
  readonly keepsEmptyDocument?: boolean;
  /** Returns a one-line description of a rule. */
  readonly describe: (rule: Element) => string;
  readonly Form: ComponentType<RuleFormProps>;
}

export function ruleSetting(kind: RuleKind): SettingKind {
  return {
    ...kind,
    describe(document) {
      const items = rulesOf(document).map(kind.describe).map((text) => <li key={text}>{text}</li>);
      return items.length === 0 ? kind.none : <ul>{items}</ul>;
    },
    Editor: (props) => <RulesDialog {...props} kind={kind} />,
  };
}

function RulesDialog({ kind, ...setting }: EditorProps & { readonly kind: RuleKind }) {
  const rules = rulesOf(setting.document);
  const [isAdding, setAdding] = useState(rules.length === 0);
  const { title, root, keepsEmptyDocument, describe, Form } = kind;
  const write = (texts: readonly string[]) =>
    setting.write(texts.length === 0 && !keepsEmptyDocument ? undefined : element(root, ...texts));
  const texts = rules.map((rule) => new XMLSerializer().serializeToString(rule));
  const add = async (rule: string) => {
    await write([...texts, rule]);
    setAdding(false);
  };
  return (
    <Dialog title={title}>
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
