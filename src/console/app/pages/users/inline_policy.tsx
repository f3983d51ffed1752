/** An editor for a user's inline policy, which typically grants access to one folder. */

import { useEffect, useState } from "preact/hooks";
import { readInlinePolicy, writeInlinePolicy } from "../../api/iam.ts";
import { Button } from "../../parts/button.tsx";
import { useClient } from "../../parts/client_context.ts";
import { Field } from "../../parts/field.tsx";
import { notify } from "../../parts/notices.tsx";
import { useLoad } from "../../parts/use_load.ts";
import { findPlaceholderFault } from "../settings/policy_faults.ts";

const NAME = "console";

export function InlinePolicy({ user }: { readonly user: string }) {
  const client = useClient();
  const [text, setText] = useState<string>();
  const { value, reload } = useLoad(
    async () => ({ document: await readInlinePolicy(client, user, NAME) }),
    [user],
  );
  useEffect(() => {
    if (value?.document !== undefined) {
      setText(JSON.stringify(JSON.parse(value.document), null, 2));
    }
  }, [value]);
  const save = async () => {
    const placeholder = findPlaceholderFault(text ?? "");
    if (placeholder !== undefined) throw new Error(placeholder);
    const isEmpty = text?.trim() === "";
    if (!isEmpty || value?.document !== undefined) {
      await writeInlinePolicy(client, user, NAME, isEmpty ? undefined : text);
    }
    notify("Saved");
    reload();
  };
  if (text === undefined) {
    return (
      <section>
        <Button icon="plus" onPress={() => setText(EXAMPLE)}>Add inline policy</Button>
      </section>
    );
  }
  return (
    <section>
      <Field
        label="Inline policy"
        value={text}
        onChange={setText}
        rows={12}
        hint="Replace BUCKET and FOLDER. Leave empty to delete the policy."
      />
      <Button onPress={save}>Save policy</Button>
    </section>
  );
}

/** A template that allows reading, writing and listing one folder. */
const EXAMPLE = `{
  "Version": "2012-10-17",
  "Statement": [
    {
      "Effect": "Allow",
      "Action": ["s3:GetObject", "s3:PutObject", "s3:DeleteObject"],
      "Resource": "arn:aws:s3:::BUCKET/FOLDER/*"
    },
    {
      "Effect": "Allow",
      "Action": "s3:ListBucket",
      "Resource": "arn:aws:s3:::BUCKET",
      "Condition": { "StringLike": { "s3:prefix": "FOLDER/*" } }
    }
  ]
}`;
