/**
 * The editor for settings that are lists of rules. It adds, edits or removes one rule at a time.
 */

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { settingSource, type XmlSetting } from "../../api/setting_source.ts";
import { type Form, isSame } from "../../forms/form.ts";
import { findRule, formForRule, idOf, withoutRule } from "../../forms/rule_forms.ts";
import type { Tree } from "../../forms/xml_tree.ts";
import { Button } from "../../parts/button.tsx";
import { Dialog, DialogButton } from "../../parts/dialog.tsx";
import { EditorDialog, type QuestionProps } from "../../parts/editor_dialog.tsx";
import { Fault } from "../../parts/states.tsx";
import { useConfirmation } from "../../parts/use_confirmation.tsx";
import { type Editor, useEditor } from "../../parts/use_editor.ts";
import { useShown } from "../../parts/use_shown.ts";
import type { EditorProps, SettingKind } from "./setting.tsx";

interface RuleKind extends Pick<SettingKind, "title" | "hint"> {
  readonly name: XmlSetting;
  /** The text to show when there are no rules. */
  readonly none: string;
  readonly lastRuleWarning?: string;
  readonly form: Form<Tree>;
  /** Returns the rule from which a new one starts. */
  readonly create: () => Tree;
  /** Returns a line that tells a rule from all others. */
  readonly describe: (rule: Tree) => string;
  readonly render: (editor: Editor<Tree>) => ComponentChildren;
  /** Returns the message for a rule that the server would refuse. */
  readonly findFault: (rule: Tree) => string | undefined;
  /** Returns the dialog that asks about the consequences of a rule, if it has any. */
  readonly ask?: (bucket: string, rule: Tree, props: QuestionProps) => ComponentChildren;
}

type RulesProps = EditorProps & { readonly kind: RuleKind };

export function ruleSetting(kind: RuleKind): SettingKind {
  return {
    ...kind,
    load: async (bucket) => describeAll(kind, await settingSource(bucket, kind.name).read()),
    Editor: (props) => <RulesDialog {...props} kind={kind} />,
  };
}

function RulesDialog({ kind, bucket, onSaved }: RulesProps) {
  const [source] = useState(() => settingSource(bucket, kind.name));
  const { state: root, error, confirm, refresh } = useShown(source.read);
  const props = { kind, bucket, onSaved: () => refresh().then(onSaved) };
  const [question, ask] = useConfirmation("Remove the last rule?", "Remove");
  const remove = async (rule: Tree) => {
    const warning = root?.children.length === 1 && kind.lastRuleWarning;
    if (warning && !await ask([warning])) return;
    await source.write(withoutRule(await confirm(), rule));
    await props.onSaved();
  };
  return (
    <Dialog title={kind.title}>
      <Fault error={error} />
      <ul class="rules" aria-busy={root === undefined && error === undefined}>
        {root?.children.map((rule, at) => (
          <li key={at}>
            <span>{kind.describe(rule)}</span>
            <span class="buttons">
              <DialogButton
                icon="edit"
                label={`Edit: ${kind.describe(rule)}`}
                dialog={<RuleDialog {...props} opened={rule} />}
              />
              <Button
                icon="trash"
                label={`Remove: ${kind.describe(rule)}`}
                onPress={() => remove(rule)}
              />
            </span>
          </li>
        ))}
      </ul>
      <DialogButton icon="plus" dialog={<RuleDialog {...props} />}>Add a rule</DialogButton>
      {question}
    </Dialog>
  );
}

function RuleDialog({ kind, bucket, opened, onSaved }: RulesProps & { readonly opened?: Tree }) {
  const [rule] = useState(() => opened ?? kind.create());
  const [source] = useState(() => settingSource(bucket, kind.name));
  const id = `${source.id} ${opened === undefined ? "new" : kind.describe(rule)}`;
  const editor = useEditor({ ...source, id }, formForRule(kind.form, rule));
  const { document } = editor;
  const at = document === undefined ? -1 : findRule(document, rule);
  const editedIn = (root: Tree) => root.children.at(at) ?? rule;
  const ask = (root: Tree, props: QuestionProps) => {
    const edited = editedIn(root);
    return !isSame(edited, document?.children[at]) && kind.ask?.(bucket, edited, props);
  };
  return (
    <EditorDialog
      title={`${kind.title}: ${at < 0 ? "new rule" : idOf(rule) || "rule"}`}
      action={at < 0 ? "Add rule" : "Save"}
      describe={(root) => describeAll(kind, root)}
      findFault={(root) => kind.findFault(editedIn(root))}
      {...{ editor, ask, onSaved }}
    >
      {opened && at < 0 && (
        <p class="fault">This rule was changed or removed elsewhere, so it would be added again.</p>
      )}
      {kind.render(editor)}
    </EditorDialog>
  );
}

function describeAll({ describe, none }: RuleKind, { children: rules }: Tree): ComponentChildren {
  const items = rules.map((rule, at) => <li key={at}>{describe(rule)}</li>);
  return items.length === 0 ? none : <ul>{items}</ul>;
}

/** Joins the parts of a rule's description, and adds its ID unless that was generated. */
export function describeWith(
  rule: Tree,
  ...parts: readonly (string | false | undefined)[]
): string {
  const id = idOf(rule).replace(/^[\da-f-]{12,}$/, "");
  return parts.filter(Boolean).join(", ") + (id && ` (${id})`);
}
