/** Calls the endpoints with which the server moves and copies a selection. */

import type {
  MoveEvent,
  MoveOrder,
  MovePreview,
  MoveReport,
} from "../../../api/console/move/move_order.ts";
import type { MoveJob } from "../../../jobs/move_job.ts";
import { client } from "./client.ts";
import { readEventLines } from "./event_lines.ts";

export type { MoveEvent, MoveOrder, MovePreview, MoveReport };

/** The last event. After an approval, a preview means that the approved one is out of date. */
export type MoveEnd = Extract<MoveEvent, { readonly kind: "preview" | "done" }>;

/** Sends an order, and passes on its events. Aborting `signal` ends a preview, but not a job. */
export async function sendMove(
  order: MoveOrder,
  signal: AbortSignal,
  onEvent: (event: MoveEvent) => void = () => {},
): Promise<MoveEnd> {
  for await (const events of readEventLines<MoveEvent>("move", order, signal)) {
    for (const event of events) {
      if (event.kind === "preview" || event.kind === "done") return event;
      onEvent(event);
    }
  }
  throw new Error("The server stopped. Try again.");
}

/** Returns the job's last state, unless it had already ended. */
export async function stopMove(id: string): Promise<MoveJob | undefined> {
  return (await (await client.command("move/cancel", { id })).json()).jobs[0];
}
