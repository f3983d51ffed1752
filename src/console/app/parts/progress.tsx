/** Shows the progress of a long operation in a dialog. */

import { useLeaveWarning } from "./use_window_event.ts";
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";

export interface Progress {
  readonly text: string;
  /** The finished share from 0 to 1, or undefined while the total is unknown. */
  readonly share?: number;
}

/** Reports progress. `undefined` means that no operation is running. */
export type Report = (progress: Progress | undefined) => void;

/** Returns the progress bar and its setter. The browser warns before the tab closes meanwhile. */
export function useProgress(): readonly [bar: ComponentChildren, report: Report] {
  const [progress, report] = useState<Progress>();
  useLeaveWarning(progress !== undefined);
  const bar = progress && (
    <div class="progress">
      <p class="hint">{progress.text}</p>
      <progress aria-label="Progress" value={progress.share ?? 0} />
    </div>
  );
  return [bar, report];
}
