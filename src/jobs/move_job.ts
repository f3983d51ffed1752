/** The record of a job that moves or copies a selection. */

import type { JobKind } from "./job_registry.ts";
import type { UserJob } from "./user_job.ts";

export interface MoveJob extends UserJob {
  readonly action: "move" | "copy";
  /** The only selected entry, or else the folder of the selection. */
  readonly path: string;
  /** The new `BUCKET/KEY` of `path`. */
  readonly destination: string;
  /** The sentences that the user must read if the job ends now, such as a name that is public. */
  readonly remarks?: readonly string[];
}

export const MOVES: JobKind = {
  noun: "move",
  recordKey: "moves.json",
  canceled: "The job was stopped. Each file is at its old or its new name.",
  stopped: "The server stopped during the job. Start it again to finish it.",
};
