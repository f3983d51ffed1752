/** The dialog that shows the recovery key of an encrypted copy, with the command that uses it. */

import { readSheet } from "../../api/replication.ts";
import { Button } from "../../parts/button.tsx";
import { Dialog } from "../../parts/dialog.tsx";
import { Fault } from "../../parts/states.tsx";
import { useLoad } from "../../parts/use_load.ts";

export function SheetDialog(
  { id, onClose }: { readonly id: string; readonly onClose?: () => void },
) {
  const { value: sheet, error } = useLoad(() => readSheet(id), [id]);
  const footer = sheet && <Button onPress={() => print()}>Print</Button>;
  return (
    <Dialog title="Recovery sheet" isWide footer={footer} {...(onClose && { onClose })}>
      <Fault error={error} />
      {sheet && <pre class="sheet">{sheet.join("\n")}</pre>}
    </Dialog>
  );
}
