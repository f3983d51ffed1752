/** Finds the time to which a folder that no longer exists is restored. */

/** The fields of a state that say when it began, and how its content left the key. */
interface State {
  readonly isDeleted: boolean;
  readonly modified: Date;
  readonly movedTo?: string;
}

/** The longest pause between two deletions that belong to one removal of a folder. */
const PAUSE_MS_MAX = 60_000;

/**
 * Returns the time just before the last run of deletions, so that files which were deleted or moved
 * away earlier stay out. Each history is ordered newest first. Returns undefined if the last write
 * is not followed by a deletion.
 */
export function findTimeBeforeRemoval(histories: readonly (readonly State[])[]): Date | undefined {
  let boundaryMs = -Infinity;
  const deletions: number[] = [];
  const moves: number[] = [];
  for (const history of histories) {
    const index = history.findIndex(({ isDeleted }) => !isDeleted);
    const content = history[index];
    const end = history[index - 1];
    if (content === undefined) continue;
    boundaryMs = Math.max(boundaryMs, content.modified.getTime());
    if (end) (content.movedTo === undefined ? deletions : moves).push(end.modified.getTime());
  }
  const isLater = (ms: number) => ms > boundaryMs;
  const lastMoveMs = moves.reduce((a, b) => Math.max(a, b), boundaryMs);
  // Without a later deletion, the moves are what removed the folder.
  if (deletions.some((ms) => ms > lastMoveMs)) boundaryMs = lastMoveMs;
  const times = [...deletions, ...moves].filter(isLater).sort((a, b) => b - a);
  const firstMs = times.find((ms, at) => ms - (times[at + 1] ?? -Infinity) > PAUSE_MS_MAX);
  return firstMs === undefined ? undefined : new Date(firstMs - 1);
}
