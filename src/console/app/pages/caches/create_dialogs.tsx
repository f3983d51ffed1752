/** The dialogs that create a cache, and then show its tokens and the settings for each tool. */

import type { CreatedCache } from "../../../../api/admin/caches/cache_types.ts";
import { findNameError } from "../../api/buckets.ts";
import { client } from "../../api/client.ts";
import { SERVER } from "../../api/server.ts";
import { Button } from "../../parts/button.tsx";
import { CopyText } from "../../parts/copy_text.tsx";
import { Dialog } from "../../parts/dialog.tsx";
import { Choice, Field, useField } from "../../parts/field.tsx";

const LOOPBACK = /^(?:localhost|127\.[\d.]+|\[::1\])$/;

interface CreateProps {
  /** The names of the existing caches, whose limits the endpoint would change. */
  readonly existing: readonly string[];
  readonly onCreated: (cache: CreatedCache) => void;
  readonly onClose: () => void;
}

export function CreateCacheDialog({ existing, onCreated, onClose }: CreateProps) {
  const [name, nameField] = useField();
  const [size, sizeField] = useField();
  const [unused, unusedField] = useField();
  const submit = async () => {
    const fault = findNameError(name);
    if (fault !== undefined) throw new Error(fault);
    if (existing.includes(name)) throw new Error("A cache with this name already exists.");
    if (size.trim() === "") throw new Error("Enter a size, such as 50G.");
    const limits = { size: size.trim(), unused: unused.trim() || undefined };
    // Other machines cannot use a loopback address, so the server chooses one in that case.
    const { origin, hostname } = new URL(SERVER.url);
    const fields = { name, ...limits, ...(!LOOPBACK.test(hostname) && { origin }) };
    onCreated(await (await client.command("caches/create", fields)).json());
  };
  return (
    <Dialog title="Create cache" action="Create" onClose={onClose} onSubmit={submit}>
      <Field
        label="Name"
        {...nameField}
        placeholder="ci-cache"
        hint="The name of the cache's bucket, and the end of its URL."
        isFocused
      />
      <Field
        label="Size"
        {...sizeField}
        placeholder="50G"
        hint="1G is 1 GiB, or 1.07 GB. A full cache evicts the least recently used entries."
      />
      <Field
        label="Expire unused entries after"
        {...unusedField}
        placeholder="14d"
        hint="Leave empty to keep entries until their space is needed."
      />
    </Dialog>
  );
}

export function CreatedDialog({ cache, onClose }: { cache: CreatedCache; onClose: () => void }) {
  const { name, url, writeToken, readToken, settings, warnings } = cache;
  const [tool, toolField] = useField(settings[0]?.tool ?? "");
  const values = {
    "URL": url,
    "Read-write token, for trusted builds": writeToken,
    "Read-only token, for pull requests": readToken,
  };
  return (
    <Dialog
      title={`The cache ${name} is ready`}
      isWide
      onClose={onClose}
      footer={<Button kind="main" onPress={onClose}>Done</Button>}
    >
      <p>
        Copy the tokens now, because the console shows them only once. The command{" "}
        <code>zs3 cache create {name}</code> prints them again.
      </p>
      {warnings.map((warning) => <p key={warning} class="warning">{warning}</p>)}
      {Object.entries(values).map(([label, text]) => (
        <div key={label} class="labeled">
          <span>{label}</span>
          <CopyText label={label} text={text} />
        </div>
      ))}
      <Choice
        label="Settings for"
        {...toolField}
        options={Object.fromEntries(settings.map(({ tool }) => [tool, tool]))}
      />
      {settings.filter((each) => each.tool === tool).map(({ place, text }) => (
        <div key={tool} class="labeled">
          <span>Paste this {place}</span>
          <CopyText label={`${tool} settings`} text={text} rows={text.split("\n").length} />
        </div>
      ))}
    </Dialog>
  );
}
