/** Defines a row of the table of features, and a suite of rows. */

import type { Peer } from "../harness/peers.ts";
import type { Run } from "../harness/run.ts";
import type { Session, Task } from "./session.ts";

export interface Operation {
  /** The name for `--only` and the results file. It starts with the name of the interface. */
  readonly name: string;
  readonly title: string;
  /** The number of tasks in a round. They should take a server about a second. */
  readonly count: number;
  /** The number of tasks that run concurrently. The default is four. */
  readonly connections?: number;
  /** Whether the server defers no work, so that the measurement need not wait for any. */
  readonly isRead?: boolean;
  /** The idle time after which deferred work has finished, if it is longer than for a write. */
  readonly restMs?: number;
  /** Whether the row shows elapsed time, because a command or a browser does much of the work. */
  readonly showsElapsed?: boolean;
  /** The row with which zs3 is compared, because MinIO lacks the feature. */
  readonly reference?: string;
  /** The row that has a tenth of this row's input. */
  readonly tenth?: string;
  /** Stores what the tasks need, which is not measured, and returns `session.count` tasks. */
  prepare(session: Session): Task[] | Promise<Task[]>;
}

/** Operations that share their servers, whose data is removed after the last of them. */
export interface Suite {
  /** Returns the deployments of zs3, their baselines, and `minio`. `stack` outlives them. */
  readonly deployment: (run: Run, stack: AsyncDisposableStack) => Promise<Peer[]>;
  readonly operations: readonly Operation[];
}
