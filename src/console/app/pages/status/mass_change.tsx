/** The buttons that answer a mass change. */

import type { Problem } from "../../../../base/problem.ts";
import { client } from "../../api/client.ts";
import { findCopies } from "../../api/restore.ts";
import { ConfirmButton, DialogButton } from "../../parts/dialog.tsx";
import { useLoad } from "../../parts/use_load.ts";
import { RestoreDialog } from "../objects/history_dialogs.tsx";

export function MassChange({ problem, onChange }: { problem: Problem; onChange: () => void }) {
  // A stored problem has the time only in its command.
  const [, bucket = "", time = ""] = /zs3 restore (\S+) --at=(\S+Z)/.exec(problem.remedy) ?? [];
  const { value: copies = [] } = useLoad(() => findCopies(bucket), [bucket]);
  if (copies.length === 0) return null;
  const accept = () => client.command("replication/accept", undefined, { query: { bucket } });
  const entries = [{ key: "", isFolder: true, sizeBytes: 0, modified: undefined }];
  const selection = { bucket, prefix: "", at: new Date(time), entries };
  const undo = <RestoreDialog {...{ selection, onChange }} />;
  return (
    <div class="buttons">
      <DialogButton kind="main" icon="history" dialog={undo}>Undo…</DialogButton>
      <ConfirmButton
        text="Accept…"
        question={`Accept ${bucket} as it is now?`}
        onConfirm={() => accept().then(onChange)}
      >
        Its replaced and deleted files will expire from the copies after the usual time.
      </ConfirmButton>
    </div>
  );
}
