/** The upload progress panel, which is shown in a corner of every screen. */

import { useEffect, useRef } from "preact/hooks";
import { Button } from "../parts/button.tsx";
import { counted, formatBytes, formatCount } from "../parts/format.ts";
import { useStore } from "../parts/store.ts";
import { useLeaveWarning } from "../parts/use_window_event.ts";
import * as queue from "./uploads.ts";

/**
 * The row limit. Thousands of uploads can be queued, so rows that need attention are listed first.
 */
const ROWS_MAX = 20;
const ORDER = ["failed", "running", "paused", "waiting"] as const;
/**
 * The weight of a request in the progress bar. Without it, the bar would be full after one large
 * file while thousands of small ones are still waiting.
 */
const REQUEST_BYTES = 1_000_000;

const COMPLETE_SHOWN_MS = 8_000;

export function UploadPanel() {
  const all = useStore(queue.uploads);
  const byState = Object.groupBy(all, ({ state }) => state);
  const open = ORDER.flatMap((state) => byState[state] ?? []);
  useLeaveWarning(open.length > 0);
  // A skipped or canceled file keeps the panel open, so that the user does not miss it.
  const isComplete = all.length > 0 && byState.done?.length === all.length;
  const panel = useRef<HTMLElement>(null);
  useEffect(() => {
    if (!isComplete) return;
    const timer = setInterval(() => {
      if (!panel.current?.matches(":hover, :focus-within")) queue.forgetFinished();
    }, COMPLETE_SHOWN_MS);
    return () => clearInterval(timer);
  }, [isComplete, all.length]);
  if (all.length === 0) return null;
  const done = byState.done ?? [];
  const wanted = [...done, ...open];
  const totalBytes = sum(wanted, ({ transfer }) => transfer.file.size);
  const sentBytes = sum(wanted, ({ transfer }) => transfer.sentBytes);
  const others = (["failed", "skipped", "canceled"] as const).flatMap((state) =>
    byState[state] === undefined ? [] : [`${formatCount(byState[state].length)} ${state}`]
  );
  const bytes = open.length === 0
    ? formatBytes(totalBytes)
    : `${formatBytes(sentBytes)} of ${formatBytes(totalBytes)}`;
  return (
    <section ref={panel} class="uploads" aria-label="Uploads">
      <header>
        <h2 aria-live="polite" aria-busy={open.length > 0}>
          {open.length > 0 && `${formatCount(done.length)} of `}
          {counted(wanted.length, "file")} uploaded
        </h2>
        <PanelButtons open={open} />
      </header>
      <p class="hint">{[bytes, ...others].join(" · ")}</p>
      {open.length > 0 && wanted.length > 1 && (
        <progress
          aria-label="All uploads"
          value={sentBytes + done.length * REQUEST_BYTES}
          max={totalBytes + wanted.length * REQUEST_BYTES}
        />
      )}
      <ul>
        {open.slice(0, ROWS_MAX).map((upload) => <UploadRow key={upload} upload={upload} />)}
        {open.length > ROWS_MAX && (
          <li class="hint">and {formatCount(open.length - ROWS_MAX)} more to upload</li>
        )}
      </ul>
    </section>
  );
}

function PanelButtons({ open }: { readonly open: readonly queue.Upload[] }) {
  if (open.length === 0) {
    return <Button icon="close" label="Close uploads" onPress={queue.forgetFinished} />;
  }
  const pauseAll = () => queue.pause(queue.uploads.value.filter(isActive));
  return (
    <span class="buttons">
      {open.some(isActive)
        ? <Button icon="pause" label="Pause all" onPress={pauseAll} />
        : <Button icon="play" label="Resume all" onPress={() => queue.resume(open)} />}
      <Button kind="quiet" onPress={queue.cancelAll}>Cancel all</Button>
    </span>
  );
}

function UploadRow({ upload }: { readonly upload: queue.Upload }) {
  const { transfer: { destination: { key }, file, sentBytes }, state, fault } = upload;
  return (
    <li class={state}>
      <span class="name" title={key}>{key.replace(/^.*\//, "")}</span>
      <span class="hint">
        {fault ?? (state === "running"
          ? `${formatBytes(sentBytes)} of ${formatBytes(file.size)}`
          : state === "paused"
          ? `Paused at ${Math.floor(100 * sentBytes / (file.size || 1))} %`
          : "Waiting")}
      </span>
      {state === "running" && <progress aria-label={key} value={sentBytes} max={file.size || 1} />}
      <span class="buttons">
        {isActive(upload)
          ? <Button icon="pause" label={`Pause ${key}`} onPress={() => queue.pause([upload])} />
          : <Button icon="play" label={`Resume ${key}`} onPress={() => queue.resume([upload])} />}
        <Button icon="close" label={`Cancel ${key}`} onPress={() => queue.cancel(upload)} />
      </span>
    </li>
  );
}

function isActive({ state }: queue.Upload): boolean {
  return state === "running" || state === "waiting";
}

function sum(all: readonly queue.Upload[], of: (upload: queue.Upload) => number): number {
  return all.reduce((total, upload) => total + of(upload), 0);
}
