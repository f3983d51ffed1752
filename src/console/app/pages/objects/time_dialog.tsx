/** The dialog that chooses an earlier time, from the moments at which something changed. */

import { useState } from "preact/hooks";
import type { Moment } from "../../../../copies/restore/moments.ts";
import { readVersioning } from "../../api/bucket_settings.ts";
import { findPast, listMoments } from "../../api/history.ts";
import { Button, LinkButton } from "../../parts/button.tsx";
import { Dialog, useClose } from "../../parts/dialog.tsx";
import { Field, useField } from "../../parts/field.tsx";
import { formatCount, formatMinute } from "../../parts/format.ts";
import { goTo } from "../../parts/route.ts";
import { Fault } from "../../parts/states.tsx";
import { useLoad } from "../../parts/use_load.ts";
import type { SelectionDialogProps } from "./selection.ts";

interface Place {
  readonly bucket: string;
  /** A key or a folder. */
  readonly path: string;
}

const MOMENTS_PER_PAGE = 50;

/** Says what the history lacks. The text never depends on hidden files, which it would reveal. */
export function Reach({ bucket, path }: Place) {
  const { value: past } = useLoad(() => findPast(bucket, path), [bucket, path]);
  if (past === undefined) return null;
  const { hasCopies, reachMs, isAdmin } = past;
  return (
    <>
      {reachMs === undefined
        ? "Permanently deleted or replaced files are not shown."
        : `The copies reach back to ${formatMinute(new Date(reachMs))}.`}
      {hasCopies && !isAdmin && " You see the past only of files whose versions you may read."}
    </>
  );
}

/** Opens the folder at the chosen time, unless `onChoose` receives that time. */
export function TimeDialog(props: SelectionDialogProps & { onChoose?: (at: Date) => void }) {
  const { selection: { bucket, prefix, entries, at = new Date() }, onChoose } = props;
  const path = entries.length === 1 ? entries[0]?.key ?? prefix : prefix;
  const onClose = useClose();
  const local = new Date(at.getTime() - at.getTimezoneOffset() * 60_000);
  const [text, textField] = useField(local.toISOString().slice(0, 19));
  const choose = onChoose ?? ((at: Date) => {
    goTo({ page: "objects", bucket, prefix, at });
    onClose();
  });
  const submit = async () => {
    const ms = new Date(text).getTime();
    if (!(ms <= Date.now())) throw new Error("Enter a date and a time in the past.");
    await requireHistory({ bucket, path });
    // The whole second counts, because the field has no milliseconds.
    entered = new Date(ms + 999);
  };
  let entered: Date | undefined;
  return (
    <Dialog
      title={onChoose ? "Restore" : "View at an earlier time"}
      action={onChoose ? "Preview" : "View"}
      onClose={() => entered ? choose(entered) : onClose()}
      onSubmit={submit}
    >
      <div class="time-choices">
        <div>
          <MomentList {...{ bucket, path }} onChoose={choose} />
        </div>
        <p class="hint">
          Times are in this device's time zone. <Reach {...{ bucket, path }} />
        </p>
      </div>
      <Field label="Or enter a date and time" type="datetime-local" step={1} {...textField} />
    </Dialog>
  );
}

function MomentList(props: Place & { readonly onChoose: (at: Date) => void }) {
  const { bucket, path, onChoose } = props;
  const [shown, setShown] = useState(MOMENTS_PER_PAGE);
  const { value, error } = useLoad(async (signal) => {
    await requireHistory(props);
    return await listMoments(bucket, path, signal);
  }, [bucket, path]);
  if (error !== undefined) return <Fault error={error} />;
  if (value === undefined) return <p class="hint" role="status">Looking for changes…</p>;
  const { moments, problem } = value;
  return (
    <>
      {problem && <p class="fault">Changes may be missing: {problem}</p>}
      <ul class="versions moments" aria-label="Changes">
        {moments.slice(0, shown).map((moment) => (
          <li key={moment.lastMs}>
            <span>
              {moment.firstMs === 0 && "Until "}
              {formatMinute(new Date(moment.lastMs))}
              <small>{describeChanges(moment)}</small>
            </span>
            <span class="buttons">
              {moment.firstMs > 0 && (
                <Button onPress={() => onChoose(new Date(moment.firstMs - 1))}>Before</Button>
              )}
              <Button onPress={() => onChoose(new Date(moment.lastMs))}>After</Button>
            </span>
          </li>
        ))}
        {moments.length > shown && (
          <li>
            <LinkButton onPress={() => setShown(shown + MOMENTS_PER_PAGE)}>
              Show earlier changes
            </LinkButton>
          </li>
        )}
      </ul>
    </>
  );
}

function describeChanges(moment: Moment): string {
  return (["added", "replaced", "deleted"] as const).filter((verb) => moment[verb] > 0)
    .map((verb) => `${formatCount(moment[verb])} ${verb}`).join(", ");
}

async function requireHistory({ bucket, path }: Place): Promise<void> {
  // A user who may list versions is not necessarily allowed to read the versioning setting.
  const versioning = await readVersioning(bucket).catch(() => undefined);
  if (versioning === "" && !(await findPast(bucket, path)).hasCopies) {
    throw new Error("This bucket has no versions, and no copy whose past you may see.");
  }
}
