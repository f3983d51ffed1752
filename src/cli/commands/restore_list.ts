/** `zs3 restore --list`: prints the states of a file, or the times at which a folder changed. */

import { oneLine } from "../../base/one_line.ts";
import { EXACT_STYLE } from "../../base/report_style.ts";
import { StartError } from "../../base/start_error.ts";
import { idOfName } from "../../copies/replication/targets/target_store.ts";
import type { Moment, MomentsEvent } from "../../copies/restore/moments.ts";
import {
  type PastState,
  type RestoreEvent,
  timeOf,
} from "../../copies/restore/plan/restore_contract.ts";
import type { RestoreConfig } from "../../server/config/restore.ts";
import type { Transfer } from "../print.ts";
import { streamAdminEndpoint } from "./admin_client.ts";
import { describeMoments, describeStates } from "./undo_lines.ts";

type Event = RestoreEvent | MomentsEvent;

/** Returns the exit code, which is 1 if a copy could not be read. */
export async function listStates(
  transfer: Transfer,
  { bucket, path, from }: RestoreConfig,
): Promise<number> {
  const { config, log, print, style = EXACT_STYLE } = transfer;
  const problems = new Set<string>();
  async function ask(name: "list" | "moments", fields: object): Promise<Event | undefined> {
    const body = JSON.stringify({ bucket, targetId: from && idOfName(from), ...fields });
    let result: Event | undefined;
    for await (const it of streamAdminEndpoint<Event>(config, `/_zs3/restore/${name}`, body)) {
      if (it.kind === "listed") return result;
      if (it.kind === "error") throw new StartError(oneLine(it.message));
      if (it.kind === "remark") problems.add(it.message);
      if (it.kind === "history" || it.kind === "moments") result = it;
    }
    throw new StartError("the server stopped during the listing: run the command again");
  }
  const isFolder = path === "" || path.endsWith("/");
  const file = isFolder ? undefined : await ask("list", { path, depth: "file" });
  const found = file ?? await ask("moments", { path: isFolder ? path : `${path}/` });
  const states = found?.kind === "history" ? found.states : [];
  const moments = found?.kind === "moments" ? found.moments : [];
  if (style.isBrief) {
    for (const line of [...describeStates(states, style), ...describeMoments(moments, style)]) {
      print(line);
    }
  } else printExactly(transfer, states, moments);
  for (const problem of problems) log.notice(oneLine(problem));
  if (problems.size > 0) return 1;
  if (states.length + moments.length > 0) return 0;
  throw new StartError(`neither the server nor a copy has ${bucket}/${path}: check the name`);
}

/** Prints the form for scripts, in which each line leads with the time of a state. */
function printExactly(
  { config, print }: Transfer,
  states: readonly PastState[],
  moments: readonly Moment[],
): void {
  const style = EXACT_STYLE;
  const printLine = (atMs: number, fields: object, text: string): void => {
    const at = style.instant(atMs);
    print(config.check.isJson ? JSON.stringify({ at, ...fields }) : `${at}  ${text}`);
  };
  const toMinute = (ms: number): string => style.time(ms).replace(/:[\d.]+(Z?)$/, "$1");
  for (const { atMs, size, isLatest, writtenMs, untilMs } of states.toReversed()) {
    const [written, until] = [writtenMs, untilMs].map((ms) => ms === undefined ? null : timeOf(ms));
    const text = [
      (size === undefined ? "deleted" : style.size(size)) + (isLatest ? " (current)" : ""),
      writtenMs !== undefined && `written ${toMinute(writtenMs)}`,
      written && untilMs !== undefined && `current until ${toMinute(untilMs)}`,
    ];
    printLine(
      atMs,
      { size: size ?? null, isLatest, written, until },
      text.filter(Boolean).join(", "),
    );
  }
  for (const { firstMs, lastMs, ...counts } of moments) {
    const before = style.instant(Math.max(0, firstMs - 1));
    const changes = Object.entries(counts).flatMap(([verb, n]) => n > 0 ? `${n} ${verb}` : []);
    const text = firstMs > 0 ? `since ${before}` : "before the copies' past begins";
    printLine(lastMs, { before, ...counts }, `${changes.join(", ")} ${text}`);
  }
}
