/** The banners above every screen for the jobs that run, or that ended without a client. */

import { useEffect, useState } from "preact/hooks";
import type { RestoreJob } from "../../../copies/restore_job.ts";
import type { MoveJob } from "../../../jobs/move_job.ts";
import type { UserJob } from "../../../jobs/user_job.ts";
import { client } from "../api/client.ts";
import { Button } from "../parts/button.tsx";
import { counted, formatCount } from "../parts/format.ts";
import { Store, useStore } from "../parts/store.ts";
import { useReport } from "../parts/use_polling.ts";

interface BannerProps {
  readonly job: UserJob;
  readonly words: typeof WORDS[keyof typeof WORDS];
  /** The files on which the job works. */
  readonly place: string;
  readonly remarks?: readonly string[] | undefined;
  /** Stops the job, or dismisses it if it has ended. */
  readonly onEnd: () => unknown;
}

const RUNNING_EVERY_MS = 1_000;
const IDLE_EVERY_MS = 15_000;
const WORDS = {
  restore: { name: "Restore", running: "Restoring", done: "Restored", verb: "changed" },
  move: { name: "Move", running: "Moving", done: "Moved", verb: "moved" },
  copy: { name: "Copy", running: "Copying", done: "Copied", verb: "copied" },
};
const ENDINGS = { failed: "failed", canceled: "stopped", interrupted: "interrupted" };

/** The number of jobs that this tab has left to the server. A change reloads the banners. */
export const handedOver = new Store(0);

export function JobBanners() {
  const [restores, endRestore] = useJobs<RestoreJob>("restore");
  const [moves, endMove] = useJobs<MoveJob>("move");
  return (
    <>
      {restores.map((job) => (
        <Banner
          key={job.id}
          job={job}
          words={WORDS.restore}
          place={`${job.bucket}/${job.path}`}
          onEnd={() => endRestore({ bucket: job.bucket, path: job.path, id: job.id })}
        />
      ))}
      {moves.map((job) => (
        <Banner
          key={job.id}
          job={job}
          words={WORDS[job.action]}
          place={`${job.bucket}/${job.path} to ${job.destination}`}
          remarks={job.state === "running" ? undefined : job.remarks}
          onEnd={() => endMove({ id: job.id })}
        />
      ))}
    </>
  );
}

/** Returns the user's open jobs of one kind, and a function that stops or dismisses one. */
function useJobs<Job extends UserJob>(kind: "restore" | "move") {
  const [isRunning, setRunning] = useState(false);
  const everyMs = isRunning ? RUNNING_EVERY_MS : IDLE_EVERY_MS;
  const { value, reload } = useReport<{ jobs: Job[] }>(`${kind}/jobs`, everyMs);
  const jobs = value?.jobs ?? [];
  useEffect(() => setRunning(jobs.some(({ state }) => state === "running")), [value]);
  const count = useStore(handedOver);
  // A new interval takes effect only with a reload.
  useEffect(() => void (value && reload()), [isRunning, count]);
  return [jobs, (job: object) => client.command(`${kind}/cancel`, job).then(reload)] as const;
}

function Banner({ job, words, place, remarks = [], onEnd }: BannerProps) {
  const { state, changedFiles, plannedFiles, fault } = job;
  const files = plannedFiles === undefined
    ? counted(changedFiles, "file")
    : `${formatCount(changedFiles)} of ${counted(plannedFiles, "file")}`;
  const isUnfinished = state !== "running" && state !== "done";
  const advice = isUnfinished ? [`${words.name} it again to finish.`] : [];
  return (
    <section class={`banner restore ${state}`} aria-label={`${words.name} of ${place}`}>
      <strong aria-live="polite">
        {isUnfinished ? `${words.name} ${ENDINGS[state]}` : words[state]}
      </strong>
      <span>{[`${place}: ${files} ${words.verb}.`, ...advice, fault, ...remarks].join(" ")}</span>
      {state === "running" && plannedFiles !== undefined && (
        <progress aria-label="Progress" value={changedFiles} max={plannedFiles} />
      )}
      <Button onPress={onEnd}>{state === "running" ? "Stop" : "Dismiss"}</Button>
    </section>
  );
}
