/** A shell command for this server, with a copy button. */

import { SERVER } from "../api/server.ts";
import { CopyText } from "./copy_text.tsx";
import { withPort } from "./with_port.ts";

/** Sizes the field in browsers without `field-sizing`. */
const ROW_CHARACTERS = 40;

export function Command({ text }: { readonly text: string }) {
  const command = withPort(text, SERVER.port);
  const rows = Math.ceil(command.length / ROW_CHARACTERS);
  return (
    <div class="command">
      <CopyText label="Command" text={command} rows={rows} />
    </div>
  );
}
