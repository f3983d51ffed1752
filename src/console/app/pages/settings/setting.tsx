/** One row of the settings screen, with a description, the current value and an edit button. */

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { readSetting, type SettingName, writeSetting } from "../../api/bucket_settings.ts";
import { hasCode, messageOf } from "../../api/server_error.ts";
import { Button } from "../../parts/button.tsx";
import { useClient } from "../../parts/client_context.ts";
import { notify } from "../../parts/notices.tsx";
import { useLoad } from "../../parts/use_load.ts";

export interface BucketSetting {
  readonly bucket: string;
  /** The setting's document, or undefined if it is still loading or is not configured. */
  readonly document: string | undefined;
  readonly isLoaded: boolean;
  readonly error: unknown;
  /** Saves the document, or deletes the setting if `document` is undefined. */
  readonly write: (document: string | undefined) => Promise<void>;
}

export function useSetting(bucket: string, name: SettingName): BucketSetting {
  const client = useClient();
  const { value, error, reload } = useLoad(
    async () => ({ document: await readSetting(client, bucket, name) }),
    [bucket, name],
  );
  return {
    bucket,
    document: value?.document,
    isLoaded: value !== undefined,
    error,
    write: async (document) => {
      await writeSetting(client, bucket, name, document);
      notify("Saved");
      reload();
    },
  };
}

export interface EditorProps {
  readonly setting: BucketSetting;
  readonly onClose: () => void;
}

export interface SettingProps {
  readonly title: string;
  /** A short explanation of the setting's purpose. */
  readonly hint: string;
  readonly setting: BucketSetting;
  /** A summary of the current value. */
  readonly state: ComponentChildren;
  /** The button label. Defaults to "Change". */
  readonly action?: string;
  /** Renders the edit dialog, which calls `onClose` when it is finished. */
  readonly editor: (props: EditorProps) => ComponentChildren;
}

/** Renders a setting's row, or nothing if the server does not support the setting. */
export function Setting(props: SettingProps) {
  const { title, hint, setting, state, action = "Change", editor } = props;
  const [isOpen, setOpen] = useState(false);
  if (hasCode(setting.error, "NotImplemented")) return null;
  return (
    <section class="setting">
      <div>
        <h2>{title}</h2>
        <p class="hint">{hint}</p>
      </div>
      <div class="state">
        {setting.error === undefined
          ? setting.isLoaded && state
          : <span class="fault">{messageOf(setting.error)}</span>}
      </div>
      <Button isDisabled={!setting.isLoaded} onPress={() => setOpen(true)}>
        {action}
        <span class="unseen">{title}</span>
      </Button>
      {isOpen && editor({ setting, onClose: () => setOpen(false) })}
    </section>
  );
}
